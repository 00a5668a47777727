/** The requests for the schedules of a partition or of the job queue. Each gets {@link SchedulesFound}. */
import type { JobFields } from '../../../../protocol/domain/job-fields.ts'
import type { OwnRetries } from '../../../../protocol/domain/job-options.ts'
import type { Owner } from '../../../../protocol/domain/owner.ts'
import type { Timing } from '../../../../protocol/domain/schedules/timing.ts'
import type { Reply, Request } from '../../../../runtime/actor.ts'
import type { FromClient, NewJob } from '../../jobs/messages.ts'

/**
 * The message or job that a schedule creates each time it runs. A message has no `tube`, and a job has no `key` or
 * `headers`. A receiver that keeps the byte fields must copy them.
 */
export interface RunTemplate extends Omit<JobFields, 'key'>, OwnRetries {
  readonly value: Uint8Array | null
  readonly key: Uint8Array | null
  readonly headers: ReadonlyArray<{ readonly key: string, readonly value: Uint8Array | null }>
  readonly tube: string
  readonly priority: number
  readonly ttrMs: number
  readonly jobKey: string
  readonly keepMs: number
  /** What happens when a child job fails. It is set if the job is the root of a flow, and null if it is invalid. */
  readonly onChildFailure?: 'fail' | 'run' | null | undefined
  readonly descendants?: readonly TemplateJob[] | undefined
}

/** One job of the flow (a tree of dependent jobs) that a schedule creates on each run. */
export interface TemplateJob extends Omit<NewJob, 'ownId' | 'onChildFailure'> {}

/** Identifies a client's call across retries, so that it takes effect once. See `retryToken` in protocol/jobs.ts. */
export interface ScheduleRetry {
  readonly sender: string
  readonly sequence: number
  readonly ageMs: number
  readonly timeoutMs: number
}

interface ScheduleCall extends Request<SchedulesFound>, FromClient {
  readonly name: string
  readonly retry?: ScheduleRetry | null
  /** The version that the schedule must have, or '' if it must not exist. */
  readonly ifVersion?: string | null
  /** The calling client. Setting a schedule makes this client the owner, and triggering a run uses its quota. */
  readonly sender?: Owner | undefined
}

/** Creates or replaces a schedule. The reply has the schedule, and is sent after the commit. */
export interface SetSchedule extends ScheduleCall {
  readonly kind: 'set-schedule'
  /** When to run. Validation is left to the leader, because the schedule will use the leader's time zone data. */
  readonly timing: Timing
  readonly template: RunTemplate
  /** It needs `ifVersion`. A restricted client must not have its own content sent with another's rights. */
  readonly keepsOwner?: 'always' | 'if-same-content' | undefined
}

/** Deletes a schedule. The reply has the deleted schedule, or none if it did not exist. */
export interface DeleteSchedule extends ScheduleCall {
  readonly kind: 'delete-schedule'
  /** The schedule's tube. It may be empty if the name alone identifies the schedule. */
  readonly tube: string
}

/** Shows, pauses, resumes or triggers a schedule. The reply contains the schedule if it exists. */
export interface ControlSchedule extends ScheduleCall {
  readonly kind: 'control-schedule'
  readonly action: 'show' | 'find' | 'pause' | 'resume' | 'trigger'
  /** The schedule's tube. It may be empty if the name alone identifies the schedule. */
  readonly tube: string
}

/** Lists a page of schedules by name and tube. */
export interface ListSchedules extends Request<SchedulesFound>, FromClient {
  readonly kind: 'list-schedules'
  readonly after: string
  readonly afterTube?: string | null
  /** The tube that the schedules must belong to, or '' for any. */
  readonly tube: string
  readonly page?: { readonly limit: number, readonly search: string, readonly includesAfter: boolean } | null
}

export type ScheduleRequest = SetSchedule | DeleteSchedule | ControlSchedule | ListSchedules

export interface Tick {
  readonly atMs: number
  readonly utcOffsetMs: number
}

/** A schedule as it is reported to clients. See protocol/schedules.ts for the fields. */
export interface SeenSchedule {
  readonly name: string
  readonly tube: string
  readonly timing: Timing
  readonly nextTicks: readonly Tick[]
  readonly lastTick: Tick
  readonly lastRun: number
  readonly droppedTicks: number
  readonly bytes: number
  readonly isPaused: boolean
  readonly owner?: string
  readonly suspension?: string
}

export interface SchedulesFound extends Reply {
  readonly kind: 'schedules-found'
  readonly errorCode: number
  readonly errorMessage: string | null
  readonly schedules: readonly SeenSchedule[]
  readonly hasMore: boolean
  readonly total?: number
  readonly isRepeated?: boolean
  readonly otherTube?: string
  readonly run?: number
  readonly template?: RunTemplate
  readonly version?: string
}
