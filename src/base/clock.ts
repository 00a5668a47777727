/** Tells the time. This is the one home of wall-clock and monotonic time: everything else is handed a Clock, so that tests can hand out virtual time. */
export interface Clock {
  /** Milliseconds since 1970, for timestamps that users see. May jump. */
  wallMs(): number
  /** Milliseconds since some fixed moment, with fractions, for deadlines and durations. Never goes back, and is the same on all threads of a process. */
  monotonicMs(): number
}

/** Each thread counts from its own start. */
const startedMs = Number(process.hrtime.bigint()) / 1e6 - performance.now()

export const systemClock: Clock = {
  wallMs: () => Date.now(),
  monotonicMs: () => startedMs + performance.now()
}

/** A date that stands still until it is moved, beside real durations. */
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
