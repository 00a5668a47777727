/**
 * Goes back to portions of one message when a handler took so long that its work was lost, and doubles them while
 * that is safe. Otherwise the same portion would come again and run out of time again, for ever.
 */
import { systemClock } from '../../base/clock.ts'

/** A handler whose time does not depend on the size of its portion is never fast, and must get its size back too. */
const slowSuccessesMax = 16

export class BatchSize {
  readonly #messagesMax: number
  readonly #limitMs: number
  #size: number
  #startedMs = 0
  #successes = 0

  /** @param limitMs  a handler that takes longer may lose its work */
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

  /** Twice as many messages would come close to the limit. */
  #wasSlow (): boolean {
    return systemClock.monotonicMs() - this.#startedMs > this.#limitMs / 3
  }
}
