import type { Clock } from '../../src/base/clock.ts'

/** Stands still until a test moves it. Its date can also be put back. */
export class VirtualClock implements Clock {
  #wallMs = 1_800_000_000_000
  #monotonicMs = 1000

  wallMs (): number {
    return this.#wallMs
  }
  monotonicMs (): number {
    return this.#monotonicMs
  }

  advance (ms: number): void {
    this.#wallMs += ms
    this.#monotonicMs += ms
  }

  putBack (ms: number): void {
    this.#wallMs -= ms
  }
}
