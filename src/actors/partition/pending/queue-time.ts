/**
 * The time of the current request or event about pending messages or jobs, in milliseconds.
 *
 * During an estimate, a date or schedule that a client gives may go by the machine's clock. Its slot stores the real
 * due time, and has the column `otherBeganMs` without `beganMs`. The leader adds the *lead*, by which the estimate is
 * ahead of that clock, to the slot's timer.
 */
import type { DueMs, UnconfirmedJump, WallMs } from '../../../base/timing/dates.ts'
import { type Due, dueAfter } from '../../../storage/pending/deadlines.ts'
import type { OptionalColumns } from '../../../storage/pending/optional-columns.ts'
import type { PendingSlots } from '../../../storage/pending/slots.ts'

/** The lead is rounded up by the first, and may shrink by the second unnoticed, because each change resets timers. */
const [leadMarginMs, leadJitterMs] = [20, 1000]

/** Whether a client gave the slot's date or schedule while an estimate was ahead of the machine's clock. */
export const followsMachine = ({ optional }: PendingSlots, slot: number): boolean =>
  optional.number(slot, 'otherBeganMs') !== 0 && optional.number(slot, 'beganMs') === 0

export class QueueTime {
  /** The monotonic time. */
  now = 0
  /** The date for timestamps. */
  wallMs: WallMs = 0
  jump: UnconfirmedJump | undefined
  /** The date that jobs must not pass, while due times that are too early await their correction. */
  heldAtMs = Infinity
  /** How far {@link dueMs} is ahead of a machine's clock that may be right. It is 0 except during an estimate. */
  leadMs = 0

  setJump (jump: UnconfirmedJump | undefined): void {
    this.jump = jump
    const ms = jump?.leadMs ?? 0
    if (ms === 0) this.leadMs = 0
    else if (ms > this.leadMs || ms < this.leadMs - leadJitterMs) this.leadMs = ms + leadMarginMs
  }

  /** Returns how far {@link dueMs} must pass a slot's due time before the slot is due. */
  leadOf (slots: PendingSlots, slot: number): number {
    return this.leadMs > 0 && followsMachine(slots, slot) ? this.leadMs : 0
  }

  /** Returns a slot's due time by the clock that clients' dates go by, so that a client can give it back. */
  shownDueOf (slots: PendingSlots, slot: number): number {
    return slots.due(slot) + this.leadOf(slots, slot) - this.leadMs
  }

  /** The date for deliveries. It ignores a forward jump of the clock until that has lasted. */
  get dueMs (): DueMs {
    return this.jump?.dateMs ?? this.wallMs as number
  }

  /** The date up to which jobs are due. */
  get dateMs (): DueMs {
    return Math.min(this.dueMs, this.heldAtMs)
  }

  /** Returns when a delay that begins now ends, with the slot's other optional columns. */
  after (delayMs: number, optional?: OptionalColumns): Due {
    return dueAfter(delayMs, this.wallMs, this.jump, optional)
  }
}
