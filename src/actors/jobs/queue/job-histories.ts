/** Per-job statistics since this replica became the leader. The least recently changed ones are evicted. */
export interface JobHistory {
  delayMs: number
  /** The number of reservations that `attempts` no longer counts, because a kick reset it or the job was postponed. */
  earlierAttempts: number
  timeouts: number
  releases: number
  buries: number
  kicks: number
  /** The last error, if the job's row could not store it. */
  lastError?: string | undefined
}

export const noHistory: Readonly<JobHistory> = {
  delayMs: 0,
  earlierAttempts: 0,
  timeouts: 0,
  releases: 0,
  buries: 0,
  kicks: 0
}

export class JobHistories {
  readonly #countMax: number
  /** Two generations of histories by job id approximate an LRU cache: when `#newer` is full, it replaces `#older`. */
  #newer = new Map<number, JobHistory>()
  #older = new Map<number, JobHistory>()

  /** @param countMax  the capacity of each of the two generations */
  constructor (countMax: number) {
    this.#countMax = countMax
  }

  find (id: number): Readonly<JobHistory> | undefined {
    return this.#newer.get(id) ?? this.#older.get(id)
  }

  /** Returns the history of a job, for the caller to change. */
  of (id: number): JobHistory {
    const known = this.#newer.get(id)
    if (known !== undefined) return known
    const history = this.#older.get(id) ?? { ...noHistory }
    this.#older.delete(id)
    if (this.#newer.size >= this.#countMax) [this.#older, this.#newer] = [this.#newer, new Map()]
    this.#newer.set(id, history)
    return history
  }

  delete (id: number): void {
    if (!this.#newer.delete(id)) this.#older.delete(id)
  }

  clear (): void {
    this.#newer.clear()
    this.#older.clear()
  }
}
