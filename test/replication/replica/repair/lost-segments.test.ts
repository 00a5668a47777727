/** Segment files disappear while a replica is stopped. */
import t, { type Test } from 'tap'
import type { Offset } from '../../../../src/base/ids.ts'
import { segmentPath } from '../../../../src/storage/log/segments/segment.ts'
import { later, put } from '../../../actors/partition/pending/kit.ts'
import type { Replying } from '../../../actors/partition/replicated-kit.ts'
import { TransactionCluster } from '../../../actors/partition/transactions-kit.ts'
import { directory } from '../kit.ts'
import { flip, outcomesOf, reported, suspect } from './kit.ts'

const config = { segmentBytesMax: 700, retentionMs: -1 }
const basesOf = ({ log }: Replying): number[] => log.segments.map(({ base }) => base)
const allKinds = ['log', 'index', 'timeindex'] as const

function open (t: Test, initial = [1, 2, 3], isInternal = false): TransactionCluster {
  const cluster = new TransactionCluster({ config, initial, isInternal, delays: true })
  t.teardown(async () => await cluster.close())
  return cluster
}

async function restartWithout (
  cluster: TransactionCluster,
  node: Replying,
  bases: number[],
  kinds: ReadonlyArray<typeof allKinds[number]> = ['log']
): Promise<void> {
  await cluster.run(1000)
  await node.stop()
  for (const base of bases) {
    for (const kind of kinds) node.disk.remove(segmentPath(directory, base as Offset, kind))
  }
  await cluster.run(10)
  node.start()
  await cluster.until(() => node.isUp, 'the start')
  await cluster.run(1000)
}

async function replaced (t: Test, cluster: TransactionCluster, node: Replying): Promise<void> {
  await cluster.until(() => node.reopenings.length > 0, 'the replacement', 90_000)
  t.match(node.reopenings.splice(0), [/cannot be repaired, so this log is discarded/])
  await cluster.run(5000)
  t.same([node.replica.hasLogLoss, node.log.damage.count], [false, 0])
}

/** Returns a group in which these stopped followers have lost a file of delayed messages, and its name too. */
async function beyondRepair (t: Test, count: number, initial?: number[]): Promise<[TransactionCluster, ...Replying[]]> {
  const cluster = open(t, initial)
  const leader = await cluster.elected()
  while (leader.log.segments.length < 5) await put(cluster, leader, later('x'.repeat(100), 86_400_000))
  const nodes = cluster.followers.slice(0, count)
  await cluster.run(1000)
  for (const node of nodes) {
    const base = basesOf(node)[2] as Offset
    await node.stop()
    for (const kind of allKinds) node.disk.remove(segmentPath(directory, base, kind))
  }
  await cluster.run(10)
  return [cluster, ...nodes]
}

for (const [name, from, to] of [['the oldest', 0, 1], ['the two oldest', 0, 2], ['two middle', 2, 4]] as const) {
  t.test(`${name} files return under their own names`, async t => {
    const cluster = open(t)
    await cluster.fill(30, 1, 100)
    const node = cluster.followers[0]!
    const bases = basesOf(node)
    await restartWithout(cluster, node, bases.slice(from, to))
    await cluster.until(() => node.log.damage.count === 0, 'the repairs', 90_000)
    t.same([basesOf(node), node.repairs.length, cluster.difference()], [bases, to - from, undefined])
  })
}

t.test('the two oldest segments are lost with their indexes, and return as one', async t => {
  const cluster = open(t)
  await cluster.fill(30, 1, 100)
  const node = cluster.followers[0]!
  const bases = basesOf(node)
  await restartWithout(cluster, node, bases.slice(0, 2), allKinds)
  await reported(cluster, node, 'repaired')
  t.same([basesOf(node), node.log.logStartOffset, cluster.difference()], [bases.toSpliced(1, 1), 0, undefined])
})

t.test('the oldest segment is lost with its indexes, and the log began inside a batch', async t => {
  const cluster = open(t)
  await cluster.fill(30, 3, 30)
  await cluster.run(1000)
  const start = 5 as Offset
  for (const node of cluster.live) node.log.deleteBefore(start, { effect: effect => effect.run(node.tell.bind(node)) })
  const node = cluster.followers[0]!
  await restartWithout(cluster, node, [0], allKinds)
  await replaced(t, cluster, node)
  t.equal(cluster.difference(), undefined)
})

