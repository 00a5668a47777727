/** What a broker knows of the other brokers' clocks, each as its offset from this broker's monotonic time. */
import type { ClockResponse } from '../../actors/controller/clock-exchange.ts'
import type { MemberId } from '../../base/ids.ts'
import type { PeerClock } from './agreement.ts'

/** A slower response says too little about the peer's clock. */
const roundTripMsMax = 20_000
/** A reading counts for this many ticks. Ticks stop while the process is paused, and its readings stay true. */
const ticksMax = 15

interface Reading extends PeerClock {
  readonly askedAt: number
  readonly expiry: number
  readonly majorityExpiry: number
  ticks: number
}

export class PeerClocks {
  readonly #readings = new Map<MemberId, Reading>()
  #askedAtMin = -Infinity

  get all (): PeerClock[] {
    return [...this.#readings.values()]
  }

  /**
   * Returns the latest date by which a majority of the brokers deletes, or by which a peer has seen one delete.
   * @param own  the date by which this broker deletes
   */
  majorityExpiry (own: number, brokers: number): number {
    const readings = [...this.#readings.values()]
    // A new broker is alone until it has replayed the metadata, and must not take its date for a majority's.
    if (readings.length === 0) return -Infinity
    const latestFirst = [own, ...readings.map(({ expiry }) => expiry)].sort((a, b) => b - a)
    const seen = readings.map(({ majorityExpiry }) => majorityExpiry)
    return Math.max(latestFirst[Math.floor(brokers / 2)] ?? -Infinity, ...seen)
  }

  /** Records that the peer's clock showed `wallMs` at some moment between `askedAt` and `now`. */
  record (member: MemberId, response: ClockResponse, now: number): void {
    const { wallMs, askedAt, isConfirmed, estimateMs, expiryMs = 0, majorityExpiryMs = 0 } = response
    const before = this.#readings.get(member)
    if (askedAt < (before?.askedAt ?? this.#askedAtMin) || askedAt > now || now - askedAt > roundTripMsMax) return
    // An earlier estimate that fits this reading stays, so that a date that follows it does not jitter with the delays
    // of the network. A new one takes the lowest possible value, so that nothing is due early.
    const [min, max] = [wallMs - now, wallMs + 1 - askedAt]
    const offsetMs = before !== undefined && before.offsetMs <= max ? Math.max(before.offsetMs, min) : min
    const [expiry, majorityExpiry] = [expiryMs - now, majorityExpiryMs - now]
    const estimate = estimateMs === undefined ? undefined : estimateMs - now
    this.#readings.set(member, { offsetMs, isConfirmed, estimate, askedAt, expiry, majorityExpiry, ticks: 0 })
  }

  /** Forgets the readings, and ignores the responses in flight. The monotonic time stands still during a suspension. */
  reset (now: number): void {
    this.#readings.clear()
    this.#askedAtMin = now
  }

  tick (peers: readonly MemberId[]): void {
    for (const [member, reading] of this.#readings) {
      if (++reading.ticks > ticksMax || !peers.includes(member)) this.#readings.delete(member)
    }
  }
}
