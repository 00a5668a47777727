/** Each load of `npm run trial growth` alone, on one thread. */
import t from 'tap'
import type { Load } from './grow.ts'
import { round } from './rounds.ts'
import { stateLoads } from './state-loads.ts'
import { trafficLoads } from './traffic-loads.ts'

const timeout = 3_600_000
const skip = process.platform !== 'linux' && 'it needs /proc'
const loads: Record<string, Load> = { ...stateLoads, ...trafficLoads }
const options = { memoryMib: 512, threads: 1, seconds: 12 }

for (const [name, load] of Object.entries(loads)) {
  t.test(name, { timeout, skip }, async t => await round(t, options, [load]))
}
