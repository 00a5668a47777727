/** The requests for the schedules of a partition or of the job queue. Each gets {@link SchedulesFound}. */
import type { Timing } from '../../base/timing/timing.ts'
import type { Reply, Request } from '../../runtime/actor.ts'
import type { FromClient } from '../jobs/messages.ts'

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
}

/** Creates or replaces a schedule. The reply has the schedule, and is sent after the commit. */
export interface SetSchedule extends Request, FromClient {
  readonly kind: 'set-schedule'
  readonly name: string
  /** As the client has sent it. The leader checks it, because it has the time zones that count. */
  readonly timing: Timing
  readonly template: RunTemplate
}

/** The reply has the deleted schedule, or none if there was none. */
export interface DeleteSchedule extends Request, FromClient {
  readonly kind: 'delete-schedule'
  readonly name: string
  /** The tube that the schedule must belong to, or '' for any. */
  readonly tube: string
}

/** Lists a page of schedules by name. */
export interface ListSchedules extends Request, FromClient {
  readonly kind: 'list-schedules'
  readonly after: string
  /** The tube that the schedules must belong to, or '' for any. */
  readonly tube: string
}

export type ScheduleRequest = SetSchedule | DeleteSchedule | ListSchedules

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
}

export interface SchedulesFound extends Reply {
  readonly kind: 'schedules-found'
  readonly errorCode: number
  readonly errorMessage: string | null
  readonly schedules: readonly SeenSchedule[]
  readonly hasMore: boolean
}
