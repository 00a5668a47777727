/** Counts the open connections of each user and address over all threads, for the quota `ringmq.connections`. */

export type Counts = ReadonlyArray<readonly [key: string, count: number]>

/** The counts of a thread that has stopped reporting are dropped after this time, because the thread has restarted. */
const staleMs = 15_000

export class ConnectionCounts {
  readonly #own = new Map<string, number>()
  readonly #others = new Map<number, { readonly counts: Map<string, number>, reportedAtMs: number }>()

  /** The counts of this thread. */
  get own (): Counts {
    return [...this.#own]
  }

  /** Counts a connection of this thread in or out, and returns this thread's new count. */
  change (key: string, change: 1 | -1): number {
    const count = (this.#own.get(key) ?? 0) + change
    put(this.#own, key, count)
    return count
  }

  total (key: string): number {
    let total = this.#own.get(key) ?? 0
    for (const { counts } of this.#others.values()) total += counts.get(key) ?? 0
    return total
  }

  /** @param isComplete  whether the counts replace all earlier ones of that thread */
  learn (thread: number, counts: Counts, isComplete: boolean, nowMs: number): void {
    const known = (isComplete ? undefined : this.#others.get(thread)) ?? { counts: new Map(), reportedAtMs: nowMs }
    for (const [key, count] of counts) put(known.counts, key, count)
    this.#others.set(thread, known)
  }

  sweep (nowMs: number): void {
    for (const [thread, { reportedAtMs }] of this.#others) {
      if (nowMs - reportedAtMs > staleMs) this.#others.delete(thread)
    }
  }
}

function put (counts: Map<string, number>, key: string, count: number): void {
  if (count === 0) counts.delete(key)
  else counts.set(key, count)
}
