/** Due messages are delivered by time, and those of the same time in the order in which they were stored. */
import t from 'tap'
import type { RecordInput } from '../../../../src/protocol/record/records.ts'
import { type PartitionCluster, type Replying, wheelId } from '../replicated-kit.ts'
import { done, put, setUp, values } from './kit.ts'

/** More than the timing wheel hands out in one turn. */
const count = 12_000
const at = (value: number | string, dueMs: number): RecordInput => ({
  value: String(value),
  headers: [{ key: 'ringmq-deliver-at', value: String(dueMs) }]
})
const dateOf = (cluster: PartitionCluster): number => Math.floor(cluster.scheduler.clock.wallMs()) + cluster.aheadMs
const misplaced = (found: readonly string[]): number => found.filter((value, i) => value !== String(i)).length

async function delivered (cluster: PartitionCluster, node: Replying, total: number): Promise<string[]> {
  const isDelivered = (): boolean => node.log.logEndOffset >= 2 * total && values(node).length === total
  await cluster.until(isDelivered, 'all are delivered')
  return values(node)
}

t.test('messages of the same time keep their order in slots that others had before, also with a new leader', async t => {
  const { cluster, leader } = await setUp({ limits: { inflightBytesMax: 8 << 20, messageBytesMax: 1 << 20 } })
  await put(cluster, leader, ...Array.from({ length: count }, () => at('earlier', 0)))
  await delivered(cluster, leader, count)
  const dueMs = dateOf(cluster) + 3_600_000
  await put(cluster, leader, ...Array.from({ length: count }, (_, i) => at(i, dueMs)))
  await cluster.even()
  await leader.stop()
  cluster.aheadMs = 2 * 3_600_000
  const next = await cluster.elected()
  t.equal(misplaced((await delivered(cluster, next, 2 * count)).slice(count)), 0)
  await done(cluster)
})

t.test('messages that became due during a long stop come in the order of their times', async t => {
  const { cluster, leader } = await setUp({ initial: [1] })
  const firstMs = dateOf(cluster) + 3_600_000
  const places = Array.from({ length: count }, (_, i) => i * 7919 % count)
  // Times that are a millisecond apart, over many days.
  await put(cluster, leader, ...places.map(place => at(place, firstMs + (place >> 1) * 200_000 + place % 2)))
  await leader.stop()
  cluster.aheadMs = 30 * 86_400_000
  leader.start()
  await cluster.elected()
  t.equal(misplaced(await delivered(cluster, leader, count)), 0)
  await done(cluster)
})

t.test('a message that is being carried when it becomes due is not overtaken', async t => {
  const { cluster, leader } = await setUp({ config: { segmentBytesMax: 10_000 } })
  const dueMs = dateOf(cluster) + 3_600_000
  await put(cluster, leader, at(0, dueMs))
  for (let i = 0; i < 20; i++) await put(cluster, leader, { value: 'x'.repeat(4000) })
  await put(cluster, leader, at(1, dueMs))
  await cluster.call(leader, { kind: 'delete-records', offset: -1 })
  // The carry is appended, and its commit comes after the messages are due.
  cluster.links.delayMs = () => 150
  const { logEndOffset } = leader.log
  await cluster.until(() => leader.log.logEndOffset > logEndOffset, 'the first one is carried')
  cluster.aheadMs = 3_600_000
  leader.system.tell(wheelId, { kind: 'tick' })
  const delayed = (): string[] => values(leader).filter(value => value.length === 1)
  await cluster.until(() => delayed().length === 2, 'both are delivered')
  t.same(delayed(), ['0', '1'])
  await done(cluster)
})
