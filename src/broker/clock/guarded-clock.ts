/**
 * The clock from which a broker takes its dates. It equals the machine's clock, except after a jump or while other
 * brokers contradict that. docs/internals/controller.md gives the rules, and says what each date decides.
 *
 * ```
 *  expiryMs    <=    dueMs    <=    wallMs
 *  deletions         deliveries     timestamps, and their validation
 * ```
 * A date that is too late does no harm as a timestamp, and an early deletion cannot be undone. So after a forward jump
 * `wallMs` moves first, and `expiryMs` last. The {@link ClockKeeper} on thread 0 decides that, and shares each date as
 * an offset from the monotonic time. A thread that reads between two decisions thus never sees a jump too soon.
 */
import type { DueMs, ExpiryMs, UnconfirmedJump, WallMs } from '../../base/timing/dates.ts'
import { type Clock, ManualClock } from '../../base/clock.ts'
import { hasFakeDate } from '../../base/host/program-time.ts'
import { clockToleranceMs, deliveryWaitMs } from '../../base/timing/dates.ts'
import { dateGapsMax, depthInGap } from './date-gaps.ts'

/** The gaps take all the remaining words. */
export const ClockWord = {
  mode: 0,
  wallOffset: 1,
  dueOffset: 2,
  expiryOffset: 3,
  jumpEndsAt: 4,
  earliestMs: 5,
  /** The date at which the present estimate began, or Infinity. */
  estimatedFromMs: 6,
  unsetBeforeMs: 7,
  /** The machine's clock that may be right although it is behind the estimate, or Infinity. */
  machineOffset: 8,
  gaps: 9
} as const

export const ClockMode = {
  /** A test controls the machine's clock, so every jump counts at once. */
  trusted: 0,
  /** No other broker can contradict the machine's clock, so timestamps follow it at once. */
  alone: 1,
  /** The machine's clock counts while it is close to the shared offsets. */
  compared: 2,
  /** The machine's clock is wrong, and only the shared offsets count. */
  corrected: 3,
  /** The same, but no other clock is right either, so the offsets go on from the last known date. */
  estimated: 4
} as const

export function createClockWords (): SharedArrayBuffer {
  return new SharedArrayBuffer((ClockWord.gaps + 2 * dateGapsMax) * Float64Array.BYTES_PER_ELEMENT)
}

export const isControlledByTest = (machine: Clock): boolean => machine instanceof ManualClock || hasFakeDate()

/** The true date may be any later one, and arrive at any time. */
function openJump (dateMs: number, now: number, leadMs: number): UnconfirmedJump {
  return { dateMs, leftMs: Infinity, offsetMs: dateMs - now, latestMs: dateMs, leadMs }
}

export class GuardedClock implements Clock {
  readonly #machine: Clock
  readonly #words: Float64Array
  readonly #gaps: Float64Array

  constructor (machine: Clock, words: SharedArrayBuffer) {
    this.#machine = machine
    this.#words = new Float64Array(words)
    this.#gaps = this.#words.subarray(ClockWord.gaps)
  }

  get isManual (): boolean {
    return this.#machine instanceof ManualClock
  }

  get isControlledByTest (): boolean {
    return isControlledByTest(this.#machine)
  }

  /** How far the date that clients' dates are compared with is ahead of the machine's clock. */
  get correctionMs (): number {
    const ownMs = this.#machine.wallMs()
    const now = this.#machine.monotonicMs()
    const latestMs = this.isEstimate() ? Math.floor(now + this.#words[ClockWord.machineOffset]!) : Infinity
    return Math.min(this.#wallMs(ownMs, now), latestMs) - ownMs
  }

  monotonicMs (): number {
    return this.#machine.monotonicMs()
  }

  wallMs (): WallMs {
    return this.#wallMs(this.#machine.wallMs(), this.#machine.monotonicMs())
  }

  /** Returns what the machine's own clock shows. */
  readonly machineMs = (): number => this.#machine.wallMs()

  /** Returns whether the dates go on from the last run, and so are too early by the unknown downtime. */
  readonly isEstimate = (): boolean => this.#words[ClockWord.mode] === ClockMode.estimated

  /** Returns the date up to which delayed messages, jobs and schedules are due. */
  readonly dueMs = (): DueMs => this.#notAfter(ClockWord.dueOffset)

  /** Returns the date from which expiry counts back. Given the retention, it spares what an estimate has stamped. */
  readonly expiryMs = (_now?: number, retentionMs = Infinity): ExpiryMs => {
    // An estimate may be wrong, but the time since it began has passed. The keeper ends it before the date moves.
    const estimateMs = this.isEstimate() ? this.#notAfter(ClockWord.dueOffset) : -Infinity
    if (estimateMs - retentionMs >= this.#words[ClockWord.estimatedFromMs]!) return estimateMs
    const dateMs = this.#notAfter(ClockWord.expiryOffset)
    return dateMs - depthInGap(this.#gaps, dateMs - retentionMs)
  }

  /** Returns a forward jump that deliveries do not follow yet, if there is one. */
  readonly unconfirmedJump = (): UnconfirmedJump | undefined => {
    // The keeper writes these two last, so a date that is read after them is at least as new.
    const machineOffset = this.#words[ClockWord.machineOffset]!
    const isEstimate = this.isEstimate()
    const ownMs = this.#machine.wallMs()
    const now = this.#machine.monotonicMs()
    const dateMs = this.#dateOf(ClockWord.dueOffset, ownMs, now)
    const leadMs = Math.max(0, Math.ceil(dateMs - now - machineOffset))
    if (isEstimate) return openJump(dateMs, now, leadMs)
    // In a cluster, not even timestamps follow a jump until the peers have responded.
    const latestMs = Math.max(this.#wallMs(ownMs, now), this.#words[ClockWord.mode] === ClockMode.compared ? ownMs : 0)
    if (latestMs - dateMs <= clockToleranceMs) {
      const isUnset = dateMs < this.#words[ClockWord.unsetBeforeMs]! && !isControlledByTest(this.#machine)
      return isUnset || leadMs > 0 ? openJump(dateMs, now, leadMs) : undefined
    }
    // Without an end, the keeper has not seen the jump yet.
    const endsAt = this.#words[ClockWord.jumpEndsAt]!
    const leftMs = endsAt === Infinity ? deliveryWaitMs : Math.max(0, endsAt - now)
    return { dateMs, leftMs, offsetMs: dateMs - now, latestMs, leadMs }
  }

  #notAfter (word: number): number {
    const ownMs = this.#machine.wallMs()
    const now = this.#machine.monotonicMs()
    return Math.floor(Math.min(this.#wallMs(ownMs, now), this.#dateOf(word, ownMs, now)))
  }

  #wallMs (ownMs: number, now: number): number {
    const isBelieved = this.#words[ClockWord.mode] === ClockMode.alone && ownMs >= this.#words[ClockWord.earliestMs]!
    return isBelieved ? ownMs : this.#dateOf(ClockWord.wallOffset, ownMs, now)
  }

  #dateOf (word: number, ownMs: number, now: number): number {
    const mode = this.#words[ClockWord.mode]!
    const sharedMs = now + this.#words[word]!
    if (mode < ClockMode.corrected && Math.abs(ownMs - sharedMs) <= clockToleranceMs) return ownMs
    return mode === ClockMode.trusted || isControlledByTest(this.#machine) ? ownMs : Math.floor(sharedMs)
  }
}
