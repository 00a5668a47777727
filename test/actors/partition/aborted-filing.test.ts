/**
 * Aborted ranges leave the memory of a partition, on each of its replicas, while readers of committed messages notice
 * nothing.
 */
import t from 'tap'
import { filingLimits } from '../../../src/actors/partition/transactions/aborted-filing.ts'
import type { ReadPlan } from '../../../src/storage/log/reading/read-plan.ts'
import { SegmentReader } from '../../../src/storage/log/reading/segment-reader.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { markerBatch } from '../../../src/protocol/record/transaction-marker.ts'
import { isAbortMarker, readOnce } from '../../storage/log/kit.ts'
import { directory } from '../../replication/replica/kit.ts'
import { PartitionCluster, type Replying } from './replicated-kit.ts'

class Kit extends PartitionCluster {
  #number = 0

  write (producerId: number): void {
    this.store(
      this.leader!,
      buildBatch({
        attributes: 0x10,
        producerId,
        producerEpoch: 0,
        baseSequence: 0,
        records: [{ value: 'x'.repeat(50) }],
        timestamp: 1000
      })
    )
  }

  end (producerId: number, isCommit: boolean): void {
    this.store(
      this.leader!,
      markerBatch({ producerId, epoch: 0, number: ++this.#number, isCommit, coordinatorTerm: 1 }, 9000)
    )
  }

  /** Returns the offsets of the batches that a read-committed consumer gets from the beginning. */
  async readAll (node: Replying): Promise<number[]> {
    const seen: number[] = []
    const reader = new SegmentReader({ disk: node.disk, clock: this.scheduler.clock })
    for (let offset = 0;;) {
      const { plan } = this.fetch(node, offset, { committedOnly: true, replicaOk: true }) as { plan: ReadPlan | null }
      if (plan === null) return seen
      const { batches, next } = await this.within(readOnce(reader, directory, { ...plan, memory: undefined }))
      seen.push(...batches.filter(batch => !isAbortMarker(batch)).map(({ base }) => base))
      offset = next!
    }
  }

  counts (): Array<number | undefined> {
    return this.live.map(({ state }) => state.transactions?.abortedCount)
  }
}

t.test('they go into files as segments close; an open transaction keeps those behind its beginning', async t => {
  const cluster = new Kit({ initial: [1, 2, 3], config: { segmentBytesMax: 1000 } })
  await cluster.elected()
  for (let i = 0; i < 30; i++) {
    if (i === 20) cluster.write(8)
    cluster.write(7)
    cluster.end(7, i % 10 === 0)
  }
  await cluster.even()
  await cluster.until(() => cluster.counts().every(count => count! < 15), 'the first files are written', 100_000)
  await cluster.run(5000)
  const counts = cluster.counts()
  t.ok(counts.every(count => count! >= 9), 'those behind the open one')
  t.equal((await cluster.readAll(cluster.leader!)).length, 4, 'two transactions with their markers')
  cluster.end(8, false)
  await cluster.until(() => cluster.counts().every(count => count! < 9), 'they follow', 100_000)
  for (const node of cluster.live) t.equal((await cluster.readAll(node)).length, 6)
  t.same(cluster.crashes, [])
  await cluster.close()
})

t.test('a segment ends early where many small transactions are aborted, also if nothing is written any more', async t => {
  const cluster = new Kit({ initial: [1] })
  await cluster.elected()
  for (let i = 0; i < 6; i++) cluster.end(7, false)
  const transactions = cluster.leader!.state.transactions!
  const setCount = (value: number): unknown =>
    Object.defineProperty(transactions, 'abortedCount', { value, configurable: true })
  setCount(filingLimits.rangesMax - 1)
  await cluster.run(40_000)
  t.equal(cluster.leader!.log.segments.length, 1)
  setCount(filingLimits.rangesMax)
  await cluster.until(() => cluster.leader!.log.segments.length > 1, 'the segment ends', 100_000)
  Reflect.deleteProperty(transactions, 'abortedCount')
  await cluster.until(() => cluster.counts()[0] === 0, 'they are in a file', 100_000)
  t.same(transactions.filedRanges, [0, 6])
  t.equal(cluster.leader!.log.segments.length, 2)
  cluster.write(7)
  cluster.end(7, true)
  await cluster.even()
  t.equal((await cluster.readAll(cluster.leader!)).length, 2)
  t.same(cluster.crashes, [])
  await cluster.close()
})
