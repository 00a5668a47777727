/** Fetches, and questions about epochs: answered at once, when there is something to read, or when it is certain that this leads. */
import { ErrorCode } from '../../base/domain/error-code.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { ConfirmedRefusals } from './confirmed-refusals.ts'
import { FetchWaiters } from './fetch-waiters.ts'
import type { EpochEnd, Fetch, Unwatch } from './messages.ts'
import type { Reads } from './reads.ts'

/** Fetches that may wait at one partition. */
const fetchWaitersMax = 10_000

export class Fetches {
  readonly #reads: Reads
  readonly #refusals: ConfirmedRefusals
  readonly #watching = new FetchWaiters(fetchWaitersMax)
  /** For committed messages: an open transaction wakes none of them, however much it writes. */
  readonly #watchingStable = new FetchWaiters(fetchWaitersMax)

  constructor (reads: Reads, refusals: ConfirmedRefusals) {
    this.#reads = reads
    this.#refusals = refusals
  }

  receive (fetch: Fetch, out: Outbox): void {
    const committedOnly = fetch.committedOnly === true
    const end = committedOnly ? this.#reads.visibleStableEnd : this.#reads.visibleEnd
    const watching = committedOnly ? this.#watchingStable : this.#watching
    const waits = end <= fetch.beyond && this.#reads.fetchProblem(fetch) === ErrorCode.NONE
    if (waits && watching.add(fetch)) return
    if (this.#reads.isBeyond(fetch)) this.#refusals.refuse(fetch, out)
    else this.#reads.answerFetch(fetch, out)
  }

  epochEnd (question: EpochEnd, out: Outbox): void {
    if (this.#reads.isUnbegun(question)) this.#refusals.refuse(question, out)
    else this.#reads.epochEnd(question, out)
  }

  unwatch ({ replyTo, correlation }: Unwatch): void {
    this.#watching.remove(replyTo, correlation)
    this.#watchingStable.remove(replyTo, correlation)
    this.#refusals.remove(replyTo, correlation)
  }

  /** The high watermark may have moved, or what is durable. */
  advanced (out: Outbox): void {
    for (const fetch of this.#watching.take(this.#reads.visibleEnd)) this.#reads.answerFetch(fetch, out)
    for (const fetch of this.#watchingStable.take(this.#reads.visibleStableEnd)) this.#reads.answerFetch(fetch, out)
  }

  deposed (out: Outbox): void {
    for (const fetch of [...this.#watching.takeAll(), ...this.#watchingStable.takeAll()]) {
      this.#reads.answerFetch(fetch, out)
    }
  }

  /** @param confirmed  this leads, so what is asked for is not there */
  answerRefused (refused: Fetch | EpochEnd, confirmed: boolean, out: Outbox): void {
    if (refused.kind === 'fetch') this.#reads.answerFetch(refused, out, confirmed)
    else this.#reads.epochEnd(refused, out, confirmed)
  }
}
