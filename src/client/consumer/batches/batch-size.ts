/**
 * Adapts the batch size to the handler's speed. If a handler is so slow that its result can no longer be committed, the
 * size drops to one message. It then doubles after each full batch that is processed fast enough. With a fixed size,
 * the same batch would be redelivered and time out for ever.
 */
import { systemClock } from '../../../base/clock.ts'

/** Double the batch size anyway after this many slow successes, because the slowness may not be due to the size. */
const slowSuccessesMax = 16

export class BatchSize {
  /** A third of the time limit. If a batch takes longer, one twice as large would come close to the limit. */
  readonly slowMs: number
  readonly #messagesMax: number
  #size: number
  #startedMs = 0
  #successes = 0

  /**
   * @param limitMs  how long a handler can run before a session, rebalance or transaction timeout may expire, after
   *   which its result cannot be committed
   */
  constructor (messagesMax: number, limitMs: number) {
    this.#messagesMax = this.#size = messagesMax
    this.slowMs = limitMs / 3
  }

  get messagesMax (): number {
    return this.#size
  }

  /** Notes that a batch begins, and returns the monotonic time. */
  begin (): number {
    return (this.#startedMs = systemClock.monotonicMs())
  }

  succeeded (count: number): void {
    if (count < this.#size || (this.#wasSlow() && ++this.#successes < slowSuccessesMax)) return
    this.#size = Math.min(2 * this.#size, this.#messagesMax)
    this.#successes = 0
  }

  lost (): void {
    if (!this.#wasSlow()) return
    this.#size = 1
    this.#successes = 0
  }

  #wasSlow (): boolean {
    return systemClock.monotonicMs() - this.#startedMs > this.slowMs
  }
}
