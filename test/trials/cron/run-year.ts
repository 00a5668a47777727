/** `npm run trial cron -- [--zones 20] [--days 366]` runs schedules in many time zones, hour by hour in virtual time. */
import { parseArgs } from 'node:util'
import { expressions } from './calendar.ts'
import { runYear, zones as allZones } from './year.ts'

const { values } = parseArgs({ options: { zones: { type: 'string' }, days: { type: 'string', default: '366' } } })
const zones = allZones.slice(0, Number(values.zones ?? Infinity))
const { ticks, problems } = await runYear({ zones, from: [1, 1], days: Number(values.days), stepMs: 3_600_000 })
for (const problem of problems.slice(0, 50)) console.log(problem)
console.log(
  `${expressions.length} expressions in ${zones.length} zones (tzdata ${process.versions.tz}): ` +
    `${ticks} runs, ${problems.length} differences from the independent calculation`
)
process.exitCode = problems.length === 0 && ticks > 0 ? 0 : 1
