/**
 * The shared memory through which a broker's threads keep to one budget. The main thread writes the facts about the
 * process, and each other thread writes its own cells.
 */
import { realTimers } from '../base/host/real-timers.ts'

/** A full broker refuses new state. It is critical once half of its reserve is gone too. */
export const fullnessLevels = ['room', 'full', 'critical'] as const
export type Fullness = typeof fullnessLevels[number]

const facts = {
  limit: 0,
  budget: 1,
  used: 2,
  fullness: 3,
  /** The use above which threads collect their garbage early. */
  early: 4,
  /** These count the requests to shrink caches, and to collect garbage. */
  pressures: 5,
  collections: 6,
  tickets: 7,
  bell: 8,
  /** The part of the use that is outside the process: the console's, the kernel's, and what is in swap. */
  outside: 9,
  /** With less than this left, threads collect at once and take hardly any input. */
  brink: 10,
  /** Whether the broker was at the brink a moment ago. */
  recovering: 11,
  /** The memory from which the broker's capacity for replicas follows. */
  planned: 12,
  /** How many threads have started, and so share the budget. */
  threads: 13
} as const
/** `live` is the size of a thread's heap and buffers, and `collections` the latest request that it has fulfilled. */
const cells = {
  allocated: 0,
  expected: 1,
  ticket: 2,
  live: 3,
  heapPercent: 4,
  collections: 5,
  writing: 6,
  heap: 7,
  /** What `live` has grown by since the thread's last collection. */
  grown: 8
} as const
/** One thread's words fill a cache line. */
const threadWords = 16
/** Sizes are stored in KiB, so that they fit into the words on which atomic operations need no allocation. */
const toKib = (bytes: number): number => Math.min(Math.ceil(bytes / 1024), 2 ** 31 - 1)

export class MemoryBoard {
  readonly buffer: SharedArrayBuffer
  readonly threads: number
  readonly #words: Int32Array

  static create (threads: number, limitBytes = Infinity, budgetBytes = limitBytes): MemoryBoard {
    const board = new MemoryBoard(new SharedArrayBuffer(4 * threadWords * (1 + threads)))
    board.publishBytes('limit', limitBytes)
    board.publishBytes('budget', budgetBytes)
    board.publishBytes('early', Infinity)
    board.publish('threads', threads)
    return board
  }

  constructor (buffer: SharedArrayBuffer) {
    this.buffer = buffer
    this.#words = new Int32Array(buffer)
    this.threads = this.#words.length / threadWords - 1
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
    return Atomics.load(this.#words, (1 + thread) * threadWords + cells[name])
  }

  set (thread: number, name: keyof typeof cells, value: number): void {
    Atomics.store(this.#words, (1 + thread) * threadWords + cells[name], value)
  }

  setBytes (thread: number, name: keyof typeof cells, bytes: number): void {
    this.set(thread, name, toKib(bytes))
  }

  /** Returns the cells of the threads that have started. */
  column (name: keyof typeof cells): number[] {
    return Array.from({ length: this.fact('threads') }, (_, thread) => this.cell(thread, name))
  }

  /** Whether every thread has ended the latest collection that was asked for. */
  get haveAllCollected (): boolean {
    return this.column('collections').every(done => done === this.fact('collections'))
  }

  totalBytes (name: keyof typeof cells): number {
    let total = 0
    for (let thread = 0; thread < this.threads; thread++) total += this.cell(thread, name)
    return 1024 * total
  }

  get leftBytes (): number {
    return Math.max(0, this.bytes('limit') - this.bytes('used'))
  }

  /** What the budget leaves. It is negative above the budget. */
  get spareBytes (): number {
    return this.bytes('budget') - this.bytes('used') - this.totalBytes('expected')
  }

  /** Wakes the listening threads, which therefore need no fast timers of their own. */
  ring (): void {
    Atomics.notify(this.#words, facts.bell)
  }

  /** Calls back after a {@link ring}, until the returned function is called. */
  listen (onRing: () => void): () => void {
    let isListening = true
    let pending: NodeJS.Immediate | undefined
    const wait = (): void => {
      Promise.resolve(Atomics.waitAsync(this.#words, facts.bell, 0).value).then(() => {
        if (!isListening) return
        wait()
        // The next ring may come before a slow callback ends, and the thread's sockets must have their turn in between.
        pending ??= realTimers.setImmediate(() => {
          pending = undefined
          onRing()
        })
      })
    }
    wait()
    return () => (isListening = false)
  }

  /** Forgets the allocations and the turn of a thread that has exited. */
  clear (thread: number): void {
    this.#words.fill(0, (1 + thread) * threadWords, (2 + thread) * threadWords)
  }
}
