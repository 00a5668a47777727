/** The dates that a broker gives its actors, in milliseconds since 1970. See docs/internals/controller.md. */

/** Two clocks agree if they differ by at most this. A larger change of one clock is a jump. */
export const clockToleranceMs = 60_000

/** How long deliveries ignore a forward jump, in case the clock is corrected. */
export const deliveryWaitMs = 60_000

export interface Dates {
  /** Returns the date for timestamps at the monotonic time `now`. */
  readonly wallMs: (now: number) => number
  /** Returns the date for deliveries and timeouts. It counts a downtime at once. Default: `wallMs`. */
  readonly dueMs?: ((now: number) => number) | undefined
  /** Returns the date from which expiry counts back. It is earlier while the clock is in doubt. Default: `wallMs`. */
  readonly expiryMs?: ((now: number) => number) | undefined
}

export const dueMsOf = ({ wallMs, dueMs = wallMs }: Dates, now: number): number => dueMs(now)
export const expiryMsOf = ({ wallMs, expiryMs = wallMs }: Dates, now: number): number => expiryMs(now)
