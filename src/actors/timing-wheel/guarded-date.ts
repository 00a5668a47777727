/**
 * The date, as far as it is believed. A clock that jumps ahead by more than a minute is believed after a minute: it may be put right before,
 * and a message that was delivered too early cannot be taken back. Until then the date goes on from where it was.
 * A clock that steps back is believed at once, and so is one that returns from such a step.
 */
import type { ClockJump } from './messages.ts'

const jumpMsMax = 60_000
const confirmationMs = 60_000
/** For so long after a step back, a step to the date that was left counts as its correction. */
const returnMsMax = 3_600_000

export class GuardedDate {
  readonly #wallMs: () => number
  readonly #isTrusted: boolean
  #dateMs: number
  /** The monotonic moment of that date. */
  #at: number | undefined
  /** When the clock was last seen right, while it is ahead. */
  #aheadSince: number | undefined
  /** The date that the last step back left, and the monotonic moment of that. */
  #left = { dateMs: 0, at: -Infinity }

  /** @param isTrusted  every jump is meant, as with a date that is moved by hand */
  constructor (wallMs: () => number, isTrusted = false) {
    this.#wallMs = wallMs
    this.#isTrusted = isTrusted
    this.#dateMs = wallMs()
  }

  /**
   * Call it about every second: the minute of doubt counts from the last call before the jump.
   * @param now  monotonic milliseconds
   * @returns whole milliseconds since 1970
   */
  at (now: number): number {
    const wallMs = this.#wallMs()
    const before = this.#at ?? now
    const expected = this.#dateMs + now - before
    if (expected - wallMs > jumpMsMax) this.#left = { dateMs: expected, at: now }
    const isAhead = !this.#isTrusted && wallMs - expected > jumpMsMax && !this.#isReturn(wallMs, now)
    const since = this.#aheadSince ?? before
    this.#aheadSince = isAhead && now - since < confirmationMs ? since : undefined
    this.#dateMs = this.#aheadSince === undefined ? wallMs : expected
    this.#at = now
    return Math.floor(this.#dateMs)
  }

  /** Returns undefined while the clock is believed. */
  unconfirmedJump (now: number): ClockJump | undefined {
    const dateMs = this.at(now)
    return this.#aheadSince === undefined ? undefined : { dateMs, leftMs: this.#aheadSince + confirmationMs - now }
  }

  #isReturn (wallMs: number, now: number): boolean {
    const { dateMs, at } = this.#left
    return now - at <= returnMsMax && Math.abs(wallMs - (dateMs + now - at)) <= jumpMsMax
  }
}
