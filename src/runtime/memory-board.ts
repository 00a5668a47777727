/**
 * The shared memory through which a broker's threads keep to one budget. The main thread writes the facts about the
 * process, and each other thread writes its own cells.
 */

/** A full broker refuses new state. It is critical once half of its reserve is gone too. */
export const fullnessLevels = ['room', 'full', 'critical'] as const
export type Fullness = typeof fullnessLevels[number]

const facts = { limit: 0, budget: 1, used: 2, fullness: 3, pressures: 4, tickets: 5 } as const
const cells = { claimed: 0, expected: 1, ticket: 2 } as const
/** A row fills a cache line. */
const rowWords = 16
/** Sizes are stored in KiB, so that they fit into the words on which atomic operations need no allocation. */
const toKib = (bytes: number): number => Math.min(Math.ceil(bytes / 1024), 2 ** 31 - 1)

export class MemoryBoard {
  readonly buffer: SharedArrayBuffer
  readonly threads: number
  readonly #words: Int32Array

  static create (threads: number, limitBytes = Infinity, budgetBytes = limitBytes): MemoryBoard {
    const board = new MemoryBoard(new SharedArrayBuffer(4 * rowWords * (1 + threads)))
    board.publishBytes('limit', limitBytes)
    board.publishBytes('budget', budgetBytes)
    return board
  }

  constructor (buffer: SharedArrayBuffer) {
    this.buffer = buffer
    this.#words = new Int32Array(buffer)
    this.threads = this.#words.length / rowWords - 1
  }

  fact (name: keyof typeof facts): number {
    return Atomics.load(this.#words, facts[name])
  }

  bytes (name: keyof typeof facts): number {
    return 1024 * this.fact(name)
  }

  publish (name: keyof typeof facts, value: number): void {
    Atomics.store(this.#words, facts[name], value)
  }

  publishBytes (name: keyof typeof facts, bytes: number): void {
    this.publish(name, toKib(bytes))
  }

  /** Counts one up, and returns the new value. Any thread may do so. */
  count (name: keyof typeof facts): number {
    return Atomics.add(this.#words, facts[name], 1) + 1
  }

  cell (thread: number, name: keyof typeof cells): number {
    return Atomics.load(this.#words, (1 + thread) * rowWords + cells[name])
  }

  set (thread: number, name: keyof typeof cells, value: number): void {
    Atomics.store(this.#words, (1 + thread) * rowWords + cells[name], value)
  }

  setBytes (thread: number, name: keyof typeof cells, bytes: number): void {
    this.set(thread, name, toKib(bytes))
  }

  totalBytes (name: keyof typeof cells): number {
    let total = 0
    for (let thread = 0; thread < this.threads; thread++) total += this.cell(thread, name)
    return 1024 * total
  }

  /** Forgets the claims and the turn of a thread that has exited. */
  clear (thread: number): void {
    this.#words.fill(0, (1 + thread) * rowWords, (2 + thread) * rowWords)
  }
}
