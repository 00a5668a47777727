/** Limits how much work runs at once. Unlike a `Semaphore`, it forgets a waiter that has given up. */
import { assert } from '../../base/assert.ts'

export class Slots {
  #free: number
  /** Each waiter with the part of a slot that it needs. */
  readonly #waiting = new Map<() => void, number>()

  constructor (count: number) {
    this.#free = count
  }

  /**
   * Admits callers in the order of their arrival.
   * @param share  the part of a slot that the work takes, in quarters, so that sums are exact
   * @throws the signal's reason if it aborts the wait
   */
  async acquire (signal: AbortSignal, share = 1): Promise<void> {
    if (this.#free >= share && this.#waiting.size === 0) {
      this.#free -= share
      return
    }
    await new Promise<void>((resolve, reject) => {
      this.#waiting.set(resolve, share)
      signal.addEventListener('abort', () => {
        if (this.#waiting.delete(resolve)) reject(signal.reason)
        this.#admit()
      })
    })
  }

  release (share = 1): void {
    this.#free += share
    this.#admit()
  }

  checkInvariants (): void {
    const [share] = this.#waiting.values()
    assert(share === undefined || share > this.#free, 'no work waits while a slot is free')
  }

  #admit (): void {
    for (const [resume, share] of this.#waiting) {
      if (share > this.#free) return
      this.#free -= share
      this.#waiting.delete(resume)
      resume()
    }
  }
}
