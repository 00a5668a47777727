/** The public types that describe a schedule of messages. */
import type { Timing } from '../../protocol/domain/schedules/timing.ts'

/** A moment at which a schedule runs. */
export interface ScheduleTick {
  readonly at: Date
  /** The same moment on the clocks of the schedule's time zone, such as `2027-03-28 09:00:00+02:00`. */
  readonly localTime: string
}

/** A schedule of messages. */
export interface Schedule {
  readonly name: string
  readonly topic: string
  readonly partition: number
  /** The timing with all defaults filled in. `cron` is empty for an interval, and `everyMs` is 0 otherwise. */
  readonly timing: Timing
  /** The next three runs. The first one is in the past while the schedule is suspended or has to wait. */
  readonly nextRuns: readonly ScheduleTick[]
  /** The last run, with the offset of its message; null if none has run yet. */
  readonly lastRun: (ScheduleTick & { readonly offset: number }) | null
  /** How many runs were skipped. A cron schedule counts at most 1,000 for each outage. */
  readonly droppedTicks: number
  /** The size of the message. */
  readonly bytes: number
  /** True while the schedule is paused. `nextRuns` then has the runs that would follow if it were resumed now. */
  readonly isPaused?: boolean | undefined
  /** Who last set the schedule, if the brokers' security was on. Each run uses this principal's rights and quota. */
  readonly owner?: string | undefined
  /** Why the schedule is suspended, such as `its owner User:shop was deleted`. It is absent otherwise. */
  readonly suspension?: string | undefined
}

/** A schedule together with the message that it sends. The message's key, value and header values are raw bytes. */
export interface ScheduleWithMessage extends Schedule {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: ReadonlyArray<{ readonly key: string, readonly value: Buffer | null }>
}

/** Identifies a schedule of messages. */
export interface ScheduleName {
  readonly topic: string
  readonly name: string
  /** The schedule's partition; by default all partitions are searched. */
  readonly partition?: number | undefined
}
