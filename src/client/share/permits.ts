import { realTimers } from '../../base/host/real-timers.ts'

/**
 * Divides a consumer's free capacity among the leaders that it fetches from. A permit is the capacity for one handler.
 * Leaders are served in the order in which they ask, so they take turns even if there is only one permit.
 */
export class Permits {
  /** Negative while the consumer has more messages than it can start. */
  #free: number
  readonly #waiting: Array<(count: number) => void> = []
  #isScheduled = false

  constructor (count: number) {
    this.#free = count
  }

  /** Waits for at least one free permit, and returns how many it has taken. */
  async reserve (): Promise<number> {
    this.#schedule()
    return await new Promise(resolve => this.#waiting.push(resolve))
  }

  /** Takes permits, whether or not they are free. */
  take (count: number): void {
    this.#free -= count
  }

  release (count: number): void {
    this.#free += count
    this.#schedule()
  }

  /** Waits for the end of the event loop's turn, so that handlers that end together cause one fetch. */
  #schedule (): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    realTimers.setImmediate(() => {
      this.#isScheduled = false
      while (this.#free > 0 && this.#waiting.length > 0) {
        const count = Math.ceil(this.#free / this.#waiting.length)
        this.take(count)
        this.#waiting.shift()!(count)
      }
    })
  }
}
