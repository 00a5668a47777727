/** The replicated loads of `bench/compare.ts`: what three brokers do for each batch, and a tiny turn of every row. */
import t, { type Test } from 'tap'
import type { Values } from '../../bench/cluster/figures.ts'
import { replicaGroups } from '../../bench/compare/replica-rows.ts'
import { messagesRow, type ReplicaLoad } from '../../bench/compare/replica-turns.ts'
import { startTarget } from '../../bench/compare/targets.ts'
import { projectRoot } from '../../bench/harness.ts'
import { stopWarmTools } from '../../bench/peers/warm-tools.ts'

/** The heartbeat interval and the ordinary load are both slowed by this factor, so that a slow machine keeps up. */
const slowness = 4
const turnsMax = 15
const keyed = { partitions: 30, hasKeys: true, consumers: 2 }
const groups = replicaGroups(true)
const flags = ['--raft-heartbeat-rtt', String(2 * slowness), '--raft-election-rtt', String(5 * slowness)]

t.setTimeout(1_800_000)
const brokers = await startTarget({ name: 'this', root: projectRoot, threads: 1, flags, hasTlsLinks: true }, groups[0]!)
t.teardown(brokers.stop)
t.teardown(stopWarmTools)

/** A stalled machine adds to the counts, through retries and elections. So one turn within the limits is enough. */
async function checkCounts (t: Test, load: ReplicaLoad, limits: Values): Promise<(name: string) => number> {
  const work = await messagesRow(t.name, load).open(brokers)
  let details: Values = {}
  const perBatch = (name: string): number => details[`per batch: ${name}`]!
  const exceeded = (): string[] => Object.keys(limits).filter(name => !(perBatch(name) <= limits[name]!))
  for (let left = turnsMax; left > 0 && exceeded().length > 0; left--) {
    details = (await work.turn()).details!
    t.comment(Object.keys(limits).map(name => `${name}: ${perBatch(name)}`).join(', '))
  }
  await work.close!()
  t.strictSame(exceeded(), [], 'the counts are within their limits', { details })
  return perBatch
}

t.test('an ordinary batch costs at most four messages for fetches, and one for heartbeats', async t => {
  const perSecond = 10 * keyed.partitions / slowness
  const load = { ...keyed, perSecond, messages: 3 * perSecond, producerSettings: { 'linger.ms': 25 * slowness } }
  const perBatch = await checkCounts(t, load, { 'messages for fetches': 4, 'heartbeats and responses': 1 })
  t.ok(perBatch('messages for fetches') > 0 && perBatch('appends and acknowledgements') > 0, 'messages are counted')
})

t.test('a batch in a flood costs at most 0.1 segment syncs', async t => {
  const perBatch = await checkCounts(t, { ...keyed, messages: 80_000, tailMs: 0 }, { 'segment syncs': 0.1 })
  t.ok(perBatch('segment writes') > 0 && perBatch('journal writes') > 0, 'file operations are counted')
})

t.test('every row gives figures', async t => {
  for (const row of groups.flatMap(({ rows }) => rows)) {
    const work = await row.open(brokers)
    const { ranSeconds, seconds, details } = await work.turn()
    await work.close?.()
    t.ok([ranSeconds, seconds, ...Object.values(details!)].every(Number.isFinite), row.name, { details })
  }
})
