/**
 * Tells which clocks show a date that has passed already, as that of a machine without a battery does after a boot.
 * Such a clock is *stale*, and has no vote. While all are stale, the broker goes on from its last date.
 *
 * During such an estimate, no timestamp is rejected for lying in the future, a backup looks older by the downtime, and
 * a new token with the claim `nbf` is rejected. A date in the future becomes the floor only once deletions have
 * followed it, or if the folder was new.
 *
 * Finished jobs do not expire meanwhile, so their idempotency keys stay taken.
 *
 * A peer's stale clock does have a vote at a broker whose own clock agrees with it and is not stale.
 */
import { clockToleranceMs } from '../../base/timing/dates.ts'
import { agrees, type PeerClock } from './agreement.ts'

/**
 * A clock that is at most this far behind the estimate may be right, because the last run may have been ahead. The
 * dates that clients name, and new schedules, then go by that clock.
 */
export const leadMsMax = 7 * 86_400_000

/** The clocks are offsets from the monotonic time `now`. */
interface Moment {
  readonly now: number
  readonly own: number
  /** The date that a majority has last agreed on since this broker started. */
  readonly confirmed: number | undefined
}

export class Floor {
  readonly #earliestMs: number
  /** The latest date that the last run or any clock has shown. */
  #latestMs: number
  /** It stands still, so a clock that was put back by some minutes is believed again after those minutes. */
  #passedMs: number
  #isStale = false
  #isStarting = true

  /** @param passedMs  the date by which the last run deleted. A later one was unconfirmed, and may be taken back. */
  constructor (passedMs: number, earliestMs: number, lastRunMs = -Infinity) {
    this.#passedMs = passedMs
    this.#earliestMs = earliestMs
    this.#latestMs = lastRunMs
  }

  /** The earliest possible date. A broker that knows only dates in 1970 believes them, as a test may need. */
  get earliestMs (): number {
    return this.#latestMs < this.#earliestMs ? -Infinity : this.#earliestMs
  }

  /** Even while an earlier date is believed, the true one may still arrive. */
  get unsetBeforeMs (): number {
    return this.#earliestMs
  }

  /** The date at which a stale clock is believed again. */
  get passedMs (): number {
    return this.#passedMs
  }

  /** Whether the machine's own clock is stale. */
  get isStale (): boolean {
    return this.#isStale
  }

  /** Judges the machine's clock, and returns the peers' clocks that have a vote. */
  judge (peers: readonly PeerClock[], { now, own, confirmed }: Moment): PeerClock[] {
    const latest = Math.max(own, ...peers.map(({ offsetMs, estimate }) => estimate ?? offsetMs))
    this.#latestMs = Math.max(this.#latestMs, now + latest)
    const isPossible = (clock: number): boolean => now + clock >= this.earliestMs
    if (this.#passedMs === -Infinity && confirmed === undefined) this.#borrow(peers, now)
    const isVouchedFor = peers.some(({ offsetMs, isConfirmed }) => isConfirmed && agrees(offsetMs, own))
    const hasArrived = now + own >= this.#passedMs - (this.#isStale ? 0 : clockToleranceMs)
    if (isPossible(own) && (hasArrived || isVouchedFor)) this.#isStarting = false
    this.#isStale = this.#isStarting || !isPossible(own)

    const least = (confirmed ?? this.#passedMs - now) - clockToleranceMs
    return peers.filter(({ offsetMs, isConfirmed, estimate }) => {
      // A peer whose last run had a date in the future doubts its right clock until this broker confirms it.
      if (!this.#isStale && agrees(offsetMs, own)) return true
      return estimate === undefined && isPossible(offsetMs) && (isConfirmed || offsetMs >= least)
    })
  }

  /**
   * Returns the median of the stale clocks that may be right, or the own one if it agrees with that.
   * @returns Infinity if none may be right
   */
  likeliest (peers: readonly PeerClock[], { now, own }: Pick<Moment, 'now' | 'own'>, estimate: number): number {
    const least = Math.max(estimate - leadMsMax, this.#earliestMs - now)
    const clocks = [own, ...peers.map(({ offsetMs }) => offsetMs)].filter(clock => clock >= least).sort((a, b) => a - b)
    const median = clocks[(clocks.length - 1) >> 1] ?? Infinity
    return agrees(median, own) ? own : median
  }

  /** A new folder has no floor, so it would confirm the old date with which all machines have booted. */
  #borrow (peers: readonly PeerClock[], now: number): void {
    this.#passedMs = now + Math.max(...peers.map(({ estimate }) => estimate ?? -Infinity))
    this.#isStarting = true
  }
}