t.test('all replicas have lost their oldest file, and begin after it once each has said so', async t => {
  const cluster = open(t)
  await cluster.fill(30, 1, 100)
  await cluster.run(1000)
  const nodes = cluster.live
  const starts = nodes.map(node => basesOf(node)[1])
  for (const node of nodes) await node.stop()
  for (const node of nodes) node.disk.remove(segmentPath(directory, 0 as Offset, 'log'))
  for (const node of nodes.slice(1)) node.start()
  await cluster.run(60_000)
  t.same(cluster.live.map(({ log }) => log.logStartOffset), [0, 0], 'the third may have the file')
  nodes[0]!.start()
  await cluster.run(60_000)
  t.same(nodes.map(({ log }) => [log.logStartOffset, log.damage.count]), starts.map(start => [start, 0]))
  t.same([nodes.map(node => outcomesOf(node).at(-1)), cluster.crashes], [['deleted', 'deleted', 'deleted'], []])
})

t.test('a replica has lost more of its oldest files than the others have deleted', async t => {
  const cluster = open(t)
  await cluster.fill(30, 1, 100)
  await cluster.run(1000)
  const node = cluster.leader!
  const bases = basesOf(node)
  for (const other of cluster.followers) {
    other.log.deleteBefore(bases[1] as Offset, { effect: effect => effect.run(other.tell.bind(other)) })
  }
  await cluster.until(() => cluster.followers.every(other => basesOf(other)[0] === bases[1]), 'the deletion', 90_000)
  await restartWithout(cluster, node, bases.slice(0, 4), allKinds)
  await replaced(t, cluster, node)
  t.same(cluster.live.map(({ log }) => log.logStartOffset), [bases[1], bases[1], bases[1]])
})

t.test('all replicas have lost a file of delayed messages, and deliver the others', async t => {
  const cluster = open(t)
  const leader = await cluster.elected()
  for (let count = 0; count < 9; count++) await put(cluster, leader, later('x'.repeat(100), 300_000))
  await cluster.run(1000)
  const [nodes, lost] = [cluster.live, basesOf(leader)[1]!]
  for (const node of nodes) await node.stop()
  for (const node of nodes) node.disk.remove(segmentPath(directory, 0 as Offset, 'log'))
  for (const node of nodes) node.start()
  await cluster.run(900_000)
  t.same(nodes.map(({ log }) => log.damage.count), [0, 0, 0])
  t.equal(cluster.lateness.length, 9 - lost)
})

/** Returns a damaged follower, after the others have deleted the segment with that batch. */
async function leftBehind (cluster: TransactionCluster, isReplayed: boolean): Promise<Replying> {
  await cluster.fill(30, 1, 100)
  await cluster.run(2000)
  const node = cluster.followers[0]!
  if (isReplayed) node.crash(false)
  else await node.stop()
  flip(node, 2)
  const end = basesOf(node)[2] as Offset
  for (const other of cluster.live) {
    other.log.deleteBefore(end, { effect: effect => effect.run(other.tell.bind(other)) })
  }
  await cluster.until(() => cluster.live.every(other => basesOf(other)[0] === end), 'the deletion', 90_000)
  node.start()
  await cluster.until(() => node.isUp, 'the start')
  suspect(node, 2)
  return node
}

t.test('the others have deleted a damaged segment that the state does not need, so the replica does too', async t => {
  const cluster = open(t)
  const node = await leftBehind(cluster, false)
  await cluster.until(() => node.log.firstOffset > 2, 'the deletion', 90_000)
  t.same([outcomesOf(node), node.log.damage.count, node.reopenings], [['deleted'], 0, []])
})

for (const initial of [[1, 2, 3], [1, 2]]) {
  t.test(`the others have deleted a damaged segment that the state needs, so one of ${initial.length} copies all`, async t => {
    const cluster = open(t, initial, true)
    await replaced(t, cluster, await leftBehind(cluster, true))
    t.same([cluster.difference(), cluster.crashes], [undefined, []])
  })
}

