/** How replicated partitions limit the growth that no refusal can stop. */
import t, { type Test } from 'tap'
import { Alarms, portionMin } from '../../../src/actors/partition/pending/alarms.ts'
import { retentionTiming } from '../../../src/actors/partition/maintenance.ts'
import { earlyRolls, TableMemory } from '../../../src/actors/partition/table-memory.ts'
import { MemoryBudget } from '../../../src/runtime/memory-budget.ts'
import { override } from '../../support/override.ts'
import { done, later, put, setUp, values } from './pending/kit.ts'

/** All three replicas share one budget. */
async function open (t: Test) {
  const memory = new MemoryBudget()
  const tableMemory: TableMemory = new TableMemory(memory, () => cluster.partitions.values().map(one => one.tables))
  const { cluster, leader } = await setUp({ partition: { tableMemory } })
  t.teardown(async () => await done(cluster))
  const exhaust = () => Object.defineProperty(memory, 'roomBytes', { value: 0 })
  return { memory, tableMemory, cluster, leader, exhaust }
}

t.test('idle leaders and followers free their indexes in turn, but only if memory is short', async t => {
  override(t, earlyRolls, { perSecond: 2, indexBytesMin: 1 })
  override(t, retentionTiming, { checkMs: 1000 })
  const { memory, tableMemory, cluster, leader, exhaust } = await open(t)
  const sent = ['x'.repeat(leader.replica.log.config.indexIntervalBytes), 'y']
  for (const value of sent) await put(cluster, leader, { value })
  await cluster.even()
  const indexedAfterRound = async (): Promise<number> => {
    tableMemory.renew()
    tableMemory.measure()
    await cluster.run(3000)
    return cluster.live.filter(({ replica }) => replica.log.indexBytes > 0).length
  }
  t.equal(await indexedAfterRound(), 3)
  t.equal(memory.uses().get('partitions'), 3 * (leader.replica.log.indexBytes + leader.replica.log.spans.memoryBytes))
  exhaust()
  t.equal(await indexedAfterRound(), 3 - earlyRolls.perSecond)
  t.equal(await indexedAfterRound(), 0)
  await put(cluster, leader, { value: 'z' })
  await cluster.even()
  for (const node of cluster.live) t.same(values(node), [...sent, 'z'])
})

t.test('a backlog that falls due together is delivered in portions, once and in order', async t => {
  const { cluster, leader, exhaust } = await open(t)
  const { rang } = Alarms.prototype
  let mostTimers = 0
  t.capture(Alarms.prototype, 'rang', function (this: Alarms, ...args: Parameters<typeof rang>) {
    mostTimers = Math.max(mostTimers, args[0].length)
    return rang.apply(this, args)
  })
  exhaust()
  const sent = Array.from({ length: 6 * portionMin }, (_, i) => `${i}`)
  await put(cluster, leader, ...sent.map(value => later(value, 1000)))
  await cluster.run(3000)
  t.same(values(leader), sent)
  t.ok(mostTimers < 2 * portionMin, `${mostTimers} timers fired together`)
})
