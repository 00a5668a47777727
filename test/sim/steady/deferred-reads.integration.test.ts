/** A consumer fetches a batch that is journaled, but not yet written to its segment. */
import t from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { SegmentReader } from '../../../src/storage/log/reading/segment-reader.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { splitBatches } from '../../storage/log/kit.ts'
import { override } from '../mutations/mutation.ts'
import { onStage, type Stage, topic } from './stage.ts'

/** These end in the middle of a padded unit. */
const [batches, batchBytes] = [72, 4000]

function fetchNewest (stage: Stage, index: number, writeError?: 'EIO') {
  const leader = stage.brokers[0]!
  const seen = { errorCode: -1, batches: 0, writes: 0 }
  leader.disk.fault = (operation, path) => {
    if (operation !== 'write' || !path.includes(`-${index}/`) || !path.endsWith('.log')) return undefined
    return ++seen.writes === 1 ? writeError : undefined
  }
  stage.world.complete('the fetch has ended', 5000, async () => {
    const topics = [{ name: topic, partitions: [{ index, fetchOffset: batches - 1, partitionMaxBytes: 1 << 20 }] }]
    const response = await stage.admin.send(leader, fetch, 12, { maxWaitMs: 0, minBytes: 1, topics })
    const { errorCode, records } = response!.topics[0]!.partitions[0]!
    Object.assign(seen, { errorCode, batches: splitBatches(records!).length })
  })
  return seen
}

t.test('a fetch has the deferred batches written only if it needs the file', async t => {
  await onStage(12, stage => {
    const led = stage.ledBy(stage.brokers[0]!)
    stage.world.complete('the batches are committed', 60_000, async () => {
      for (let left = batches; left > 0; left--) await stage.write(stage.admin, stage.brokers[0]!, led, batchBytes)
    })
    t.same(fetchNewest(stage, led[0]!), { errorCode: ErrorCode.NONE, batches: 1, writes: 0 })
    t.teardown(override(SegmentReader.prototype, 'copy', () => () => undefined))
    t.same(fetchNewest(stage, led[0]!), { errorCode: ErrorCode.NONE, batches: 1, writes: 1 }, 'without memory')
    t.has(fetchNewest(stage, led[1]!, 'EIO'), { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, batches: 0 })
  })
})
