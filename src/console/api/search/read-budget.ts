/**
 * Limits the total read rate of all message searches, live tails and exports. The console's process has a low CPU
 * priority, but brokers serve its fetches like any others, so unlimited reads would slow down producers.
 */
import { systemClock } from '../../../base/clock.ts'
import { sleep } from '../../../client/timers.ts'
import type { RouteContext } from '../../route-context.ts'

const bytesPerMs = 24 * 2 ** 20 / 1000
/** A reader may save up this many milliseconds of its read rate, so an ordinary page of messages never waits. */
const burstMs = 200
/** The extra bytes charged for each fetch. Even an empty fetch costs a broker about as much as sending these. */
const fetchBytes = 64 * 1024

/** Divides the read rate equally among the principals that are reading, however many requests each has open. */
export class ReadBudget {
  /** The time at which each principal may fetch again. Every fetch moves it forward, in proportion to its size. */
  readonly #paidMs = new Map<string, number>()

  /** Accounts for one fetch, and returns the time until the next may follow. */
  charge (principal: string, bytes: number, nowMs: number): number {
    let readers = 1
    for (const [other, paidMs] of this.#paidMs) {
      if (paidMs < nowMs - burstMs) this.#paidMs.delete(other)
      else if (paidMs > nowMs && other !== principal) readers++
    }
    const paidMs = (this.#paidMs.get(principal) ?? nowMs - burstMs) + readers * (bytes + fetchBytes) / bytesPerMs
    this.#paidMs.set(principal, paidMs)
    return Math.max(0, paidMs - nowMs)
  }
}

const budget = new ReadBudget()

/** Charges a fetch to the caller's share of the read rate, and waits until the caller may fetch again. */
export async function throttleRead ({ caller, signal }: RouteContext, bytes: number): Promise<void> {
  const waitMs = budget.charge(caller.principal, bytes, systemClock.monotonicMs())
  if (waitMs > 0) await sleep(waitMs, signal)
}
