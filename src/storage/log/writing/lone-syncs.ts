/**
 * Decides when a synced write runs on the thread. A client that waits for each response pays two or three wake-ups for
 * the trip through libuv's pool, and gains nothing from it. The thread does nothing else during such a write, so it
 * must be small, the disk quick, and the thread without other work.
 */

export const loneSyncLimits = {
  bytesMax: 16 * 1024,
  /** A write causes three, and each of its requests two more. A write of another partition adds at least four. */
  messagesMax: 8,
  meanMsMax: 1
}

export class LoneSyncs {
  readonly #messages: () => number
  readonly #isOnlyReplica: () => boolean
  #messagesBefore = -Infinity
  /** The moving average of the recent syncs. The disk must first prove itself in the pool. */
  #meanMs = 2 * loneSyncLimits.meanMsMax

  /**
   * @param messages  counts the messages that all actors of the thread have received
   * @param isOnlyReplica  a leader of others must be free to send them the batches while its own disk works
   */
  constructor (messages: () => number, isOnlyReplica: () => boolean) {
    this.#messages = messages
    this.#isOnlyReplica = isOnlyReplica
  }

  /** Call it once before each synced write. */
  allows (bytes: number): boolean {
    const { bytesMax, messagesMax, meanMsMax } = loneSyncLimits
    const before = this.#messagesBefore
    this.#messagesBefore = this.#messages()
    return this.#messagesBefore - before <= messagesMax && bytes <= bytesMax && this.#meanMs < meanMsMax &&
      this.#isOnlyReplica()
  }

  /** Call it after each synced write, wherever it ran. */
  took (ms: number): void {
    this.#meanMs += (ms - this.#meanMs) / 8
  }
}
