/**
 * The forward jumps that deletions do not follow yet. Each waits for its own share of the broker's running time. A
 * restart therefore shortens no wait, and a broker that only ever runs briefly still catches up.
 */
import { clockToleranceMs } from '../../base/timing/dates.ts'

export interface DeletionWait {
  readonly jumpMs: number
  readonly leftMs: number
}

export const deletionWaitsMax = 8

export class DeletionWaits {
  readonly #waitMs: number
  /** Oldest first. */
  #waits: DeletionWait[]

  constructor (waitMs: number, stored: readonly DeletionWait[]) {
    this.#waitMs = waitMs
    // An operator who is sure of the clock can end the waits by lowering the setting.
    this.#waits = stored.map(({ jumpMs, leftMs }) => ({ jumpMs, leftMs: Math.min(leftMs, waitMs) }))
    this.pass(0)
  }

  get all (): readonly DeletionWait[] {
    return this.#waits
  }

  /** How far the date of deletions is behind that of deliveries. */
  get lagMs (): number {
    return this.#waits.reduce((sum, { jumpMs }) => sum + jumpMs, 0)
  }

  /** Records that the date of deliveries has moved by `ms`. A backward jump cancels the newest forward ones. */
  moved (ms: number): void {
    const waits = this.#waits
    if (ms > clockToleranceMs && this.#waitMs > 0) {
      const mergedMs = waits.length === deletionWaitsMax ? waits.pop()!.jumpMs : 0
      waits.push({ jumpMs: mergedMs + ms, leftMs: this.#waitMs })
    }
    for (let restMs = ms; restMs < -clockToleranceMs && waits.length > 0;) {
      const { jumpMs, leftMs } = waits.pop()!
      restMs += jumpMs
      if (restMs > clockToleranceMs) waits.push({ jumpMs: restMs, leftMs })
    }
  }

  /** Returns the waits with the newest one raised, so that deletions are at least `lagMs` behind. */
  atLeast (lagMs: number): readonly DeletionWait[] {
    if (lagMs <= this.lagMs) return this.#waits
    const jumpMs = (this.#waits.at(-1)?.jumpMs ?? 0) + lagMs - this.lagMs
    return [...this.#waits.slice(0, -1), { jumpMs, leftMs: this.#waitMs }]
  }

  /** Ends or shrinks the oldest jumps, until deletions are only about `lagMs` behind. */
  limit (lagMs: number): void {
    const waits = this.#waits
    for (let excessMs = this.lagMs - lagMs; excessMs > clockToleranceMs && waits.length > 0;) {
      const { jumpMs, leftMs } = waits.shift()!
      excessMs -= jumpMs
      if (excessMs < -clockToleranceMs) waits.unshift({ jumpMs: -excessMs, leftMs })
    }
  }

  pass (ms: number): void {
    this.#waits = this.#waits.map(wait => ({ ...wait, leftMs: wait.leftMs - ms })).filter(({ leftMs }) => leftMs > 0)
  }
}
