/** Creates a semaphore with `count` permits that all threads share, to limit concurrent work across the process. */

export function createSharedPermits (count: number): SharedArrayBuffer {
  return new SharedArrayBuffer(count * 4)
}

/** One thread's handle on the semaphore. A thread takes at most one permit, by writing its own index + 1 into it. */
export class SharedPermits {
  readonly #words: Int32Array
  readonly #holder: number

  /** Frees the permit that this thread held before it was restarted. */
  constructor (shared: SharedArrayBuffer, thread: number) {
    this.#words = new Int32Array(shared)
    this.#holder = thread + 1
    this.release()
  }

  get areAllTaken (): boolean {
    return this.#words.every((_, permit) => Atomics.load(this.#words, permit) !== 0)
  }

  /** Returns false if no permit is free. */
  take (): boolean {
    return this.#words.some((_, permit) => Atomics.compareExchange(this.#words, permit, 0, this.#holder) === 0)
  }

  release (): void {
    for (let permit = 0; permit < this.#words.length; permit++) {
      Atomics.compareExchange(this.#words, permit, this.#holder, 0)
    }
  }
}
