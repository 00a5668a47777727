/** Formats schedules as text. Times are shown on the clocks of each schedule's time zone. */
import { exactDuration } from '../../base/text/units.ts'
import type { JobSchedule } from '../../client/schedules/job-schedules.ts'
import type { Schedule } from '../../client/schedules/schedule.ts'
import { Table } from '../terminal/table.ts'

export type AnySchedule = Schedule | JobSchedule

export function scheduleAsLines (schedule: AnySchedule): string[] {
  const { name, nextRuns, timing: { windowMs, missed, overlap }, lastRun, droppedTicks } = schedule
  const older = missed === 'once' ? 'older ones merge into one run' : 'older ones are dropped'
  return [
    `${name}: ${ticksText(schedule)}, to ${placeText(schedule)}`,
    `  next runs: ${nextRuns.map(({ localTime }) => localTime).join(', ')}`,
    ...lastRun === null ? [] : [`  last run: ${lastRunText(schedule)}; dropped ticks: ${droppedTicks}`],
    `  after an outage, ticks run that are less than ${exactDuration(windowMs)} late; ${older}`,
    ...overlap === 'skip' ? ['  a tick is dropped while the last job is ready, delayed or reserved'] : []
  ]
}

export function schedulesAsText (schedules: readonly AnySchedule[]): string {
  const table = new Table(['name', 'to', 'ticks', 'next runs', 'last run', 'dropped'])
  for (const schedule of schedules) {
    const { name, nextRuns: [first, ...later], droppedTicks } = schedule
    table.push([name, placeText(schedule), ticksText(schedule), first!.localTime, lastRunText(schedule), droppedTicks])
    for (const { localTime } of later) table.push(['', '', '', localTime, '', ''])
  }
  return table.toString()
}

const placeText = (schedule: AnySchedule): string =>
  'tube' in schedule ? `tube ${schedule.tube}` : `topic ${schedule.topic}/${schedule.partition}`

function ticksText ({ timing: { cron, timeZone, everyMs, offsetMs } }: AnySchedule): string {
  if (cron !== '') return `${cron} in ${timeZone}`
  return `every ${exactDuration(everyMs)}${offsetMs === 0 ? '' : ` + ${exactDuration(offsetMs)}`}`
}

function lastRunText ({ lastRun }: AnySchedule): string {
  if (lastRun === null) return 'none'
  return `${lastRun.localTime} (${'jobId' in lastRun ? `job ${lastRun.jobId}` : `offset ${lastRun.offset}`})`
}
