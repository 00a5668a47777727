/** The totals and the recent rates of one connection. Its server feeds it every few seconds, off the hot path. */

export interface Traffic {
  readonly read: number
  readonly written: number
}

/** A sample of the total bytes read and written up to the monotonic time `atMs`. */
interface Mark extends Traffic {
  readonly atMs: number
}

/** Rates are averaged over at least this long, or a client's first request would show as a very high rate. */
const periodMsMin = 1000

export class TrafficMeter {
  readonly startedAtMs: number
  #older: Mark
  #newer: Mark
  #activeAtMs: number

  constructor (nowMs: number) {
    this.startedAtMs = this.#activeAtMs = nowMs
    this.#older = this.#newer = { atMs: nowMs, read: 0, written: 0 }
  }

  add ({ read, written }: Traffic, nowMs: number): void {
    const before = this.#older = this.#newer
    this.#newer = { atMs: nowMs, read: before.read + read, written: before.written + written }
    if (read + written > 0) this.#activeAtMs = nowMs
  }

  /** @param latest  the traffic that has not been added yet */
  describe (latest: Traffic, nowMs: number) {
    const bytesIn = this.#newer.read + latest.read
    const bytesOut = this.#newer.written + latest.written
    const seconds = Math.max(periodMsMin, nowMs - this.#older.atMs) / 1000
    return {
      idleMs: latest.read + latest.written > 0 ? 0 : Math.round(nowMs - this.#activeAtMs),
      bytesIn,
      bytesOut,
      bytesInPerSecond: Math.round((bytesIn - this.#older.read) / seconds),
      bytesOutPerSecond: Math.round((bytesOut - this.#older.written) / seconds)
    }
  }
}
