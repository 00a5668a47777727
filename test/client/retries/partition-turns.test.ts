/** How much a retrying consumer reads ahead so that its partitions take turns. */
import t from 'tap'
import { PartitionTurns, roundBytesMax } from '../../../src/client/retries/partition-turns.ts'
import { until } from '../../support/until.ts'

t.test('a round takes only a bounded amount of retries while the consumer holds too many bytes', async t => {
  let bytes = 0
  let retryBytes = roundBytesMax.retries
  let hasQueuedRetries = true
  const restrictions: boolean[] = []
  const turns = new PartitionTurns({
    isBusy: () => true,
    withWork: () => [0],
    heldBytes: () => bytes,
    retryBytes: () => retryBytes,
    hasQueuedRetries: () => hasQueuedRetries,
    restrictToRetries: isOn => restrictions.push(isOn),
    onChange () {}
  })
  t.teardown(() => turns.close())
  await until(() => turns.takesMore, 'a round begins')
  t.strictSame(restrictions, [], 'the feed is left alone below the bound')
  bytes = roundBytesMax.all
  turns.took([1], true)
  t.notOk(turns.takesMore)
  bytes--
  await until(() => turns.takesMore, 'the round goes on')
  t.strictSame(restrictions, [true, false], 'the restriction ends below the bound')
  bytes++
  retryBytes--
  turns.took([2], true)
  t.ok(turns.takesMore, 'retries have room of their own')
  retryBytes++
  hasQueuedRetries = false
  turns.took([3], true)
  t.ok(turns.takesMore, 'fetched retries do not block themselves')
  turns.endRound()
  t.strictSame(restrictions, [true, false, true, false], 'the restriction ends with the round')
})
