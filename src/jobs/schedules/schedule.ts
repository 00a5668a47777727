/** The schedule type and the logic to set, find and pause one, for the memory, SQLite, MySQL and Redis storages. */
import { packedProblem, packJobs, type ScheduledJobs, unpackJobs } from '../../protocol/domain/scheduled-jobs.ts'
import {
  afterPause,
  afterSet,
  lossOfChange,
  type Progression,
  upcoming
} from '../../protocol/domain/schedules/progression.ts'
import { Timetable } from '../../protocol/domain/schedules/timetable.ts'
import { ambiguityText, schedulesMax } from '../../protocol/domain/schedules/timing.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { warnOnce } from '../../client/warnings.ts'
import type { StoredSchedule } from '../storage/storage-control.ts'
import type { NewFlowJob, NewSchedule, JobScheduleInfo } from '../storage/storage-features.ts'

export interface Schedule extends Progression {
  /** Unique in the storage: the name or, if another topic used that name first, a hash of name and topic. */
  readonly id: string
  readonly name: string
  readonly topic: string
  readonly table: Timetable
  /** Whether the stored body is an encoded list of jobs with their options. Flows and `keepFailedMs` need this. */
  readonly isPacked: boolean
}

/** The job that a schedule puts at each run, in its stored form. */
export type Template = Pick<NewSchedule['job'], 'body' | 'priority' | 'ttrMs' | 'key' | 'keepMs'>

const needsPacking = ({ job, flow }: NewSchedule): boolean => flow !== undefined || job.keepFailedMs !== undefined

export const newJobsOf = ({ job, flow }: NewSchedule): NewFlowJob[] => [...flow?.descendants ?? [], {
  ...job,
  delayMs: 0
}]

/** @throws RingMQError  MESSAGE_TOO_LARGE */
export function templateOf (schedule: NewSchedule): Template {
  const { body, priority, ttrMs, key, keepMs } = schedule.job
  if (!needsPacking(schedule)) return { body, priority, ttrMs, key, keepMs }
  const packed = packJobs({ jobs: newJobsOf(schedule), onChildFailure: schedule.flow?.onChildFailure })
  const problem = packedProblem(packed)
  if (problem !== undefined) throw new RingMQError('MESSAGE_TOO_LARGE', problem)
  return { body: packed, priority, ttrMs }
}

export function jobsOf ({ topic, isPacked }: Schedule, template: Template): ScheduledJobs<NewFlowJob> {
  const { body, priority, ttrMs, key, keepMs } = template
  if (isPacked) return unpackJobs(body)
  const options = { ...key !== undefined && { key }, ...keepMs !== undefined && { keepMs } }
  return { jobs: [{ topic, body, priority, delayMs: 0, ttrMs, ...options }] }
}

/** @param before  the schedule that is replaced */
export function newSchedule (id: string, given: NewSchedule, nowMs: number, before: Schedule | undefined): Schedule {
  const table = new Timetable(given.timing)
  const progression = afterSet(table, nowMs, before && { table: before.table, before })
  if (before !== undefined) warnOfLoss(before, progression)
  return { ...progression, id, name: given.name, topic: given.job.topic, table, isPacked: needsPacking(given) }
}

export function withPause (schedule: Schedule, nowMs: number, isPaused: boolean): Schedule {
  const progression = afterPause(schedule.table, schedule, nowMs, isPaused)
  warnOfLoss(schedule, progression)
  return { ...schedule, ...progression }
}

function warnOfLoss (before: Schedule, after: Progression): void {
  const loss = lossOfChange(before.table.timing, after.droppedTicks - before.droppedTicks)
  if (loss !== undefined) warnOnce(warningOf(before, loss.problem), `overdue runs ${before.topic}`)
}

export const warningOf = ({ name, topic }: Schedule, problem: string): string =>
  `the schedule ${JSON.stringify(name)} of ${JSON.stringify(topic)}: ${problem}`

/**
 * Filters schedules that share a name by `topic`, which may be omitted if all are in one topic. There are two results
 * only in old data, if a schedule was moved into the topic, and the first is then the valid one.
 * @throws RingMQError  INVALID_ARGUMENT if the name is ambiguous
 */
export function chosen<S extends Schedule> (namesakes: readonly S[], topic: string | undefined): S[] {
  const found = namesakes.filter(schedule => schedule.topic === (topic ?? schedule.topic))
  const topics = [...new Set(found.map(schedule => schedule.topic))].sort()
  if (topics.length > 1) throw new RingMQError('INVALID_ARGUMENT', ambiguityText(found[0]!.name, topics))
  return found.sort((a, b) => Number(b.id === b.name) - Number(a.id === a.name))
}

export function seenSchedule (schedule: Schedule, nowMs: number): JobScheduleInfo {
  const { name, topic, table, droppedTicks, lastRun, lastTickMs, isPaused } = schedule
  return {
    name,
    topic,
    timing: table.timing,
    nextTickMs: upcoming(table, schedule, nowMs).dueMs,
    droppedTicks,
    ...lastRun !== 0 && { lastRun: { jobId: lastRun, ...lastTickMs !== 0 && { tickMs: lastTickMs } } },
    ...isPaused && { isPaused }
  }
}

export function withJobs (seen: JobScheduleInfo, { jobs, onChildFailure }: ScheduledJobs<NewFlowJob>): StoredSchedule {
  const { delayMs: _, ...job } = jobs.at(-1)!
  return { ...seen, job, ...onChildFailure && { flow: { descendants: jobs.slice(0, -1), onChildFailure } } }
}

export const tooManySchedules = (): RingMQError =>
  new RingMQError('QUEUE_FULL', `the storage has its limit of ${schedulesMax} schedules: delete some first`)
