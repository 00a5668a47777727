/**
 * Decides which reads run synchronously on the calling thread: those that the page cache will probably serve, which
 * then cost half as much as in libuv's pool. A file's next read is expected to be as fast as its last. If a synchronous
 * read turns out to be slow, all reads go to the pool for a second, so a slow disk blocks the thread at most once a
 * second.
 */
import type { Clock } from '../../../base/clock.ts'

/**
 * A read that takes at most this long counts as fast. The limit is far above the time to copy a megabyte, and far below
 * the stall that a slow disk causes.
 */
const quickMs = 2
const slowWindowMs = 1000

/** Records for one file whether its last read was fast. */
export interface ReadSpeed {
  quick: boolean
}

export class InlineReadPolicy {
  readonly #clock: Clock
  #hereFromMs = -Infinity

  constructor (clock: Clock) {
    this.#clock = clock
  }

  get nowMs (): number {
    return this.#clock.monotonicMs()
  }

  /**
   * Whether the read should run synchronously on this thread, rather than in libuv's pool.
   * @param hot  whether the bytes were written moments ago
   */
  isHere (file: ReadSpeed, hot: boolean, nowMs: number): boolean {
    return (hot || file.quick) && nowMs >= this.#hereFromMs
  }

  /** Records a finished read that began at `startMs`. `here` says whether it ran on this thread. */
  note (file: ReadSpeed, startMs: number, here: boolean): void {
    const nowMs = this.#clock.monotonicMs()
    file.quick = nowMs - startMs <= quickMs
    if (here && !file.quick) this.#hereFromMs = nowMs + slowWindowMs
  }
}
