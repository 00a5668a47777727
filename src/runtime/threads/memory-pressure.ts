/**
 * Collects a thread's garbage early while the process is short of memory. V8 judges each thread's heap alone, so the
 * garbage that large requests leave on several threads could add up to more than a small container has.
 */
import { getHeapStatistics } from 'node:v8'
import { collectGarbage } from './start-garbage.ts'

const garbageBytesMax = 16 * 2 ** 20
/** Collecting more live objects in one go would stop the thread for too long. */
const liveHeapBytesMax = 128 * 2 ** 20

export class MemoryPressure {
  /** How often {@link check} should be called. */
  readonly periodMs = 50
  readonly #residentBytesMax: number
  readonly #trim: (() => void) | undefined
  /** The least that the thread has used since its last collection, in all and in its heap. */
  #liveBytes = 0
  #liveHeapBytes = 0
  #hasCollected = false

  /** @param trim  returns freed memory to the system */
  constructor (memoryBytes: number, trim: (() => void) | undefined) {
    this.#residentBytesMax = memoryBytes / 2
    this.#trim = trim
  }

  check (): void {
    // Buffers are freed in the background, a moment after their collection.
    if (this.#hasCollected) this.#trim?.()
    this.#hasCollected = this.#measure() >= garbageBytesMax && this.#liveHeapBytes < liveHeapBytesMax &&
      process.memoryUsage.rss() > this.#residentBytesMax
    if (!this.#hasCollected) return
    collectGarbage()
    this.#liveBytes = this.#liveHeapBytes = Infinity
    this.#measure()
  }

  /** Returns the bytes that may be garbage. */
  #measure (): number {
    const { used_heap_size: heap, external_memory: buffers } = getHeapStatistics()
    this.#liveHeapBytes = Math.min(this.#liveHeapBytes, heap)
    this.#liveBytes = Math.min(this.#liveBytes, heap + buffers)
    return heap + buffers - this.#liveBytes
  }
}
