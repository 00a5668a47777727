/**
 * Ends a thread whose heap is nearly full, before it takes the process down: V8 aborts the whole process when one of
 * its internal allocations fails. The guard cannot catch a thread that fills its heap within one event loop turn. Such
 * a thread is ended by Node's own heap limit, or by the supervisor when the thread's heartbeat stops.
 */
import { getHeapStatistics } from 'node:v8'

const periodMs = { min: 20, max: 500 }
/** The next check comes before a heap that grows this fast could be full. */
const growthBytesPerMs = 4 * 2 ** 20
/**
 * The thread is ended when it uses more than this fraction of its heap limit. Such a heap is mostly live objects,
 * because V8 collects garbage before the garbage takes up half of the remaining space.
 */
const shareMax = 0.8

/** The size to which the heap of this thread may grow. */
export const heapBytesMax = (): number => getHeapStatistics().heap_size_limit

class HeapFull extends Error {
  override name = 'HeapFull'
  readonly code = 'RINGMQ_HEAP_FULL'
}

export class HeapGuard {
  readonly #bytesMax: number
  readonly #usedBytes: () => number
  #nextMs = 0

  /** @param oldBytesMax  V8's limit for the old generation, which holds nearly all of a heap that is filling up */
  constructor (oldBytesMax: number, usedBytes = () => getHeapStatistics().used_heap_size) {
    this.#usedBytes = usedBytes
    this.#bytesMax = oldBytesMax * shareMax
  }

  /**
   * Checks the heap size. Call it at the end of each event loop turn.
   * @throws HeapFull  must reach the event loop: the uncaught error ends the thread, and the supervisor replaces it
   */
  check (nowMs: number): void {
    if (nowMs < this.#nextMs) return
    const used = this.#usedBytes()
    this.#nextMs = nowMs + Math.max(periodMs.min, Math.min(periodMs.max, (this.#bytesMax - used) / growthBytesPerMs))
    if (used > this.#bytesMax) {
      throw new HeapFull(
        `the heap holds ${Math.floor(used / 2 ** 20)} MiB, the safe limit is ${
          Math.floor(this.#bytesMax / 2 ** 20)
        } MiB`
      )
    }
  }
}
