/** Limits the bytes that a thread has read from all its beanstalkd or HTTP clients, and cannot handle yet. */
import type { MemoryBudget } from '../runtime/memory-budget.ts'

/** The limit while the broker is overloaded. Up to three threads divide it, which still fits two uploads each. */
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
    if (heldBytes + bytes > ownBytes && total > Math.min(this.#bytesMax, this.#affordableBytes)) return false
    this.#bytes = total
    return true
  }

  remove (bytes: number): void {
    this.#bytes -= bytes
  }

  /** While memory is short, the limit shrinks with the distance to the brink, so that a burst that fits is served. */
  get #affordableBytes (): number {
    if (!this.#memory.isShort) return Infinity
    const { isOverloaded, leftBytes, brinkBytes, threads } = this.#memory
    const spareBytes = isOverloaded ? 0 : (leftBytes - brinkBytes) / 2
    return Math.max(shortBacklogBytes / Math.min(3, threads), spareBytes / threads)
  }
}
