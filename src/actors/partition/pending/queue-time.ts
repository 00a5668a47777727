/** The time of the current request or event about pending messages or jobs, in milliseconds. */
import type { DueMs, WallMs } from '../../../base/timing/dates.ts'
import { type Doubt, type Due, dueAfter } from '../../../pending/deadlines.ts'
import type { OptionalColumns } from '../../../pending/optional-columns.ts'

export class QueueTime {
  /** The monotonic time. */
  now = 0
  /** The date for timestamps. */
  wallMs: WallMs = 0
  doubt: Doubt | undefined
  /** The date that jobs must not pass, while due times that are too early await their correction. */
  heldAtMs = Infinity

  /** The date for deliveries. It ignores a forward jump of the clock until that has lasted. */
  get dueMs (): DueMs {
    return this.doubt?.dateMs ?? this.wallMs as number
  }

  /** The date up to which jobs are due. */
  get dateMs (): DueMs {
    return Math.min(this.dueMs, this.heldAtMs)
  }

  /** Returns when a delay that begins now ends, with the row's other optional columns. */
  after (delayMs: number, optional?: OptionalColumns): Due {
    return dueAfter(delayMs, this.wallMs, this.doubt, optional)
  }
}
