/**
 * Allocates the memory that threads share. Each thread gets its flags, an overflow area, and one outgoing ring buffer
 * for every other thread.
 */
import type { ThreadIndex } from '../../base/ids.ts'
import type { LinkEnds } from './link.ts'
import { createRing } from './ring.ts'
import { createThreadWords } from './thread-words.ts'

export interface RingMeshOptions {
  readonly threads: number
  readonly ringBytes: number
  /** The size of each thread's spill area, which takes the payloads that do not fit its rings. None by default. */
  readonly spillBytes?: number
  readonly ringFirstSequence: number
}

/** The memory that each thread gets for large or backlogged messages, in its outgoing rings or in an overflow area. */
const backlogBytesMax = 16 << 20
/** The total size of a thread's outgoing ring buffers if it also has an overflow area for what does not fit them. */
const smallRingsBytes = 1 << 20
const smallRingBytesMin = 16 << 10

/**
 * Chooses buffer sizes so that a 2 MiB batch needs only one copy, and memory grows linearly with the threads. A small
 * container gets less, because the pages are first touched under overload, and are never returned.
 */
export function meshSizesFor (threads: number, memoryBytes = Infinity): { ringBytes: number, spillBytes: number } {
  const backlogBytes = memoryBytes / threads < 512 << 20 ? backlogBytesMax / 2 : backlogBytesMax
  if (threads <= 3) return { ringBytes: backlogBytes / 2, spillBytes: 0 }
  const ringBytes = 2 ** Math.floor(Math.log2(smallRingsBytes / threads))
  return { ringBytes: Math.max(smallRingBytesMin, ringBytes), spillBytes: backlogBytes }
}

export class RingMesh {
  readonly #options: RingMeshOptions
  readonly #words: SharedArrayBuffer[] = []
  readonly #spills: SharedArrayBuffer[] = []
  /** The ring from thread `a` to thread `b` is at index `a * threads + b`. */
  readonly #rings: SharedArrayBuffer[] = []

  constructor (options: RingMeshOptions) {
    this.#options = options
    for (let thread = 0; thread < options.threads; thread++) this.#create(thread, thread)
  }

  /**
   * Gives a thread new shared flags and counters, and new rings to and from all other threads. The old ones are never
   * read again, so leftover frames and late writes of a dying thread are harmless.
   */
  renew (thread: ThreadIndex): void {
    this.#create(thread, this.#options.threads)
  }

  /** Creates the memory of a thread, with rings to and from the first `peers` threads. */
  #create (thread: number, peers: number): void {
    const { spillBytes = 0 } = this.#options
    this.#words[thread] = createThreadWords()
    if (spillBytes > 0) this.#spills[thread] = new SharedArrayBuffer(spillBytes)
    for (let other = 0; other < peers; other++) {
      if (other === thread) continue
      this.#renewRing(thread, other)
      this.#renewRing(other, thread)
    }
  }

  wordsOf (thread: ThreadIndex): SharedArrayBuffer {
    return this.#words[thread]!
  }

  /** Returns the shared memory that thread `own` needs to communicate with `other`. */
  endsOf (own: ThreadIndex, other: ThreadIndex): LinkEnds {
    const { threads } = this.#options
    return {
      thread: other,
      outgoing: this.#rings[own * threads + other]!,
      incoming: this.#rings[other * threads + own]!,
      peer: this.#words[other]!,
      outgoingSpill: this.#spills[own],
      incomingSpill: this.#spills[other]
    }
  }

  allEndsOf (own: ThreadIndex): LinkEnds[] {
    const all: LinkEnds[] = []
    for (let other = 0; other < this.#options.threads; other++) {
      if (other !== own) all.push(this.endsOf(own, other as ThreadIndex))
    }
    return all
  }

  #renewRing (from: number, to: number): void {
    const { threads, ringBytes, ringFirstSequence } = this.#options
    this.#rings[from * threads + to] = createRing(ringBytes, ringFirstSequence)
  }
}
