/** Per-job statistics since this replica became the leader. The least recently changed ones are evicted. */
export interface JobHistory {
  delayMs: number
  /** How often workers took the job beyond its count of attempts, which postponing and manual retries lower. */
  earlierAttempts: number
  timeouts: number
  releases: number
  buries: number
  kicks: number
  /** The job's last error, kept here if the memory limit prevents storing it with the job. */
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
  /** These two maps form a rough LRU cache, keyed by job id. When `#newer` is full, it replaces `#older`. */
  #newer = new Map<number, JobHistory>()
  #older = new Map<number, JobHistory>()

  /** @param countMax  the most jobs in each of the two maps, `#newer` and `#older` */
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
