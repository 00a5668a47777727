/**
 * Limits how fast all searches, tails and exports of this process read together. The console has the lowest priority,
 * but the brokers serve its fetches like any others, at the expense of their producers.
 */
import { systemClock } from '../../../base/clock.ts'
import { sleep } from '../../../client/timers.ts'
import type { Door } from '../../door.ts'

const bytesPerMs = 24 * 2 ** 20 / 1000
/** An ordinary page of messages fits into this time's worth of bytes, and does not wait. */
const burstMs = 200
/** A fetch costs a broker about as much as sending this many bytes, even if it returns none. */
const fetchBytes = 64 * 1024

/** Divides the rate equally among the principals that wait for it, however many requests each has open. */
export class ReadBudget {
  /** When the bytes that each principal has read so far will have been paid for. */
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

/** Waits after a fetch until the caller's next may follow. */
export async function pace ({ caller, signal }: Door, bytes: number): Promise<void> {
  const waitMs = budget.charge(caller.principal, bytes, systemClock.monotonicMs())
  if (waitMs > 0) await sleep(waitMs, signal)
}
