/** What happens to a partition during a compaction round, or restores a state from before one. */
import t from 'tap'
import { fileAborted } from '../../../src/actors/partition/transactions/aborted-filing.ts'
import { Transactions } from '../../../src/actors/partition/transactions/transactions.ts'
import { compacted, CompactedCluster, recordsOf } from './compaction-kit.ts'
import type { Replying } from './replicated-kit.ts'

const history = ['a=1', 'b=1', 'a=2', 'b=2', 'c=1', 'a=3']
const table = ['b=2', 'c=1', 'a=3']
/** The times after the start of a round at which it is interrupted. They span the steps of its first swaps. */
const delaysMs = [0, 0.5, 1, 1.5, 2, 3, 4, 5]

/** Runs `event` so long after the replica has started its first round. */
function during (cluster: CompactedCluster, node: Replying, delayMs: number, event: () => unknown): void {
  const { compaction } = node.log
  const start = compaction.start.bind(compaction)
  compaction.start = (round, out) => {
    compaction.start = start
    cluster.scheduler.later(delayMs, event)
    return start(round, out)
  }
}

async function written (initial: readonly number[]): Promise<CompactedCluster> {
  const cluster = new CompactedCluster({ initial, config: { segmentBytesMax: 200 } })
  await cluster.put(...history)
  return cluster
}

t.test('a change of leader, a stop and a power loss', async t => {
  for (const delayMs of delaysMs) {
    const cluster = await written([1, 2, 3])
    const [leader, stopped, crashed] = [cluster.leader!, ...cluster.followers] as [Replying, Replying, Replying]
    during(cluster, leader, delayMs, () => leader.tell({ kind: 'transfer-leader', to: stopped.member }))
    during(cluster, stopped, delayMs, () => stopped.system.close().then(() => stopped.start()))
    during(cluster, crashed, delayMs, () => [crashed.crash(true), crashed.start()])
    await cluster.until(() => stopped.starts === 2 && crashed.starts === 2, 'the restarts')
    await t.resolves(cluster.hold(table, [leader, stopped, crashed]))
    await cluster.end()
  }
})

t.test('a change of policy, after which retention removes the segments of the round', async t => {
  for (const delayMs of delaysMs) {
    const cluster = await written([1])
    const node = cluster.at(1)
    during(cluster, node, delayMs, () => {
      node.tell({ kind: 'partition-configured', config: { 'retention.bytes': '0' } })
      node.tell({ kind: 'retention-check' })
    })
    await cluster.until(() => node.log.logStartOffset > 0 && !node.log.isWorking, 'retention')
    t.not(cluster.rounds[0]!.outcome.state, 'failed')
    const left = recordsOf(node)
    node.crash(true)
    node.start()
    await cluster.elected()
    t.same(recordsOf(node), left)
    await cluster.end()
  }
})

t.test('a move to another thread abandons a round, but not the next one too', async t => {
  for (const delayMs of delaysMs.slice(0, 4)) {
    const cluster = await written([1])
    const node = cluster.at(1)
    const seen: boolean[] = []
    const note = (): number => seen.push(cluster.partitions.get(node.member)!.canMove)
    let moved: Promise<void> | undefined
    during(cluster, node, delayMs, () => {
      note()
      moved = node.beginMove()
    })
    await cluster.until(() => moved !== undefined, 'the move')
    await cluster.within(moved!)
    during(cluster, node, 0, note)
    await cluster.until(() => cluster.rounds.length > 0, 'the next round')
    note()
    t.same(seen, [true, false, true])
    await cluster.hold(table)
    await cluster.end()
  }
})

t.test('a round that lacks space is repeated at each retention check, not sooner', async t => {
  const cluster = new CompactedCluster({ initial: [1], settings: compacted, config: { segmentMs: 10_000 } })
  await cluster.put(...history)
  cluster.delayCleaning(cluster.at(1))
  await cluster.until(() => cluster.rounds.length > 0, 'a round', 60_000)
  await cluster.run(30_000)
  t.same(cluster.rounds.map(({ outcome }) => outcome.state), Array(4).fill('full'))
  cluster.delayCleaning(cluster.at(1), false)
  await cluster.hold(table)
  await cluster.end()
})

t.test('aborted ranges are filed from a snapshot that predates a merge of segments', async t => {
  const cluster = new CompactedCluster({ initial: [1] })
  await cluster.put(...history)
  await cluster.hold(table)
  const { log } = cluster.at(1)
  const transactions = new Transactions()
  transactions.settle(log.logEndOffset)
  transactions.filed(0, 2, true)
  fileAborted(transactions, log, { effect: () => t.fail('there is nothing to write') })
  t.equal(transactions.filedEnd, log.closedEnd)
  transactions.unfiled(0, log.closedEnd)
  t.same(transactions.filedRanges, [])
  await cluster.end()
})
