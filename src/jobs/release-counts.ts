/**
 * Counts how often handlers have released each job by themselves. The storage gives those attempts back, because they
 * are no failures. But a handler may decide by `job.attempts` how long to wait and when to give up, so its task adds
 * them again.
 */
const jobsMax = 100_000

export class ReleaseCounts {
  /** By the job's id, the least recently released first. Jobs that other processes finish stay until it is full. */
  readonly #counts = new Map<number, number>()

  of (id: number): number {
    return this.#counts.get(id) ?? 0
  }

  add (id: number): void {
    const count = this.of(id) + 1
    this.forget(id)
    this.#counts.set(id, count)
    if (this.#counts.size > jobsMax) this.forget(this.#counts.keys().next().value!)
  }

  forget (id: number): void {
    this.#counts.delete(id)
  }
}
