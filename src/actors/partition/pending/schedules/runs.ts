/** A schedule creates either messages or jobs. These interfaces hide how the two differ in writes and ACL checks. */
import type { Operation } from '../../../../protocol/domain/acl.ts'
import { jobFields } from '../../../../protocol/domain/job-fields.ts'
import { hasOwnRetries } from '../../../../protocol/domain/job-options.ts'
import type { Offset } from '../../../../base/ids.ts'
import type { EntryWriter } from '../../../../storage/pending/entries.ts'
import type { Outbox } from '../../../../runtime/actor.ts'
import type { RunTemplate, ScheduleRequest, SetSchedule } from '../../messages.ts'

export type Rejection = readonly [errorCode: number, errorMessage?: string]

/** One occurrence of a schedule that is about to run. `tickMs` is the time for which it was scheduled. */
export interface Run {
  /** The schedule's slot in the store. */
  readonly slot: number
  readonly name: string
  readonly tickMs: number
  readonly payload: Uint8Array
}

export interface StartedRun {
  /** The id of the job, or the offset of the message. */
  readonly id: number
  /** Called once the store has applied the run's batch. */
  readonly applied?: (() => void) | undefined
}

/** Checks the ACLs on tubes for job schedules. For message schedules, the gateway checks the topic's ACLs. */
export interface ScheduleAccess {
  canDecide(request: ScheduleRequest): boolean
  allows(request: ScheduleRequest, api: string, operation: Operation, tube: string): boolean
  shows(request: ScheduleRequest, operation: Operation, tube: string): boolean
}

export interface Runs {
  readonly access?: ScheduleAccess
  /** Whether the limits leave room for a schedule to store one more job or message. */
  readonly hasCapacity: boolean
  /** If set, the reason why no schedule may run until an operator has changed a setting. */
  readonly pauseReason?: string | undefined
  /** Returns why this kind of schedule cannot have the request's template or policies, or undefined if it can. */
  check(request: SetSchedule): Rejection | undefined
  /** Encodes the job or message that each run will send. The returned bytes are a copy, so the caller may keep them. */
  payloadOf(template: RunTemplate): Uint8Array
  /** Decodes a schedule's stored payload into the job or message that it sends. The reverse of {@link payloadOf}. */
  templateOf(slot: number, payload: Uint8Array): RunTemplate
  /** Whether a job of the schedule's last run can still run. */
  isRunning(slot: number): boolean
  /** Whether the queue's limits have room for one run of this schedule, which may create a whole tree of jobs. */
  fits(slot: number, payload: Uint8Array): boolean
  /** Names the quota because of which a run does not fit, if there is one. */
  quotaRefusal?(slot: number, payload: Uint8Array): string | undefined
  /** Reports how many stored items are receipts, which only detect retried calls and are exempt from the job limit. */
  countReceipts?(count: number): void
  /** Adds a run's job or message to the batch being built. Returns undefined if its idempotency key is in use. */
  start(run: Run, entries: EntryWriter, dateMs: number): StartedRun | undefined
  /** Atomically appends the buffered changes and the runs that {@link start} added. Returns the end offset. */
  append(entries: EntryWriter, dateMs: number, out: Outbox): Offset
}

/** A schedule has columns only for a job's `key` and `keepMs`, so the payload must hold other options and children. */
export const needsPacking = (template: RunTemplate): boolean =>
  template.onChildFailure !== undefined || (template.descendants?.length ?? 0) > 0 || hasOwnRetries(template) ||
  jobFields.some(({ field }) => field !== 'key' && field !== 'keepMs' && Boolean(template[field]))

/** Returns the tubes that a scheduled job's descendants use, apart from the job's own tube. */
export const flowTubesOf = ({ tube, descendants = [] }: RunTemplate): string[] =>
  [...new Set(descendants.map(job => job.tube))].filter(other => other !== tube)
