/**
 * Holds the replies to batches whose messages were due on arrival, until those are delivered. Otherwise the producer's
 * next message could overtake them. docs/internals/pending.md says which batches do not wait. Likewise, a reply waits
 * until the batch's cancels and releases have acted in other partitions; see forwards.ts.
 *
 * If the delivery takes too long, or the partition moves to another thread, an idempotent producer gets
 * REQUEST_TIMED_OUT. Others are told of success, because their retry would be stored twice, unless a condition is open.
 */
import { assert } from '../../../base/assert.ts'
import type { Message } from '../../../base/effect.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { Outbox } from '../../../runtime/actor.ts'

/** The longest wait for a delivery. Tests lower it. */
export const dueAppendLimits = { waitMs: 5000 }

/** Gets NONE after the delivery, and REQUEST_TIMED_OUT if this replica still leads but waits no longer. */
export type DeliveryAwaited = (errorCode: number, out: Outbox) => void

export interface DueAppendsLate extends Message {
  readonly kind: 'pending-appends-late'
}

interface DueAppend {
  /** The ids of the batch's messages that may still be undelivered. */
  next: number
  readonly last: number
  readonly deadline: number
  readonly done: DeliveryAwaited
}

export class DueAppends {
  /** Oldest first. Each is a request in flight, which the network actor's flow control bounds. */
  readonly #waiting: DueAppend[] = []
  #hasTimer = false

  get count (): number {
    return this.#waiting.length
  }

  add (first: number, last: number, done: DeliveryAwaited, out: Outbox, now: number): void {
    this.#waiting.push({ next: first, last, deadline: now + dueAppendLimits.waitMs, done })
    if (!this.#hasTimer) this.expire(out, now)
  }

  /** Replies to the batches below `appliedEnd` that have no due message left. */
  advance (appliedEnd: number, isDue: (id: number) => boolean, out: Outbox): void {
    for (let oldest; (oldest = this.#waiting[0]) !== undefined && oldest.last < appliedEnd;) {
      for (; oldest.next <= oldest.last; oldest.next++) if (isDue(oldest.next)) return
      this.#waiting.shift()!.done(ErrorCode.NONE, out)
    }
  }

  /** Ends the waits whose time is over, and sets the timer for the next one. */
  expire (out: Outbox, now: number): void {
    const waiting = this.#waiting
    while (waiting.length > 0 && waiting[0]!.deadline <= now) waiting.shift()!.done(ErrorCode.REQUEST_TIMED_OUT, out)
    this.#hasTimer = waiting.length > 0
    if (this.#hasTimer) out.timer<DueAppendsLate>(waiting[0]!.deadline - now, { kind: 'pending-appends-late' })
  }

  endAll (errorCode: number, out: Outbox): void {
    for (const { done } of this.#waiting.splice(0)) done(errorCode, out)
  }

  checkInvariants (): void {
    assert(this.#hasTimer || this.count === 0, 'a timer ends every wait for a delivery')
  }
}