t.test('two followers must give up their logs, and do so one after the other', async t => {
  const [cluster, ...nodes] = await beyondRepair(t, 2)
  for (const node of nodes) node.start()
  await cluster.until(() => nodes.some(node => node.reopenings.length > 0), 'a replacement', 90_000)
  const [first, second] = nodes[0]!.reopenings.length > 0 ? nodes : nodes.toReversed()
  first!.disk.fault = operation => operation === 'write' ? 'ENOSPC' : undefined
  await cluster.run(120_000)
  t.same(second!.reopenings, [], 'the first has not caught up')
  first!.disk.fault = undefined
  for (const node of [first!, second!]) await replaced(t, cluster, node)
  t.equal(cluster.difference(), undefined)
})

t.test('a follower keeps its log while the other is away', async t => {
  const [cluster, node] = await beyondRepair(t, 1)
  const other = cluster.followers.find(one => one !== node)!
  await other.stop()
  node!.start()
  await cluster.run(120_000)
  t.same([outcomesOf(node!), node!.reopenings], [['whole-log'], []])
  other.start()
  await replaced(t, cluster, node!)
})

t.test('a follower keeps its log if the leader turns out to be damaged elsewhere', async t => {
  const [cluster, node] = await beyondRepair(t, 1)
  const others = cluster.live.filter(one => one !== node)
  for (const other of others) {
    flip(other, 1)
    other.disk.fault = (operation, path) => operation === 'open' && path.endsWith('.log.new') ? 'EIO' : undefined
  }
  node!.start()
  await cluster.run(120_000)
  t.same([node!.reopenings, others.some(({ log }) => log.damage.count > 0)], [[], true])
  for (const other of others) other.disk.fault = undefined
  await replaced(t, cluster, node!)
})

t.test('one of two replicas keeps its log, because the other is no majority', async t => {
  const [cluster, node] = await beyondRepair(t, 1, [1, 2])
  node!.start()
  await cluster.run(120_000)
  t.same([outcomesOf(node!).at(-1), node!.reopenings], ['whole-log', []])
})

t.test('an only replica begins after its lost oldest file', async t => {
  const cluster = open(t, [1])
  await cluster.fill(30, 1, 100)
  const node = cluster.leader!
  const bases = basesOf(node)
  await restartWithout(cluster, node, [0])
  t.same([node.log.logStartOffset, node.log.damage.count], [bases[1], 0])
})

t.test('the indexes that an interrupted removal has left cause no new file', async t => {
  const cluster = open(t)
  await cluster.fill(30, 1, 100)
  const node = cluster.followers[0]!
  const bases = basesOf(node)
  const pathOf = (base: number): string => segmentPath(directory, base as Offset, 'timeindex')
  node.disk.poke(pathOf(1), node.disk.peek(pathOf(0)))
  await restartWithout(cluster, node, [])
  t.same([basesOf(node), node.log.damage.count], [bases, 0])
})

const contents: Record<string, (cluster: TransactionCluster, leader: Replying, number: number) => Promise<unknown>> = {
  'plain messages': async (cluster, leader) => await put(cluster, leader, { value: 'x'.repeat(100) }),
  'delayed messages': async (cluster, leader) => await put(cluster, leader, later('x'.repeat(100), 86_400_000)),
  transactions: async (cluster, leader, number) => {
    await cluster.begin(leader, 1, { producerId: number, id: `id ${number}` })
  }
}
for (const [name, write] of Object.entries(contents)) {
  t.test(`a segment of ${name} is lost with its indexes`, async t => {
    const cluster = open(t)
    const leader = await cluster.elected()
    for (let number = 1; leader.log.segments.length < 5; number++) await write(cluster, leader, number)
    const node = cluster.followers[0]!
    const base = basesOf(node)[2]!
    await cluster.run(1000)
    await restartWithout(cluster, node, [base], allKinds)
    const abortedPath = segmentPath(directory, basesOf(node)[1] as Offset, 'aborted')
    node.disk.poke(abortedPath, Uint8Array.of(1))
    suspect(node, base)
    // The batches join the segment before, unless the table of pending messages names their file.
    if (name === 'delayed messages') await replaced(t, cluster, node)
    else await reported(cluster, node, 'repaired')
    t.same([node.log.damage.count, node.disk.sizes.has(abortedPath), cluster.difference()], [0, false, undefined])
  })
}
