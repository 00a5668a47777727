/**
 * Counts the guests of all threads: the connections that one thread accepted and another serves. A guest keeps its
 * place in the accepting thread's share of `max_connections`. Otherwise a thread with busy partitions would reject new
 * clients long before the broker is full.
 *
 * The table has a row for each serving thread, which only that thread writes, and a column for each accepting thread.
 */

export function createGuestTable (threads: number): SharedArrayBuffer {
  return new SharedArrayBuffer(threads * threads * 4)
}

export class Guests {
  readonly #table: Int32Array
  readonly #row: Int32Array
  readonly #thread: number
  /** The number of guests on this thread. */
  count = 0

  /** Clears the thread's row, because the connections of its last incarnation are closed. */
  constructor (shared: SharedArrayBuffer, thread: number, threads: number) {
    this.#table = new Int32Array(shared)
    this.#row = this.#table.subarray(thread * threads, (thread + 1) * threads).fill(0)
    this.#thread = thread
  }

  /** The number of connections that this thread accepted and others serve. */
  get away (): number {
    let away = 0
    for (let at = this.#thread; at < this.#table.length; at += this.#row.length) away += this.#table[at]!
    return away
  }

  /** Counts a connection that arrives at or leaves this thread. @param home  the thread that accepted it */
  change (home: number, change: 1 | -1): void {
    if (home === this.#thread) return
    this.#row[home]! += change
    this.count += change
  }
}
