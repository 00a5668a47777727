/** The requests for the schedules of a partition or of the job queue. Each gets {@link SchedulesFound}. */
import type { Owner } from '../../domain/owner.ts'
import type { Timing } from '../../base/timing/timing.ts'
import type { Reply, Request } from '../../runtime/actor.ts'
import type { FromClient, NewJob } from '../jobs/messages.ts'

/** The content of each run. A message has no tube, and a job has no key or headers. Bytes are borrowed. */
export interface RunTemplate {
  readonly value: Uint8Array | null
  readonly key: Uint8Array | null
  readonly headers: ReadonlyArray<{ readonly key: string, readonly value: Uint8Array | null }>
  readonly tube: string
  readonly priority: number
  readonly ttrMs: number
  readonly jobKey: string
  readonly keepMs: number
  readonly keepFailedMs?: number | undefined
  /** A `StoredPolicy` if the job is the root of a flow. */
  readonly onChildFailure?: number | undefined
  readonly descendants?: readonly TemplateJob[] | undefined
}

/** A job of a scheduled flow. */
export interface TemplateJob extends Omit<NewJob, 'ownId' | 'onChildFailure'> {}

/** See `retryToken` in protocol/jobs.ts. */
export interface ScheduleRetry {
  readonly sender: string
  readonly sequence: number
  readonly ageMs: number
  readonly timeoutMs: number
}

interface ScheduleCall extends Request, FromClient {
  readonly name: string
  readonly retry?: ScheduleRetry | null
  /** The client, which owns the schedule that it sets, and pays for the run that it triggers. */
  readonly sender?: Owner | undefined
}

/** Creates or replaces a schedule. The reply has the schedule, and is sent after the commit. */
export interface SetSchedule extends ScheduleCall {
  readonly kind: 'set-schedule'
  /** As the client has sent it. The leader checks it, because it has the time zones that count. */
  readonly timing: Timing
  readonly template: RunTemplate
}

/** The reply has the deleted schedule, or none if there was none. */
export interface DeleteSchedule extends ScheduleCall {
  readonly kind: 'delete-schedule'
  /** It may be empty if the name is unambiguous. */
  readonly tube: string
}

/** Shows, pauses, resumes or triggers a schedule. The reply has the schedule, or none if there is none. */
export interface ControlSchedule extends ScheduleCall {
  readonly kind: 'control-schedule'
  readonly action: 'show' | 'pause' | 'resume' | 'trigger'
  /** It may be empty if the name is unambiguous. */
  readonly tube: string
}

/** Lists a page of schedules by name and tube. */
export interface ListSchedules extends Request, FromClient {
  readonly kind: 'list-schedules'
  readonly after: string
  readonly afterTube?: string | null
  /** The tube that the schedules must belong to, or '' for any. */
  readonly tube: string
}

export type ScheduleRequest = SetSchedule | DeleteSchedule | ControlSchedule | ListSchedules

export interface Tick {
  readonly atMs: number
  readonly utcOffsetMs: number
}

/** See protocol/schedules.ts for the fields. */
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
  readonly isRepeated?: boolean
  readonly otherTube?: string
  readonly run?: number
  readonly template?: RunTemplate
}
