/** The totals and the recent rates of one connection. Its server feeds it every few seconds, off the hot path. */
import type { TrafficCounts } from '../protocol/domain/traffic.ts'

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

const nameLengthMax = 255

/** Cuts a name, because a client id can have 32 KiB. It copies the part, because a slice keeps the whole in memory. */
export const shortName = (name: string): string =>
  name.length <= nameLengthMax ? name : Buffer.from(name.slice(0, nameLengthMax)).toString()

export class TrafficMeter {
  readonly startedAtMs: number
  /** The requests since the last {@link takeCounts}. */
  requests = 0
  /** Whether the connection has yet to be counted. One that comes from another thread was counted there. */
  isNew = true
  /** The client id in ApiVersions, which names a client that sends nothing else. */
  firstClientId = ''
  #takenIn = 0
  #takenOut = 0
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

  /** Returns what the connection has done since the last call, if anything. `latest` is as in {@link describe}. */
  takeCounts (latest: Traffic): TrafficCounts | undefined {
    const { requests, isNew } = this
    const bytesIn = this.#newer.read + latest.read - this.#takenIn
    const bytesOut = this.#newer.written + latest.written - this.#takenOut
    if (bytesIn + bytesOut + requests === 0 && !isNew) return undefined
    this.#takenIn += bytesIn
    this.#takenOut += bytesOut
    this.requests = 0
    this.isNew = false
    return { bytesIn, bytesOut, requests, newConnections: Number(isNew) }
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
