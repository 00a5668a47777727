/**
 * Counts how often handlers have released each job themselves. The storage leaves those attempts out of its count,
 * because they are not failures. But a handler may use `job.attempts` to decide how long to wait and when to give up,
 * so they are added back to the number that it sees.
 */
import { BoundedMap } from '../../base/collections/bounded.ts'

const jobsMax = 100_000

export class ReleaseCounts {
  /**
   * The counts by job id, least recently released first. Jobs that other processes finish stay until they are evicted.
   */
  readonly #counts = new BoundedMap<number, number>(jobsMax)

  of (id: number): number {
    return this.#counts.get(id) ?? 0
  }

  add (id: number): void {
    const count = this.of(id) + 1
    this.forget(id)
    this.#counts.set(id, count)
  }

  forget (id: number): void {
    this.#counts.delete(id)
  }
}
