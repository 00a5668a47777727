/** Formats schedules as text. Times are shown on the clocks of each schedule's time zone. */
import { exactDuration } from '../../base/text/units.ts'
import type { JobStatus } from '../../client/jobs/job-status.ts'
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

/** @param jobs  the jobs of the last runs */
export function schedulesAsText (schedules: readonly AnySchedule[], jobs: readonly JobStatus[]): string {
  const states = new Map(jobs.filter(({ state }) => state !== 'unknown').map(({ id, state }) => [id, state]))
  const table = new Table(['name', 'to', 'ticks', 'next runs', 'last run', 'dropped'])
  for (const schedule of schedules) {
    const { name, nextRuns: [first, ...later], droppedTicks } = schedule
    const lastRun = lastRunText(schedule, states)
    table.push([name, placeText(schedule), ticksText(schedule), first!.localTime, lastRun, droppedTicks])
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

function lastRunText ({ lastRun }: AnySchedule, states?: ReadonlyMap<number, string>): string {
  if (lastRun === null) return 'none'
  if (!('jobId' in lastRun)) return `${lastRun.localTime} (offset ${lastRun.offset})`
  const state = states?.get(lastRun.jobId)
  return `${lastRun.localTime} (job ${lastRun.jobId}${state === undefined ? '' : `, ${state}`})`
}
