/**
 * Adapts the batch size to the handler's speed. When a handler took so long that its work was lost, the size drops to
 * one message, and then doubles while that is safe. Otherwise the same batch would be redelivered and time out for
 * ever.
 */
import { systemClock } from '../../base/clock.ts'

/** The size also doubles after this many slow successes, because a handler may be slow whatever the batch size. */
const slowSuccessesMax = 16

export class BatchSize {
  readonly #messagesMax: number
  readonly #limitMs: number
  #size: number
  #startedMs = 0
  #successes = 0

  /** @param limitMs  the time after which a handler may lose its work */
  constructor (messagesMax: number, limitMs: number) {
    this.#messagesMax = this.#size = messagesMax
    this.#limitMs = limitMs
  }

  get messagesMax (): number {
    return this.#size
  }

  begin (): void {
    this.#startedMs = systemClock.monotonicMs()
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

  /** Whether twice as many messages would have come close to the time limit. */
  #wasSlow (): boolean {
    return systemClock.monotonicMs() - this.#startedMs > this.#limitMs / 3
  }
}
