/** Three parts of `npm run trial growth`. The failover is left out, because a busy machine causes elections. */
import t from 'tap'
import { backlogs, drain } from './backlogs.ts'
import type { Load } from './grow.ts'
import { round } from './rounds.ts'
import { stateLoads } from './state-loads.ts'
import { trafficLoads } from './traffic-loads.ts'

const timeout = 3_600_000
const skip = process.platform !== 'linux' && 'it needs /proc'
const loads: Record<string, Load> = { ...stateLoads, ...trafficLoads }
const options = { memoryMib: 512, threads: 1, seconds: 48 }

for (const threads of [1, 3]) {
  const together = { ...options, threads, share: 1 / 8 }
  t.test(`together, threads: ${threads}`, { timeout, skip }, async t => await round(t, together, Object.values(loads)))
}
t.test('full, threads: 3', { timeout, skip }, async t => {
  await round(t, { ...options, threads: 3, share: 1 / 8 }, backlogs, Object.values(loads))
})
t.test('drain', { timeout, skip }, async t => await drain(t, options))
