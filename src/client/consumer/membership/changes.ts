/** Announces changes of a state. A loop that takes {@link Changes.next} before it reads the state misses none. */
export class Changes {
  #next = new AbortController()

  /** Aborted at the next change. */
  get next (): AbortSignal {
    return this.#next.signal
  }

  announce (): void {
    const current = this.#next
    this.#next = new AbortController()
    current.abort()
  }
}
