/** Limits how much work runs at once. Unlike a `Semaphore`, it forgets a waiter that has given up. */
import { assert } from '../base/assert.ts'

export class Slots {
  #free: number
  readonly #waiting = new Set<() => void>()

  constructor (count: number) {
    this.#free = count
  }

  /** Admits callers in the order of their arrival. @throws the signal's reason if it aborts the wait */
  async acquire (signal: AbortSignal): Promise<void> {
    if (this.#free > 0) {
      this.#free--
      return
    }
    await new Promise<void>((resolve, reject) => {
      this.#waiting.add(resolve)
      signal.addEventListener('abort', () => this.#waiting.delete(resolve) && reject(signal.reason))
    })
  }

  release (): void {
    const [next] = this.#waiting
    if (next === undefined) this.#free++
    else {
      this.#waiting.delete(next)
      next()
    }
  }

  checkInvariants (): void {
    assert(this.#free === 0 || this.#waiting.size === 0, 'no work waits while a slot is free')
  }
}
