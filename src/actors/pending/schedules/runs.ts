/** The differences between the schedules of messages and those of jobs: the form of a run, and the rights. */
import type { Operation } from '../../../domain/acl.ts'
import type { Offset } from '../../../base/ids.ts'
import { bodyHeadBytes, finishBody } from '../../../pending/body.ts'
import type { EntryWriter } from '../../../pending/entries.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { RunTemplate, ScheduleRequest, SetSchedule } from '../../partition/messages.ts'

export type Rejection = readonly [errorCode: number, errorMessage?: string]

/** A tick that is about to run. */
export interface Run {
  /** The schedule's row. */
  readonly row: number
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

/** The ACLs on tubes. The gateway checks those on topics. */
export interface ScheduleAccess {
  canDecide(request: ScheduleRequest): boolean
  allows(request: ScheduleRequest, api: string, operation: Operation, tube: string): boolean
  shows(request: ScheduleRequest, operation: Operation, tube: string): boolean
}

export interface Runs {
  readonly access?: ScheduleAccess
  /** Whether the limits allow one more run. */
  readonly hasCapacity: boolean
  /** Why ticks must wait until an operator has changed a setting. */
  readonly pauseReason?: string | undefined
  /** Returns why this kind of schedule cannot have the request's template or policies, or undefined if it can. */
  check(request: SetSchedule): Rejection | undefined
  /** Returns the bytes that the schedule stores for its runs. They are not borrowed. */
  payloadOf(template: RunTemplate): Uint8Array
  /** The reverse of {@link payloadOf}. */
  templateOf(row: number, payload: Uint8Array): RunTemplate
  /** Whether the schedule's last run is pending. */
  isRunning(row: number): boolean
  /** Whether the limits allow a run of this schedule, which may be a whole flow. */
  fits(row: number, payload: Uint8Array): boolean
  /** Says how many rows are only receipts, which must take no capacity from jobs. */
  countReceipts?(count: number): void
  /** Adds a run to the batch in `entries`. Returns undefined if its idempotency key is taken. */
  start(run: Run, entries: EntryWriter, dateMs: number): StartedRun | undefined
  /** Appends the entries atomically with the runs that were started, and returns the end offset. */
  append(entries: EntryWriter, dateMs: number, out: Outbox): Offset
}

/** Whether a schedule's columns cannot describe its jobs. */
export const needsPacking = ({ keepFailedMs = 0, onChildFailure = 0, descendants = [] }: RunTemplate): boolean =>
  keepFailedMs !== 0 || onChildFailure !== 0 || descendants.length > 0

/** Returns the tubes of a flow apart from its root's. */
export const flowTubesOf = ({ tube, descendants = [] }: RunTemplate): string[] =>
  [...new Set(descendants.map(job => job.tube))].filter(other => other !== tube)

/** Writes the body of the next entry, and returns its size. */
export function writeBody (entries: EntryWriter, payload: Uint8Array, createdMs: number): number {
  const start = entries.end
  entries.reserve(bodyHeadBytes)
  entries.end += bodyHeadBytes
  entries.body(payload)
  finishBody(entries.bytes, start, entries.end, createdMs, 0, payload.length)
  return entries.end - start
}
