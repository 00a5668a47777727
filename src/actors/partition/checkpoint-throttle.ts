/**
 * Spaces out the routine checkpoints of one thread. A checkpoint serves only the next recovery, but costs more disk
 * operations than a small write. Thousands at once would delay the writes and the opening of logs.
 */
export const spacingMs = 20
/** The checkpoints of this much time may start together, so a thread with few partitions never waits. */
const burstMs = 2000

export class CheckpointThrottle {
  #nextAt = -Infinity

  /** Reserves the next free place, and returns the wait for it. A partition must hold at most one place. */
  reserve (now: number): number {
    this.#nextAt = Math.max(this.#nextAt, now - burstMs) + spacingMs
    return Math.max(0, this.#nextAt - now)
  }
}
