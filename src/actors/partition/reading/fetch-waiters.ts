/** Holds the fetches that found nothing to read, until visible records are committed. */
import type { Fetch } from '../messages.ts'

const none: readonly Fetch[] = []

export class FetchWaiters {
  #waiters: Fetch[] = []
  readonly #max: number
  /** No waiting fetch can be served until the end of the consumer-visible records rises above this offset. */
  #takenTo = -1

  /** @param max  the maximum number of waiting fetches; further ones get an immediate reply */
  constructor (max: number) {
    this.#max = max
  }

  get count (): number {
    return this.#waiters.length
  }

  /** Adds a waiting fetch. Returns false if too many are waiting already. */
  add (fetch: Fetch): boolean {
    if (this.#waiters.length >= this.#max) return false
    this.#waiters.push(fetch)
    this.#takenTo = Math.min(this.#takenTo, fetch.beyond)
    return true
  }

  remove (replyTo: number, correlation: number): void {
    const i = this.#waiters.findIndex(waiter => waiter.replyTo === replyTo && waiter.correlation === correlation)
    if (i >= 0) this.#waiters.splice(i, 1)
  }

  /** Removes and returns the fetches that have something to read below `visibleEnd`. */
  take (visibleEnd: number): readonly Fetch[] {
    if (visibleEnd === this.#takenTo) return none
    this.#takenTo = visibleEnd
    const waiters = this.#waiters
    if (waiters.length === 0) return none
    this.#waiters = waiters.filter(waiter => waiter.beyond >= visibleEnd)
    if (this.#waiters.length === 0) return waiters
    return waiters.filter(waiter => waiter.beyond < visibleEnd)
  }

  takeAll (): readonly Fetch[] {
    const waiters = this.#waiters
    this.#waiters = []
    return waiters
  }
}
