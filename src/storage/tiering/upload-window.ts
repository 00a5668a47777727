/** Bounds the chunks that all uploads of a broker have in flight, and thus their memory. One upload may use it all. */
import type { Clock } from '../../base/clock.ts'
import { Semaphore } from '../../base/semaphore.ts'

export const windowLimits = {
  chunks: 6,
  /** If a single chunk takes no longer than this, a full window ends well within the deadline of its requests. */
  quickMs: 5000
}

export class UploadWindow {
  readonly #clock: Clock
  readonly #isMemoryShort: () => boolean
  readonly #places = new Semaphore(windowLimits.chunks)
  /** Whether the latest chunk was slow or has failed. Chunks that share a slow link would all miss their deadline. */
  #isStrained = false

  constructor (clock: Clock, isMemoryShort = () => false) {
    this.#isMemoryShort = isMemoryShort
    this.#clock = clock
  }

  /**
   * Resolves when the caller may prepare its next chunk: once `send` has begun or, if the store is strained or memory
   * is short, has ended.
   * @param send  resolves to whether it has succeeded, and never rejects
   */
  async admit (send: () => Promise<boolean>): Promise<void> {
    await this.#places.acquire()
    const beganMs = this.#clock.monotonicMs()
    const sending = send().then(hasSucceeded => {
      this.#isStrained = !hasSucceeded || this.#clock.monotonicMs() - beganMs > windowLimits.quickMs
      this.#places.release()
    })
    if (this.#isStrained || this.#isMemoryShort()) await sending
  }
}
