/** `npm run trial cron` runs a year of cron in 20 time zones, hour by hour in virtual time. */
import { expressions } from './calendar.ts'
import { runYear, zones } from './year.ts'

const { ticks, problems } = await runYear({ zones, from: [1, 1], days: 366, stepMs: 3_600_000 })
for (const problem of problems.slice(0, 50)) console.log(problem)
console.log(
  `${expressions.length} expressions in ${zones.length} zones (tzdata ${process.versions.tz}): ` +
    `${ticks} runs, ${problems.length} differences from the independent calculation`
)
process.exitCode = problems.length === 0 && ticks > 0 ? 0 : 1
