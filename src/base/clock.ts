import { performance } from 'node:perf_hooks'
import { unfaked } from './host/real-timers.ts'

/**
 * The only source of wall-clock and monotonic time. All other code is given a Clock, so that tests can inject virtual
 * time.
 */
export interface Clock {
  /** Returns milliseconds since 1970, for timestamps that users see. The value may jump. */
  wallMs(): number
  /**
   * Returns fractional milliseconds since a fixed moment, for deadlines and durations. The value never decreases, and
   * all threads of a process agree on it.
   */
  monotonicMs(): number
}

/** `performance.now()` counts from the start of each thread. This offset gives all threads the same origin. */
const startedMs = Number(unfaked(process, 'hrtime').bigint()) / 1e6 - performance.now()

let correctionMs = 0

/** Shifts the dates of this thread. Only the console's process does so, to follow its broker's corrected clock. */
export function correctSystemClock (ms: number): void {
  correctionMs = ms
}

export const systemClock: Clock = {
  wallMs: () => Date.now() + correctionMs,
  monotonicMs: () => startedMs + performance.now()
}

/** A clock whose wall time changes only through `advance`. Its monotonic time is the real one. */
export class ManualClock implements Clock {
  #wallMs = systemClock.wallMs()

  wallMs (): number {
    return this.#wallMs
  }

  monotonicMs (): number {
    return systemClock.monotonicMs()
  }

  advance (ms: number): void {
    this.#wallMs += ms
  }
}
