/**
 * The wall clock, guarded against forward jumps. A jump ahead of more than a minute is accepted only after it has
 * lasted a minute, because the clock may be corrected and the early delivery of a delayed message cannot be undone.
 * Until then the date advances from its old value. A backward jump is accepted immediately, and so is a forward jump
 * that undoes it within an hour.
 */
import type { ClockJump } from './messages.ts'

const jumpMsMax = 60_000
const confirmationMs = 60_000
/** For this long after the clock has jumped back, a forward jump that undoes it is accepted without waiting. */
const returnMsMax = 3_600_000

export class GuardedDate {
  readonly #wallMs: () => number
  readonly #isTrusted: () => boolean
  #wasTrusted: boolean
  #dateMs: number
  /** The monotonic time at which `#dateMs` was computed. */
  #at: number | undefined
  /**
   * The monotonic time of the last reading before an unconfirmed forward jump, or undefined if there is no such jump.
   */
  #aheadSince: number | undefined
  /** The date just before the clock last jumped backwards, and the monotonic time of that jump. */
  #left = { dateMs: 0, at: -Infinity }

  /** @param isTrusted  whether to accept every clock jump at once, as for a clock that is advanced manually */
  constructor (wallMs: () => number, isTrusted = () => false) {
    this.#wallMs = wallMs
    this.#isTrusted = isTrusted
    this.#wasTrusted = isTrusted()
    this.#dateMs = wallMs()
  }

  /**
   * Returns the wall-clock time, ignoring a big forward jump until it has lasted a minute. Call it about every second,
   * because that minute counts from the last call before the jump.
   * @param now  monotonic milliseconds
   * @returns whole milliseconds since 1970
   */
  at (now: number): number {
    const wallMs = this.#wallMs()
    const before = this.#at ?? now
    const expected = this.#dateMs + now - before
    if (expected - wallMs > jumpMsMax) this.#left = { dateMs: expected, at: now }
    // The jump from a test's fake date back to the real one is trusted too.
    const wasTrusted = this.#wasTrusted
    this.#wasTrusted = this.#isTrusted()
    const isAhead = !wasTrusted && !this.#wasTrusted && wallMs - expected > jumpMsMax && !this.#isReturn(wallMs, now)
    const since = this.#aheadSince ?? before
    this.#aheadSince = isAhead && now - since < confirmationMs ? since : undefined
    this.#dateMs = this.#aheadSince === undefined ? wallMs : expected
    this.#at = now
    return Math.floor(this.#dateMs)
  }

  /** Returns a forward jump of the wall clock that is still too recent to be trusted, if there is one. */
  unconfirmedJump (now: number): ClockJump | undefined {
    const dateMs = this.at(now)
    return this.#aheadSince === undefined ? undefined : { dateMs, leftMs: this.#aheadSince + confirmationMs - now }
  }

  #isReturn (wallMs: number, now: number): boolean {
    const { dateMs, at } = this.#left
    return now - at <= returnMsMax && Math.abs(wallMs - (dateMs + now - at)) <= jumpMsMax
  }
}
