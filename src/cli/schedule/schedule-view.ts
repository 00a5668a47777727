/** Formats schedules as text. Times are shown in each schedule's own time zone. */
import { printable } from '../../base/text/printable.ts'
import { words } from '../../base/text/nearest.ts'
import { exactDuration } from '../../base/text/units.ts'
import { typedOptions } from '../../protocol/domain/job-fields.ts'
import { catchesUpAfterPause } from '../../protocol/domain/schedules/timing.ts'
import type { JobStatus } from '../../client/jobs/job-status.ts'
import type { JobSchedule, ScheduledJob } from '../../client/schedules/job-schedules.ts'
import type { Schedule, ScheduleWithMessage } from '../../client/schedules/schedule.ts'
import { childTrees, type Tree } from '../../client/schedules/scheduled-flow.ts'
import { stateOfStatus } from '../../jobs/broker/shown-jobs.ts'
import { bytesAsJson, contentAsJson } from '../terminal/output.ts'
import { Table } from '../terminal/table.ts'

export type AnySchedule = Schedule | JobSchedule
export type FullSchedule = ScheduleWithMessage | JobSchedule & { readonly job: ScheduledJob }

/** A run is shown as overdue only if it is this late, which allows for network delay and small clock differences. */
const overdueMs = 1000
const overlapLines = {
  allow: [],
  skip: ['  a tick is dropped while the last job is waiting or running'],
  wait: ['  a tick waits until the last run has ended, and is then late as after an outage']
}

export function scheduleAsLines (schedule: AnySchedule, nowMs: number): string[] {
  const { name, timing: { windowMs, missed, overlap }, lastRun, droppedTicks, owner, suspension } = schedule
  const older = missed === 'once' ? 'older ones merge into one run' : 'older ones are dropped'
  return [
    `${name}: ${ticksText(schedule)}, to ${placeText(schedule)}`,
    `  next runs: ${nextRunTexts(schedule, nowMs).join(', ')}`,
    ...owner === undefined ? [] : [`  owner: ${owner}`],
    ...suspension === undefined ? [] : [`  suspended, because ${suspension}`],
    ...lastRun === null ? [] : [`  last run: ${lastRunText(schedule)}; dropped ticks: ${droppedTicks}`],
    `  after an outage, ticks run that are less than ${exactDuration(windowMs)} late; ${older}`,
    ...overlapLines[overlap],
    ...catchesUpAfterPause(schedule.timing) ? ['  a pause holds ticks back, as an outage does'] : []
  ]
}

/** Formats schedules as a table. `jobs` has the status of the job that each schedule's last run has put. */
export function schedulesAsText (schedules: readonly AnySchedule[], jobs: readonly JobStatus[], nowMs: number): string {
  const states = new Map(jobs.filter(({ state }) => state !== 'unknown').map(job => [job.id, stateOfStatus(job)]))
  const hasOwners = schedules.some(({ owner }) => owner !== undefined)
  const ownerCell = (text: string): string[] => hasOwners ? [text] : []
  const table = new Table(['name', 'to', 'ticks', 'next runs', 'last run', 'dropped', ...ownerCell('owner')])
  for (const schedule of schedules) {
    const { name, droppedTicks, owner = 'none' } = schedule
    const [first, ...later] = nextRunTexts(schedule, nowMs)
    const lastRun = lastRunText(schedule, states)
    table.push([name, placeText(schedule), ticksText(schedule), first!, lastRun, droppedTicks, ...ownerCell(owner)])
    for (const localTime of later) table.push(['', '', '', localTime, '', '', ...ownerCell('')])
  }
  const notes = schedules.filter(({ suspension }) => suspension !== undefined)
    .map(one => printable(`${one.name} in ${placeText(one)} is suspended, because ${one.suspension}`))
  return [table.toString(), ...notes].join('\n')
}

export function contentAsLines (schedule: FullSchedule): string[] {
  if ('job' in schedule) {
    const linesOf = (job: Tree<ScheduledJob>): string[] =>
      [
        `job in ${job.tube} (${optionsText(job)}): ${bytesText(job.body)}`,
        ...job.children.flatMap(linesOf)
      ].map(line => `  ${line}`)
    return linesOf({ ...schedule.job, children: childTrees(schedule.job, job => job) })
  }
  return [
    ...schedule.key === null ? [] : [`  key: ${bytesText(schedule.key)}`],
    ...schedule.headers.map(({ key, value }) => `  header ${key}: ${bytesText(value)}`),
    `  message: ${bytesText(schedule.value)}`
  ]
}

export function scheduleAsJson (schedule: FullSchedule): object {
  if (!('job' in schedule)) return { ...schedule, key: undefined, value: undefined, ...contentAsJson(schedule) }
  const jobOf = ({ body, flow, ...job }: ScheduledJob): object => ({
    ...job,
    ...bytesAsJson('body', body),
    onChildFailure: flow?.onChildFailure
  })
  const children = childTrees(schedule.job, ({ parent: _, ...job }) => jobOf(job))
  return { ...schedule, job: { ...jobOf(schedule.job), children } }
}

function bytesText (bytes: Uint8Array | null): string {
  const { text, textBase64 } = bytesAsJson('text', bytes)
  return text === undefined ? `base64 ${textBase64}` : String(text)
}

function optionsText (
  { priority, delayMs, ttrMs, flow, ...job }: ScheduledJob & { readonly delayMs?: number }
): string {
  const { key, ...options } = typedOptions(job, exactDuration)
  const texts = { delay: delayMs && exactDuration(delayMs), ttr: exactDuration(ttrMs), ...options, key }
  return [
    `priority ${priority}`,
    ...Object.entries(texts).flatMap(([name, text]) => text ? `${words(name).join(' ')} ${text}` : []),
    ...job.retries === undefined ? [] : [`retries ${job.retries}`],
    ...job.backOffMs === undefined ? [] : [`back-off ${exactDuration(job.backOffMs)}`],
    ...flow?.onChildFailure === 'run' ? ['runs even if children fail'] : []
  ].join(', ')
}

function nextRunTexts ({ isPaused, suspension, nextRuns }: AnySchedule, nowMs: number): string[] {
  if (isPaused === true) return ['none, it is paused']
  if (suspension !== undefined) return ['none, it is suspended']
  return nextRuns.map(({ at, localTime }) => nowMs - at.getTime() > overdueMs ? `${localTime} (overdue)` : localTime)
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
