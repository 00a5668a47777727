/** The time of the job queue's current request or event, in milliseconds. */
import { dueAfter } from '../../../pending/schedule.ts'
import type { UnconfirmedJump } from '../../../base/timing/dates.ts'

export class QueueTime {
  /** The monotonic time. */
  now = 0
  /** The date. It ignores a forward jump of the clock until that has lasted, so that no job is due early. */
  dateMs = 0
  /** The date for timestamps. */
  wallMs = 0
  #jump: UnconfirmedJump | undefined

  set (now: number, wallMs: number, jump: UnconfirmedJump | undefined): void {
    this.now = now
    this.dateMs = jump?.dateMs ?? wallMs
    this.wallMs = wallMs
    this.#jump = jump
  }

  /** Returns the date at which a delay that begins now ends. */
  after (delayMs: number): number {
    return dueAfter(delayMs, this.wallMs, this.#jump)
  }
}
