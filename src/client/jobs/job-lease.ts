/**
 * Tells a worker whether it must confirm a reservation before it starts the job. A response may have waited in the
 * network or in the socket of a frozen process, so the reservation's time counts from the request.
 *
 * The worker confirms a reservation by renewing it, and renews again only if that has taken the whole TTR. After three
 * such slow renewals the job is given back, as it is after an abort, a stop or an outage. Giving it back is retried
 * until the TTR ends or the queue stops.
 *
 * The time includes any suspension of the machine. A handler may block the event loop, so a task checks it again in the
 * synchronous step that calls the next handler.
 */
import { programClock } from '../../base/host/program-time.ts'

/** An older reservation is confirmed even within its time to run (TTR), because the job may have been cancelled. */
const trustedMsMax = 1000
const trustedFraction = 1 / 3

/** Create it just before the request that reserves or renews jobs. */
export class JobLease {
  readonly #monotonicMs = programClock.monotonicMs()
  readonly #wallMs = programClock.wallMs()
  #latencyMs = 0

  /** The time since the request. It takes both clocks: one stands still in a suspension, and one can be set back. */
  get ageMs (): number {
    return Math.max(programClock.monotonicMs() - this.#monotonicMs, programClock.wallMs() - this.#wallMs)
  }

  /** Notes that a renewal has succeeded. Its latency is excused, or no job would start on a slow network. */
  confirm (): this {
    this.#latencyMs = this.ageMs
    return this
  }

  isDoubtful (ttrMs: number): boolean {
    const { ageMs } = this
    return ageMs >= ttrMs || ageMs - this.#latencyMs >= Math.min(trustedMsMax, ttrMs * trustedFraction)
  }
}
