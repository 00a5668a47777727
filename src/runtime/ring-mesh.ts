/** The shared memory between the threads: flags and counters for each thread, and a ring for each ordered pair. */
import type { ThreadIndex } from '../base/domain/ids.ts'
import type { LinkEnds } from './link.ts'
import { createRing } from './ring.ts'
import { createThreadWords } from './thread-words.ts'

export interface RingMeshOptions {
  readonly threads: number
  readonly ringBytes: number
  readonly ringFirstSequence: number
}

/**
 * Returns a ring size at which large batches cross in one copy, as far as the outgoing rings of a thread stay within
 * 16 MiB.
 */
export function ringBytesFor (threads: number): number {
  return (threads <= 3 ? 8 : threads <= 5 ? 4 : threads <= 9 ? 2 : 1) << 20
}

export class RingMesh {
  readonly #options: RingMeshOptions
  readonly #words: SharedArrayBuffer[] = []
  /** The ring from thread `a` to thread `b` is at index `a * threads + b`. */
  readonly #rings: SharedArrayBuffer[] = []

  constructor (options: RingMeshOptions) {
    this.#options = options
    for (let thread = 0; thread < options.threads; thread++) this.renew(thread as ThreadIndex)
  }

  /**
   * Gives a thread new shared flags and counters, and new rings to and from all other threads. The old ones are never
   * read again, so leftover frames and late writes of a dying thread are harmless.
   */
  renew (thread: ThreadIndex): void {
    const { threads } = this.#options
    this.#words[thread] = createThreadWords()
    for (let other = 0; other < threads; other++) {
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
      peer: this.#words[other]!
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
