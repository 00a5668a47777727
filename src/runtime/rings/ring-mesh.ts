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

/** It creates each part at its first use, so threads that never start cost nothing. */
export class RingMesh {
  readonly #options: RingMeshOptions
  readonly #words = new Map<number, SharedArrayBuffer>()
  readonly #spills = new Map<number, SharedArrayBuffer>()
  /** The ring from thread `a` to thread `b` has the key `a * threads + b`. */
  readonly #rings = new Map<number, SharedArrayBuffer>()

  constructor (options: RingMeshOptions) {
    this.#options = options
  }

  /**
   * Gives a thread new shared flags and counters, and new rings to and from all other threads. The old ones are never
   * read again, so leftover frames and late writes of a dying thread are harmless.
   */
  renew (thread: ThreadIndex): void {
    const { threads } = this.#options
    this.#words.delete(thread)
    this.#spills.delete(thread)
    for (let other = 0; other < threads; other++) {
      this.#rings.delete(thread * threads + other)
      this.#rings.delete(other * threads + thread)
    }
  }

  wordsOf (thread: ThreadIndex): SharedArrayBuffer {
    return obtain(this.#words, thread, createThreadWords)
  }

  /** Returns the shared memory that thread `own` needs to communicate with `other`. */
  endsOf (own: ThreadIndex, other: ThreadIndex): LinkEnds {
    const { threads, ringBytes, ringFirstSequence, spillBytes = 0 } = this.#options
    const ringOf = (from: number, to: number): SharedArrayBuffer =>
      obtain(this.#rings, from * threads + to, () => createRing(ringBytes, ringFirstSequence))
    const spillOf = (thread: number): SharedArrayBuffer | undefined =>
      spillBytes === 0 ? undefined : obtain(this.#spills, thread, () => new SharedArrayBuffer(spillBytes))
    return {
      thread: other,
      outgoing: ringOf(own, other),
      incoming: ringOf(other, own),
      peer: this.wordsOf(other),
      outgoingSpill: spillOf(own),
      incomingSpill: spillOf(other)
    }
  }

  /** Returns the ends towards the other threads among the first `threads`. */
  allEndsOf (own: ThreadIndex, threads = this.#options.threads): LinkEnds[] {
    const all: LinkEnds[] = []
    for (let other = 0; other < threads; other++) if (other !== own) all.push(this.endsOf(own, other as ThreadIndex))
    return all
  }
}

function obtain (parts: Map<number, SharedArrayBuffer>, key: number, create: () => SharedArrayBuffer) {
  if (!parts.has(key)) parts.set(key, create())
  return parts.get(key)!
}
