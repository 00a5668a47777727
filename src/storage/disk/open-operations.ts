/**
 * Tracks the age of the operations that one thread has given to the disk, without reading a clock or allocating for
 * each. Ages count checks instead of time, so a process that was suspended does not blame its disk.
 */

/** The unfinished operations that began between the same two checks. An operation decrements `count` when it ends. */
export interface Cohort {
  count: number
  checks: number
}

export class OpenOperations {
  /** Called before and after an operation that blocks the thread. Only another thread can see such a one stall. */
  onBlocking = (_isBlocked: boolean): void => {}
  #newest: Cohort = { count: 0, checks: 0 }
  /** Oldest first. There are no more cohorts than operations in flight. */
  #older: Cohort[] = []

  begin (): Cohort {
    this.#newest.count++
    return this.#newest
  }

  /** Returns how many whole intervals between checks the oldest unfinished operation has lasted. */
  check (): number {
    for (const cohort of this.#older) cohort.checks++
    this.#older = [...this.#older, this.#newest].filter(({ count }) => count > 0)
    this.#newest = { count: 0, checks: 0 }
    return this.#older[0]?.checks ?? 0
  }
}
