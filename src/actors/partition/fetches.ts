/** Fetches, and questions about epochs: answered at once, when there is something to read, or when it is certain that this leads. */
import { ErrorCode } from '../../base/domain/error-code.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { ConfirmedRejections } from './confirmed-rejections.ts'
import { FetchWaiters } from './fetch-waiters.ts'
import type { EpochEnd, Fetch, Unwatch } from './messages.ts'
import type { Reads } from './reads.ts'

/** Fetches that may wait at one partition. */
const fetchWaitersMax = 10_000

export class Fetches {
  readonly #reads: Reads
  readonly #rejections: ConfirmedRejections
  readonly #watching = new FetchWaiters(fetchWaitersMax)
  /** For committed messages: an open transaction wakes none of them, however much it writes. */
  readonly #watchingStable = new FetchWaiters(fetchWaitersMax)

  constructor (reads: Reads, rejections: ConfirmedRejections) {
    this.#reads = reads
    this.#rejections = rejections
  }

  receive (fetch: Fetch, out: Outbox): void {
    const committedOnly = fetch.committedOnly === true
    const end = committedOnly ? this.#reads.visibleLastStableOffset : this.#reads.visibleEnd
    const watching = committedOnly ? this.#watchingStable : this.#watching
    const waits = end <= fetch.beyond && this.#reads.fetchProblem(fetch) === ErrorCode.NONE
    if (waits && watching.add(fetch)) return
    if (this.#reads.isBeyond(fetch)) this.#rejections.reject(fetch, out)
    else this.#reads.respondToFetch(fetch, out)
  }

  epochEnd (request: EpochEnd, out: Outbox): void {
    if (this.#reads.isFutureEpoch(request)) this.#rejections.reject(request, out)
    else this.#reads.epochEnd(request, out)
  }

  unwatch ({ replyTo, correlation }: Unwatch): void {
    this.#watching.remove(replyTo, correlation)
    this.#watchingStable.remove(replyTo, correlation)
    this.#rejections.remove(replyTo, correlation)
  }

  /** The high watermark may have moved, or what is durable. */
  advanced (out: Outbox): void {
    for (const fetch of this.#watching.take(this.#reads.visibleEnd)) this.#reads.respondToFetch(fetch, out)
    for (const fetch of this.#watchingStable.take(this.#reads.visibleLastStableOffset)) {
      this.#reads.respondToFetch(fetch, out)
    }
  }

  deposed (out: Outbox): void {
    for (const fetch of [...this.#watching.takeAll(), ...this.#watchingStable.takeAll()]) {
      this.#reads.respondToFetch(fetch, out)
    }
  }

  /** @param confirmed  this leads, so what is asked for is not there */
  respondRejected (rejected: Fetch | EpochEnd, confirmed: boolean, out: Outbox): void {
    if (rejected.kind === 'fetch') this.#reads.respondToFetch(rejected, out, confirmed)
    else this.#reads.epochEnd(rejected, out, confirmed)
  }
}
