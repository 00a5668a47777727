/** Limits the bytes that a thread has read from all its beanstalkd or HTTP clients, and cannot handle yet. */
import type { MemoryBudget } from '../runtime/memory-budget.ts'

/** The limit while the broker is short of memory. Up to three threads divide it, which still fits two uploads each. */
export const shortBacklogBytes = 4 * 2 ** 20
/** A connection may always keep this much, so that a flood does not end those with a few small requests. */
const ownBytes = 4096

export class Backlog {
  readonly #bytesMax: number
  readonly #memory: MemoryBudget
  #bytes = 0

  constructor (bytesMax: number, memory: MemoryBudget) {
    this.#bytesMax = Math.min(bytesMax, memory.threadShareBytes / 4)
    this.#memory = memory
  }

  /**
   * @param heldBytes  what the same connection has added before, and not removed
   * @returns false if the bytes would exceed the limit
   */
  add (bytes: number, heldBytes: number): boolean {
    const total = this.#bytes + bytes
    const shortBytes = shortBacklogBytes / Math.min(3, this.#memory.threads)
    const isOver = total > this.#bytesMax || (total > shortBytes && this.#memory.isShort)
    if (isOver && heldBytes + bytes > ownBytes) return false
    this.#bytes = total
    return true
  }

  remove (bytes: number): void {
    this.#bytes -= bytes
  }
}
