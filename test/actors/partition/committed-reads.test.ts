/** Readers of committed messages: where their log ends, when they are woken, and what they get. */
import t from 'tap'
import { offsetQuery } from '../../../src/actors/partition/messages.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { ReadPlan } from '../../../src/storage/log/reading/read-plan.ts'
import { SegmentReader } from '../../../src/storage/log/reading/segment-reader.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { markerBatch } from '../../../src/protocol/record/transaction-marker.ts'
import { type BatchSeen, isAbortMarker, readPlan, splitBatches } from '../../storage/log/kit.ts'
import { directory } from '../../replication/replica/kit.ts'
import { PartitionCluster, type Replying } from './replicated-kit.ts'

const written = (producerId: number, baseSequence = 0): Uint8Array =>
  buildBatch({
    attributes: 0x10,
    producerId,
    producerEpoch: 0,
    baseSequence,
    records: [{ value: `${producerId}` }],
    timestamp: 1000 + baseSequence
  })
const marker = (producerId: number, isCommit: boolean, number = 1): Uint8Array =>
  markerBatch({ producerId, epoch: 0, number, isCommit, coordinatorTerm: 1 }, 9000)

class Kit extends PartitionCluster {
  /** Puts batches into the log; all have them. */
  async write (...batches: Uint8Array[]): Promise<void> {
    for (const batch of batches) this.store(this.leader!, batch)
    await this.even()
  }

  committed (node: Replying, offset: number, more: object = {}): any {
    return this.fetch(node, offset, { committedOnly: true, ...more })
  }

  /** Fetches that wait behind what their clients know. */
  wait (node: Replying, offset: number, committedOnly: boolean): () => any {
    const correlation = this.ask(node, {
      kind: 'fetch',
      offset,
      bytesMax: 1 << 20,
      leaderEpoch: -1,
      beyond: offset,
      replicaOk: true,
      committedOnly
    })
    return () => this.respond(node, correlation)
  }

  async read (node: Replying, plan: ReadPlan): Promise<BatchSeen[]> {
    return splitBatches(
      await this.within(
        readPlan(new SegmentReader({ disk: node.disk, clock: this.scheduler.clock }), directory, {
          ...plan,
          memory: undefined
        }, 1 << 20)
      )
    )
  }

  async done (): Promise<void> {
    if (this.crashes.length > 0) throw new Error(this.crashes.join('\n'))
    await this.close()
  }
}

/** Three messages without a transaction are in the log. */
async function setUp (initial = [1]): Promise<{ cluster: Kit, leader: Replying }> {
  const cluster = new Kit({ initial })
  await cluster.elected()
  await cluster.fill(3)
  return { cluster, leader: cluster.leader! }
}

t.test('an open transaction is where the log ends; its marker wakes who waits there, and all of it comes at once', async t => {
  const { cluster, leader } = await setUp()
  const [all, committed] = [cluster.wait(leader, 3, false), cluster.wait(leader, 3, true)]
  await cluster.write(written(7), written(7, 1))
  t.match(all(), { highWatermark: 5, lastStableOffset: 3, plan: { endOffset: 5 } })
  t.equal(committed(), undefined)
  t.match(cluster.committed(leader, 0), { highWatermark: 5, lastStableOffset: 3, plan: { offset: 0, endOffset: 3 } })
  t.match(
    cluster.committed(leader, 4),
    { errorCode: ErrorCode.NONE, plan: null },
    'who read on before finds nothing there yet'
  )
  await cluster.write(marker(7, true))
  const { plan, ...reply } = committed()
  t.match(reply, { highWatermark: 6, lastStableOffset: 6 })
  t.ok(plan.memory !== undefined, 'out of memory, as nothing is left out')
  t.same((await cluster.read(leader, plan)).map(({ base }) => base), [3, 4, 5])
  await cluster.done()
})

