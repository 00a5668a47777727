/** The dates that a broker gives its actors, in milliseconds since 1970. See docs/internals/controller.md. */

/** Two clocks agree if they differ by at most this. A larger change of one clock is a jump. */
export const clockToleranceMs = 60_000

/** How long deliveries ignore a forward jump, in case the clock is corrected. */
export const deliveryWaitMs = 60_000

/** A clock that shows an earlier date was never set, or belongs to a test. */
export const earliestDateMs = Date.UTC(1971, 0, 1)

declare const dateKind: unique symbol
/** None of the three dates is accepted in place of another. A plain number is, because a lone clock has only one. */
type DateFor<Kind extends string> = number & { readonly [dateKind]?: Kind }
export type WallMs = DateFor<'timestamps'>
export type DueMs = DateFor<'deliveries'>
export type ExpiryMs = DateFor<'deletions'>

/** A forward jump that is not trusted yet. Deliveries still follow `dateMs`, and switch to the new date in `leftMs`. */
export interface UnconfirmedJump {
  readonly dateMs: DueMs
  readonly leftMs: number
  /** How far `dateMs` is ahead of the monotonic time. */
  readonly offsetMs: number
  /** The latest date that a clock shows, unless that clock is known to be wrong. */
  readonly latestMs: number
  /** How far an estimated `dateMs` is ahead of a machine's clock that may be right. */
  readonly leadMs?: number
}

export interface Dates {
  /** Returns the date for timestamps at the monotonic time `now`. */
  readonly wallMs: (now: number) => WallMs
  /** Returns the date for deliveries and timeouts. It counts a downtime at once. Default: `wallMs`. */
  readonly dueMs?: ((now: number) => DueMs) | undefined
  /** Returns the date from which expiry counts back. It is earlier during a clock jump. Default: `wallMs`. */
  readonly expiryMs?: ((now: number, retentionMs?: number) => ExpiryMs) | undefined
  /** Returns whether the dates go on from the last run, because the machine's clock is behind that. */
  readonly isDateEstimated?: (() => boolean) | undefined
}

export const dueMsOf = ({ wallMs, dueMs }: Dates, now: number): DueMs => (dueMs ?? wallMs)(now) as DueMs
/** Pass the retention if the result is compared with timestamps, which are too early after a boot with an old date. */
export const expiryMsOf = ({ wallMs, expiryMs }: Dates, now: number, retentionMs?: number): ExpiryMs =>
  (expiryMs ?? wallMs)(now, retentionMs) as ExpiryMs
