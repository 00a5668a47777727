/**
 * Bounds the reads that a thread's share states have open, because each holds a whole batch. Topics take turns, so that
 * a slow replay of many partitions does not hold up the groups of other topics.
 */
export class ShareReads {
  #free: number
  /** The reads that wait, by topic. The first topic has the next turn. A state has at most one read here. */
  readonly #waiting = new Map<string, Array<() => void>>()

  constructor (openMax: number) {
    this.#free = openMax
  }

  /** Calls `start` when the read may begin, at once if possible. The read must then call {@link end}. */
  begin (topic: string, start: () => void): void {
    if (this.#free > 0) {
      this.#free--
      start()
    } else if (this.#waiting.has(topic)) this.#waiting.get(topic)!.push(start)
    else this.#waiting.set(topic, [start])
  }

  end (): void {
    const [next] = this.#waiting
    if (next === undefined) {
      this.#free++
      return
    }
    const [topic, starts] = next
    // A read from the page cache ends synchronously, so a long queue would otherwise overflow the stack.
    Promise.resolve().then(starts.shift())
    this.#waiting.delete(topic)
    if (starts.length > 0) this.#waiting.set(topic, starts)
  }
}
