/** A lock with several holders. It uses no timers, so that simulations stay deterministic. */

/** Admits a limited number of holders, in the order of their arrival. */
export class Semaphore {
  #free: number
  readonly #waiting: Array<() => void> = []

  constructor (count: number) {
    this.#free = count
  }

  async acquire (): Promise<void> {
    if (--this.#free < 0) await new Promise<void>(resolve => this.#waiting.push(resolve))
  }

  release (): void {
    this.#free++
    this.#waiting.shift()?.()
  }
}
