/** A full follower frees its only segment, although it does not know whether the end of that segment is committed. */
import t, { type Test } from 'tap'
import { PartitionCluster, type Replying } from './replicated-kit.ts'

const batchBytes = 900_000
const retentionMs = 3_600_000
type Tail = 'committed' | 'behind' | 'diverged'

/** Fills the disk of a leader that has heard nothing about its last batch, and lets the others go on without it. */
async function deposed (t: Test, tail: Tail) {
  const cluster = new PartitionCluster({ config: { retentionMs }, poolBytes: 8 << 20, blockBytes: 1 << 20 })
  t.teardown(() => cluster.close())
  cluster.aheadMs = 1_700_000_000_000 - cluster.scheduler.clock.wallMs()
  await cluster.fill(6, 1, batchBytes)
  const full = cluster.leader!
  cluster.links.lose = ({ from, to }) => (tail === 'diverged' ? from : to) === full.member
  cluster.produce(full, ['last'])
  await cluster.run(20)
  cluster.links.lose = ({ from, to }) => from === full.member || to === full.member
  full.disk.capacity = full.log.bytes
  full.reserveBytes = 1 << 20
  for (let i = 0; i < 2; i++) cluster.produce(full, ['x'.repeat(batchBytes)])
  await cluster.until(() => full.log.rejection === 'full', 'the disk is full')
  const leader = await cluster.elected()
  full.disk.capacity = full.disk.usedBytes
  if (tail === 'behind') cluster.produce(leader, ['more'])
  await cluster.run(100)
  t.ok(full.replica.highWatermark < full.log.logEndOffset, 'its end is in doubt')
  return { cluster, full, leader }
}

async function recovers (t: Test, cluster: PartitionCluster, full: Replying): Promise<void> {
  await cluster.until(() => full.isUp && cluster.isEven && full.log.bytes < batchBytes, 'the space is free', 100_000)
  await cluster.fill(1)
  await cluster.until(() => cluster.leader!.replica.inSync().includes(full.member), 'it is in sync', 2000)
  t.equal(cluster.difference(), undefined)
  t.same(cluster.crashes, [])
}

for (const tail of ['committed', 'behind', 'diverged'] as const) {
  for (const isConnected of [true, false]) {
    for (const cause of ['a deletion', 'retention']) {
      t.test(`its end is ${tail}, and it meets the leader ${isConnected ? 'before' : 'after'} ${cause}`, async t => {
        const { cluster, full, leader } = await deposed(t, tail)
        cluster.links.double = () => true
        if (isConnected) cluster.links.lose = () => false
        await cluster.run(3000)
        t.notOk(leader.replica.inSync().includes(full.member))
        if (cause === 'retention') cluster.aheadMs += 2 * retentionMs
        else await cluster.call(leader, { kind: 'delete-records', offset: -1 })
        await cluster.until(() => leader.log.firstOffset > 0, 'the leader has deleted its file', 100_000)
        cluster.links.lose = () => false
        await recovers(t, cluster, full)
        t.same(cluster.logStates, ['full', 'accepting'])
      })
    }
  }
}

for (const tail of ['committed', 'diverged'] as const) {
  t.test(`its end is ${tail}, and the leader keeps its own file for later messages`, async t => {
    const { cluster, full, leader } = await deposed(t, tail)
    const offset = leader.log.logEndOffset
    cluster.produce(leader, ['kept'])
    cluster.links.lose = () => false
    await cluster.run(3000)
    await cluster.call(leader, { kind: 'delete-records', offset })
    const { inSync, deletedEnd } = cluster.announcements(leader).at(-1)!
    full.tell({ kind: 'in-sync-announced', inSync, deletedEnd })
    await recovers(t, cluster, full)
    t.equal(leader.log.firstOffset, 0)
  })
}

t.test('the power fails during the reset', async t => {
  for (const delayMs of [0, 1, 2]) {
    const { cluster, full, leader } = await deposed(t, 'behind')
    await cluster.call(leader, { kind: 'delete-records', offset: -1 })
    await cluster.until(() => leader.log.firstOffset > 0, 'the leader has deleted its file')
    cluster.links.lose = () => false
    for (let i = 0; i < 10_000 && full.log.rejection === 'full'; i++) await cluster.run(0.25)
    await cluster.run(delayMs)
    t.equal(full.log.rejection, 'truncating')
    full.crash(true)
    full.start()
    await recovers(t, cluster, full)
  }
})

t.test('all disks fill before any replica knows that the last batch is committed', async t => {
  const cluster = new PartitionCluster({ config: { retentionMs: -1 }, poolBytes: 8 << 20, blockBytes: 1 << 20 })
  t.teardown(() => cluster.close())
  await cluster.fill(6, 1, batchBytes)
  const first = cluster.leader!
  cluster.links.lose = ({ to }) => to === first.member
  cluster.produce(first, ['last'])
  await cluster.run(20)
  for (const node of cluster.live) {
    node.disk.capacity = node.disk.usedBytes
    node.reserveBytes = 1 << 20
    node.disk.fault = (operation, path) => operation === 'write' && path.endsWith('00.log') ? 'ENOSPC' : undefined
  }
  cluster.produce(first, ['x'])
  await cluster.until(() => first.log.rejection === 'full', 'the disk is full')
  cluster.links.lose = () => false
  await cluster.until(() => cluster.live.every(({ log }) => log.highWatermark === 7), 'the batch is committed')
  for (const node of cluster.live) await cluster.call(node, { kind: 'delete-records', offset: 7, onlyFreesSpace: true })
  await recovers(t, cluster, first)
})

t.test('a truncation that leaves the state outdated restarts the actor, although the log stays full', async t => {
  const { cluster, full } = await deposed(t, 'diverged')
  const { state } = full
  const { truncate } = state
  state.truncate = end => {
    truncate.call(state, end)
    state.isOutdated = true
  }
  cluster.links.lose = () => false
  await cluster.run(3000)
  t.same([full.reopenings, full.crashes], [['the log was truncated below committed transaction markers'], []])
  t.same([full.isUp, full.state.isOutdated], [true, false])
})
