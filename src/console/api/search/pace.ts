/**
 * Limits how fast all searches, tails and exports of this process read together. The console has the lowest priority,
 * but the brokers serve its fetches like any others, at the expense of their producers.
 */
import { systemClock } from '../../../base/clock.ts'
import { sleep } from '../../../client/timers.ts'

const bytesPerMs = 24 * 2 ** 20 / 1000
/** An ordinary page of messages fits into this time's worth of bytes, and does not wait. */
const burstMs = 200
/** A fetch costs a broker about as much as sending this many bytes, even if it returns none. */
const fetchBytes = 64 * 1024

/** When the bytes that were read so far will have been paid for. */
let paidMs = 0

/** Accounts for one fetch, and waits until the next may follow. */
export async function pace (bytes: number, signal: AbortSignal): Promise<void> {
  const nowMs = systemClock.monotonicMs()
  paidMs = Math.max(paidMs, nowMs - burstMs) + (bytes + fetchBytes) / bytesPerMs
  if (paidMs > nowMs) await sleep(paidMs - nowMs, signal)
}
