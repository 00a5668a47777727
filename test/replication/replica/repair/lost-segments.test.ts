/** Segment files disappear while a replica is stopped. */
import t, { type Test } from 'tap'
import type { Offset } from '../../../../src/base/ids.ts'
import { segmentPath } from '../../../../src/storage/log/segments/segment.ts'
import { later, put } from '../../../actors/partition/pending/kit.ts'
import type { Replying } from '../../../actors/partition/replicated-kit.ts'
import { TransactionCluster } from '../../../actors/partition/transactions-kit.ts'
import { directory } from '../kit.ts'
import { reported, suspect } from './kit.ts'

const config = { segmentBytesMax: 700, retentionMs: -1 }
const basesOf = ({ log }: Replying): number[] => log.segments.map(({ base }) => base)
const allKinds = ['log', 'index', 'timeindex'] as const

function open (t: Test, initial = [1, 2, 3]): TransactionCluster {
  const cluster = new TransactionCluster({ config, initial, delays: true })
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
    const joins = name !== 'delayed messages'
    await reported(cluster, node, joins ? 'repaired' : 'whole-log')
    t.same([node.log.damage.count === 0, !node.disk.sizes.has(abortedPath)], [joins, joins])
  })
}
