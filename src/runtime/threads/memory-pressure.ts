/**
 * Collects a thread's garbage while the process is short of memory. V8 judges each thread's heap alone, so the garbage
 * of several threads could add up to more than a container has.
 */
import { getHeapStatistics } from 'node:v8'
import { resourceLimits } from 'node:worker_threads'
import type { MemoryBoard } from '../memory-board.ts'
import { beginCollection, collectGarbage, shrinkHeap } from './start-garbage.ts'

/** Up to 4 MiB of this are young objects, whose collection would return nothing. */
const garbageBytesMax = { early: 16 * 2 ** 20, atBrink: 6 * 2 ** 20 }
/** Collecting more live objects in one go could stop the thread for long enough to cause an election. */
const liveHeapBytesMax = 64 * 2 ** 20

export class MemoryPressure {
  /** The thread's heap and buffers at the last check. */
  bytes = 0
  readonly #board: MemoryBoard
  readonly #thread: number | undefined
  readonly #trim: (() => void) | undefined
  /** Learns of the end of a collection from the death of an object that was dropped at its beginning. */
  readonly #ends = new FinalizationRegistry<number>(asked => this.#collected(asked))
  /** The least that the thread has used since its last collection, in all and in its heap. */
  #liveBytes = 0
  #liveHeapBytes = 0
  /** The number of the latest collection that the main thread has asked for and this thread has ended. */
  #ended: number
  #hasCollected = false

  /**
   * @param thread  undefined for a helper thread, for which the main thread does not wait
   * @param trim  returns freed memory to the system
   */
  constructor (board: MemoryBoard, thread: number | undefined, trim: (() => void) | undefined) {
    this.#board = board
    this.#thread = thread
    this.#trim = trim
    // A thread that starts late has none of the garbage that earlier collections were meant for.
    this.#ended = board.fact('collections')
  }

  /** Takes this thread's own measurement of the process, in the middle of a turn. */
  measure (ownBytes: () => number): void {
    const board = this.#board
    board.publishBytes('used', ownBytes() + board.bytes('outside'))
    if (board.leftBytes < 2 * board.bytes('brink')) this.check(true)
  }

  check (isMidTurn = false): void {
    const board = this.#board
    // Buffers are freed in the background, a moment after their collection.
    if (this.#hasCollected) this.#trim?.()
    this.#hasCollected = false
    this.#measure()
    if (this.#thread !== undefined) board.set(this.#thread, 'collections', this.#ended)
    const asked = board.fact('collections')
    const grownBytes = this.bytes - this.#liveBytes
    const isAtBrink = board.leftBytes < board.bytes('brink')
    const isEarly = isAtBrink
      ? grownBytes >= garbageBytesMax.atBrink / (board.leftBytes < board.bytes('brink') / 2 ? 2 : 1)
      : board.bytes('used') > board.bytes('early') &&
        grownBytes >= Math.max(garbageBytesMax.early, this.#liveHeapBytes / 4)
    // Where a collection in steps may come too late, a pause of a few tenths of a second is the lesser harm.
    const isUrgent = isAtBrink && grownBytes >= garbageBytesMax.early
    // Collections in steps mostly keep the pages that they free, which a full broker needs for the next burst.
    const needsPages = isAtBrink && board.fact('recovering') !== 0
    if (isEarly && this.#liveHeapBytes < (isUrgent ? 4 : needsPages ? 2 : 1) * liveHeapBytesMax) {
      if (isAtBrink) shrinkHeap()
      else collectGarbage()
      // V8 keeps all young garbage during a collection in steps, so none should follow at the brink.
      this.#collected(isAtBrink ? asked : this.#ended)
    }
    if (asked === this.#ended && (!isEarly || this.#hasCollected)) return
    // The end of a collection is reported only between turns, so a long turn would begin one after the other.
    if (isMidTurn && (!isUrgent || this.#hasCollected)) return
    this.#ends.register({}, asked)
    beginCollection()
  }

  #collected (asked: number): void {
    this.#ended = Math.max(this.#ended, asked)
    this.#hasCollected = true
    this.#liveBytes = this.#liveHeapBytes = Infinity
    this.#measure()
  }

  #measure (): void {
    const { used_heap_size: heap, external_memory: buffers, heap_size_limit: limit } = getHeapStatistics()
    this.bytes = heap + buffers
    this.#liveHeapBytes = Math.min(this.#liveHeapBytes, heap)
    this.#liveBytes = Math.min(this.#liveBytes, this.bytes)
    if (this.#thread === undefined) return
    const heapBytesMax = Math.min(limit, (resourceLimits.maxOldGenerationSizeMb ?? Infinity) * 2 ** 20)
    this.#board.set(this.#thread, 'heapPercent', Math.ceil(100 * heap / heapBytesMax))
    this.#board.setBytes(this.#thread, 'heap', heap)
    this.#board.setBytes(this.#thread, 'live', this.bytes)
    this.#board.setBytes(this.#thread, 'grown', this.bytes - this.#liveBytes)
  }
}