t.test('an aborted transaction is worth an answer, which only says how to get past it', async t => {
  const { cluster, leader } = await setUp()
  await cluster.write(written(7))
  const committed = cluster.wait(leader, 3, true)
  await cluster.write(written(7, 1), marker(7, false))
  const [abort, ...others] = await cluster.read(leader, committed().plan)
  t.match(abort, { base: 5, next: 6 })
  t.ok(isAbortMarker(abort!))
  t.same(others, [])
  await cluster.write(written(8), marker(8, true))
  t.same((await cluster.read(leader, cluster.committed(leader, 0).plan)).map(({ base }) => base), [0, 1, 2, 6, 7])
  t.same(
    (await cluster.read(leader, cluster.committed(leader, 4).plan)).map(({ base }) => base),
    [6, 7],
    'from the middle of it'
  )
  t.equal((await cluster.read(leader, cluster.fetch(leader, 0).plan)).length, 8, 'others get all of it')
  await cluster.done()
})

t.test('a reader reaches the last stable offset although the abort marker lies above it', async t => {
  const { cluster, leader } = await setUp()
  await cluster.write(written(7), written(8), marker(7, false))
  const { plan, lastStableOffset } = cluster.committed(leader, 3)
  const batches = await cluster.read(leader, plan)
  t.same([lastStableOffset, batches.map(batch => [batch.next, isAbortMarker(batch)])], [4, [[4, true]]])
  await cluster.done()
})

t.test('a participant in which nothing was written has a marker: if it says abort nobody needs it', async t => {
  const { cluster, leader } = await setUp()
  await cluster.write(marker(7, false), marker(8, true))
  t.same((await cluster.read(leader, cluster.committed(leader, 0).plan)).map(({ base }) => base), [0, 1, 2, 4])
  await cluster.done()
})

t.test('a follower shows what is committed by what it knows itself', async t => {
  const { cluster } = await setUp([1, 2, 3])
  await cluster.write(written(7), written(8), marker(8, false))
  const follower = cluster.followers[0]!
  const committed = cluster.wait(follower, 3, true)
  t.match(cluster.committed(follower, 0, { replicaOk: true }), {
    highWatermark: 6,
    lastStableOffset: 3,
    plan: { endOffset: 3 }
  })
  t.equal(committed(), undefined)
  await cluster.write(marker(7, true))
  t.same((await cluster.read(follower, committed().plan)).map(({ base }) => base), [3, 6])
  await cluster.done()
})

t.test('the latest offset, and the search by time, end where readers of committed messages do', async t => {
  const { cluster, leader } = await setUp()
  await cluster.write(written(7), marker(8, true))
  const list = (timestamp: number, committedOnly: boolean): any =>
    cluster.respond(leader, cluster.ask(leader, { kind: 'list-offset', timestamp, leaderEpoch: -1, committedOnly }))
  t.match([false, true].map(committedOnly => list(offsetQuery.latest, committedOnly)), [{ offset: 5 }, { offset: 3 }])
  t.match([false, true].map(committedOnly => list(5, committedOnly)), [
    { plan: { endOffset: 5 } },
    { plan: { endOffset: 3 } }
  ])
  t.match(list(offsetQuery.earliest, true), { offset: 0 })
  await cluster.done()
})

t.test('where the first batches of an open transaction are deleted the log ends where it begins', async t => {
  const { cluster, leader } = await setUp()
  await cluster.write(written(7), written(7, 1), written(7, 2))
  t.match(await cluster.call(leader, { kind: 'delete-records', offset: 5 }), { errorCode: 0 })
  await cluster.even()
  t.match(cluster.committed(leader, 5), {
    errorCode: ErrorCode.NONE,
    logStartOffset: 5,
    lastStableOffset: 5,
    plan: null
  })
  t.match(cluster.committed(leader, 3), { errorCode: ErrorCode.OFFSET_OUT_OF_RANGE })
  await cluster.done()
})

t.test('a plan goes as far as it can say what was aborted', async t => {
  const { cluster, leader } = await setUp()
  await cluster.write(...Array.from({ length: 1100 }, (_, i) => [written(i), marker(i, false)]).flat())
  const { plan } = cluster.committed(leader, 0)
  t.match([plan.endOffset, plan.aborted.length], [2003, 1000])
  const [abort] = await cluster.read(leader, cluster.committed(leader, 3).plan)
  t.match(abort, { base: 2002, next: 2003 })
  t.match((await cluster.read(leader, cluster.committed(leader, 2003).plan))[0], { base: 2202, next: 2203 })
  await cluster.done()
})
