/** Limits how fast the scans of one thread pass over records that get no slots. */
import { shareLimits } from '../limits.ts'

/** Scans may run ahead of their rate by this long. */
const burstMs = 10

/** Shared by the scans of one kind on a thread. Each pause ends after the one before, so they take turns. */
export interface ThrottleQueue {
  endsAt: number
}

export class ScanThrottle {
  resumeAt = 0
  readonly #queue: ThrottleQueue
  #bytes = 0

  constructor (queue: ThrottleQueue) {
    this.#queue = queue
  }

  pass (bytes: number, now: number): void {
    // A scan that passes over little does not wait behind the others for each record.
    if ((this.#bytes += bytes) < shareLimits.scanBytes) return
    const queue = this.#queue
    queue.endsAt = Math.max(queue.endsAt, now - burstMs) + 1000 * this.#bytes / shareLimits.passedBytesPerSecond
    this.pauseUntil(queue.endsAt)
    this.#bytes = 0
  }

  pauseUntil (at: number): void {
    this.resumeAt = Math.max(this.resumeAt, at)
  }
}
