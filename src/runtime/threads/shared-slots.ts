/** Creates a semaphore with `count` slots that all threads share, to limit concurrent work across the process. */

export function createSharedSlots (count: number): SharedArrayBuffer {
  return new SharedArrayBuffer(count * 4)
}

/** One thread's handle on the semaphore. A thread takes at most one slot, by writing its own index + 1 into it. */
export class SharedSlots {
  readonly #words: Int32Array
  readonly #holder: number

  /** Frees the slot that this thread held before it was restarted. */
  constructor (shared: SharedArrayBuffer, thread: number) {
    this.#words = new Int32Array(shared)
    this.#holder = thread + 1
    this.release()
  }

  get areAllTaken (): boolean {
    return this.#words.every((_, slot) => Atomics.load(this.#words, slot) !== 0)
  }

  /** Returns false if no slot is free. */
  take (): boolean {
    return this.#words.some((_, slot) => Atomics.compareExchange(this.#words, slot, 0, this.#holder) === 0)
  }

  release (): void {
    for (let slot = 0; slot < this.#words.length; slot++) Atomics.compareExchange(this.#words, slot, this.#holder, 0)
  }
}
