/** What three brokers do for each produced batch. `npm run bench compare` counts the same on real processes. */
import assert from 'node:assert/strict'
import t from 'tap'
import { Partition } from '../../../src/actors/partition/partition.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { Gateway } from '../../../src/net/gateway/gateway.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { OpenFaultyFile } from '../../storage/disk/faulty-disk.ts'
import { splitBatches } from '../../storage/log/kit.ts'
import { override } from '../mutations/mutation.ts'
import type { SimBroker } from '../sim-broker.ts'
import { undoAll } from '../undo.ts'
import { onStage, type Stage, topic } from './stage.ts'

const partitionCount = 30

/** Runs a load twice, and returns how often each thing happened for each batch of the second time. */
function countPerBatch (stage: Stage, load: () => Promise<unknown>): (names: RegExp) => number {
  stage.world.complete('the brokers are warm', 60_000, load)
  const names: string[] = []
  const undo = undoAll(
    override(Partition.prototype, 'receive', truth =>
      function (this: Partition, message, ...rest) {
        names.push(message.kind === 'raft-in' ? `raft ${message.message.kind}` : message.kind)
        truth.call(this, message, ...rest)
      }),
    override(Gateway.prototype, 'receive', truth =>
      function (this: Gateway, message) {
        names.push(message.kind)
        truth.call(this, message)
      }),
    override(OpenFaultyFile.prototype, 'write', truth =>
      function (this: OpenFaultyFile, parts, position, sync, done) {
        if (sync) names.push(`sync ${this.path}`)
        truth.call(this, parts, position, sync, done)
      }),
    override(OpenFaultyFile.prototype, 'sync', truth =>
      function (this: OpenFaultyFile, ...rest) {
        names.push(`sync ${this.path}`)
        truth.apply(this, rest)
      })
  )
  try {
    stage.world.complete('the load has passed', 60_000, load)
  } finally {
    undo()
  }
  const count = (pattern: RegExp): number => names.filter(name => pattern.test(name)).length
  return pattern => count(pattern) / count(/^append$/)
}

/** Follows a broker's partitions in a fetch session, in which it names only those that have brought records. */
async function consume (stage: Stage, broker: SimBroker, onBatches: (count: number) => void): Promise<void> {
  const consumer = stage.connect(`consumer-${broker.number}`)
  const positionOf = (index: number, fetchOffset: number) => ({ index, fetchOffset, partitionMaxBytes: 1 << 20 })
  let partitions = stage.ledBy(broker).map(index => positionOf(index, 0))
  for (let sessionId = 0, sessionEpoch = 0;; sessionEpoch++) {
    const topics = partitions.length === 0 ? [] : [{ name: topic, partitions }]
    const request = { sessionId, sessionEpoch, maxWaitMs: 500, minBytes: 1, maxBytes: 50 << 20, topics }
    const response = await consumer.send(broker, fetch, 12, request)
    assert.equal(response?.errorCode, ErrorCode.NONE)
    sessionId = response.sessionId
    partitions = (response.topics[0]?.partitions ?? []).flatMap(({ index, records }) => {
      const batches = splitBatches(records ?? new Uint8Array(0))
      onBatches(batches.length)
      return batches.slice(-1).map(({ next }) => positionOf(index, next))
    })
  }
}

/** Counts while consumers follow a producer. @param round  writes to one broker, and returns the number of batches */
const countsOf = async (rounds: number, round: (stage: Stage, broker: SimBroker) => Promise<number>) =>
  await onStage(partitionCount, stage => {
    let unread = 0
    for (const broker of stage.brokers) stage.world.spawn(() => consume(stage, broker, count => (unread -= count)))
    return countPerBatch(stage, async () => {
      await Promise.all(stage.brokers.map(async broker => {
        for (let left = rounds; left > 0; left--) await round(stage, broker).then(count => (unread += count))
      }))
      const isRead = (): boolean => unread === 0
      while (!isRead()) await stage.sleep(1)
    })
  })

async function write (stage: Stage, broker: SimBroker, indexes: readonly number[], bytes: number): Promise<number> {
  assert.deepEqual(await stage.write(stage.admin, broker, indexes, bytes), indexes.map(() => ErrorCode.NONE))
  return indexes.length
}

t.test('an ordinary batch costs at most 2.5 messages for fetches, 0.25 for heartbeats and 3.2 for replication', async t => {
  // Random keys and a linger of 25 ms give each partition ten batches a second.
  const perBatch = await countsOf(80, async (stage, broker) => {
    const indexes = stage.ledBy(broker).filter(() => stage.admin.client.below(4) === 0)
    const [count] = await Promise.all([indexes.length > 0 ? write(stage, broker, indexes, 1024) : 0, stage.sleep(25)])
    return count
  })
  const [fetches, heartbeats] = [perBatch(/fetch|watch/), perBatch(/^raft heartbeat/)] as const
  t.ok(fetches > 0 && fetches <= 2.5, `${fetches} messages for fetches`)
  t.ok(heartbeats > 0 && heartbeats <= 0.25, `${heartbeats} heartbeats and responses`)
  const ticks = perBatch(/^raft-tick/)
  t.ok(ticks <= 1, `${ticks} ticks`)
  const appends = perBatch(/^raft .*append/)
  t.ok(appends > 2 && appends <= 3.2, `${appends} appends and acknowledgements`)
})

t.test('a batch in a flood costs at most 0.1 segment syncs', async t => {
  const perBatch = await countsOf(30, async (stage, broker) => await write(stage, broker, stage.ledBy(broker), 8192))
  const [segments, journals] = [perBatch(/^sync .*\d\.log$/), perBatch(/^sync .*\/journal-[^/]+$/)] as const
  t.ok(segments <= 0.1, `${segments} segment syncs`)
  t.ok(journals > 0, `${journals} journal syncs`)
})
