/** How much a retrying consumer reads ahead so that its partitions take turns. */
import t from 'tap'
import { PartitionTurns, roundBytesMax } from '../../../src/client/retries/partition-turns.ts'
import { until } from '../../support/until.ts'

t.test('a round takes no batch while the consumer holds too many bytes', async t => {
  let bytes = 0
  const turns = new PartitionTurns({ isBusy: () => true, withWork: () => [0], heldBytes: () => bytes, onChange () {} })
  t.teardown(() => turns.close())
  await until(() => turns.takesMore, 'a round begins')
  bytes = roundBytesMax
  turns.took([1], true)
  t.notOk(turns.takesMore)
  bytes--
  await until(() => turns.takesMore, 'the round goes on')
})
