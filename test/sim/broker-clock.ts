/**
 * The clocks of one broker's machine: they begin somewhere, go a little too fast or too slow, and the wall clock jumps.
 */
import type { Clock } from '../../src/base/clock.ts'
import type { World } from './world.ts'

/** What the wall clock shows when the world begins: a round number, some time in 2023. */
export const beginningMs = 1_700_000_000_000

/** What was due by the date that it showed before it was put back may be on its way for so long. */
const putBackMs = 30_000

export class BrokerClock implements Clock {
  readonly #world: World
  #rate = 1
  #fromWorldMs: number
  #fromLocalMs: number
  #wallOffsetMs: number
  /** The least and the most that the wall clock was ahead of the true date, as of its last change. */
  #errors = { minMs: Infinity, maxMs: -Infinity }
  /** When the wall clock was put back last, and the latest that it showed before: it may be put back twice in a row. */
  #putBack = { atWorldMs: -Infinity, fromMs: 0 }

  /** @param hasDate  the wall clock begins at the same date as on all other such machines */
  constructor (world: World, startMs: number, hasDate = false) {
    this.#wallOffsetMs = hasDate ? -startMs : 0
    this.#world = world
    this.#fromWorldMs = world.nowMs
    this.#fromLocalMs = startMs
  }

  monotonicMs (): number {
    return this.#fromLocalMs + (this.#world.nowMs - this.#fromWorldMs) * this.#rate
  }

  wallMs (): number {
    return Math.floor(beginningMs + this.#wallOffsetMs + this.monotonicMs())
  }

  /** @param rate  1: right; 1.01: a second is over after 990 ms */
  setRate (rate: number): void {
    this.#errors = this.errors
    this.#fromLocalMs = this.monotonicMs()
    this.#fromWorldMs = this.#world.nowMs
    this.#rate = rate
  }

  jump (ms: number): void {
    this.#errors = this.errors
    if (ms < 0) this.#putBack = { atWorldMs: this.#world.nowMs, fromMs: Math.max(this.putBackFromMs, this.wallMs()) }
    this.#wallOffsetMs += ms
  }

  /** The least and the most that the wall clock has been ahead of the true date so far. */
  get errors (): { minMs: number, maxMs: number } {
    const ms = this.wallMs() - beginningMs - this.#world.nowMs
    return { minMs: Math.min(this.#errors.minMs, ms), maxMs: Math.max(this.#errors.maxMs, ms) }
  }

  /** What it showed before it was put back a moment ago; -Infinity: it was not. */
  get putBackFromMs (): number {
    const { atWorldMs, fromMs } = this.#putBack
    return this.#world.nowMs - atWorldMs < putBackMs ? fromMs : -Infinity
  }

  /** How much of the world's time is as long as `localMs` here, never less: a timer is late rather than early. */
  worldMs (localMs: number): number {
    // A microsecond more than what rounding may take away.
    return Math.max(0, localMs) / this.#rate + 0.001
  }
}

/** Returns by how much a duration may be wrong that is measured by the dates of any two of these clocks. */
export function skewMsOf (clocks: readonly BrokerClock[]): number {
  const errors = clocks.map(clock => clock.errors)
  return Math.max(...errors.map(({ maxMs }) => maxMs)) - Math.min(...errors.map(({ minMs }) => minMs))
}
