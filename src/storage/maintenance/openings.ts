/**
 * Lets a thread open a few partitions at a time, and admits another when one has finished. Opening a log takes dozens
 * of disk operations. If thousands opened at once, all would finish late, and the writes of running partitions would
 * queue behind them.
 */
export const openingsMax = 16

export class Openings {
  /** The number of actors bounds these queues. The first is served before the second. */
  readonly #urgent: Array<() => void> = []
  readonly #ordinary: Array<() => void> = []
  /** The openings that hold a place. */
  readonly #running = new Set<object>()
  #hasProgressed = false

  async run<Result> (isUrgent: boolean, open: () => Promise<Result>): Promise<Result> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const queue = isUrgent ? this.#urgent : this.#ordinary
    queue.push(resolve)
    this.#admit()
    await promise
    try {
      return await open()
    } finally {
      this.#hasProgressed = true
      this.#running.delete(resolve)
      this.#admit()
    }
  }

  /** Call it once a second. It frees a place if none has become free, so that long recoveries cannot hold all. */
  tick (): void {
    const [oldest] = this.#running
    if (!this.#hasProgressed && oldest !== undefined) this.#running.delete(oldest)
    this.#hasProgressed = false
    this.#admit()
  }

  #admit (): void {
    while (this.#running.size < openingsMax) {
      const next = this.#urgent.shift() ?? this.#ordinary.shift()
      if (next === undefined) return
      this.#running.add(next)
      next()
    }
  }
}
