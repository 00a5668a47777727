/**
 * Handles fetches and requests for offsets. A reply may have to wait until there is something to read, or until this
 * replica has confirmed that it still leads.
 */
import { assert } from '../../../base/assert.ts'
import type { Message, Outbox } from '../../../runtime/actor.ts'
import type { ConfirmedRejections } from '../writing/confirmed-rejections.ts'
import type { ColdReads } from '../archive/cold-reads.ts'
import { FetchWaiters } from './fetch-waiters.ts'
import type { EpochEnd, Fetch, ListOffset, Unwatch } from '../messages.ts'
import type { Reads } from './reads.ts'

/** The maximum number of fetches that wait at one partition. */
const fetchWaitersMax = 20_000
/** The maximum number of searches by time that wait at one partition. Further ones are told to retry. */
const searchesMax = 1000

export interface ArchiveDownloaded extends Message {
  readonly kind: 'archive-thawed'
}

export class Fetches {
  readonly #reads: Reads
  readonly #rejections: ConfirmedRejections
  readonly #subscriptions: FetchWaiters
  /** Searches by time, each of which waits until the log's files reach its `end`. */
  readonly #searches: Array<{ readonly request: ListOffset, readonly end: number }> = []

  constructor (reads: Reads, rejections: ConfirmedRejections) {
    this.#reads = reads
    this.#rejections = rejections
    this.#subscriptions = new FetchWaiters(reads, fetchWaitersMax)
  }

  receive (fetch: Fetch, out: Outbox): void {
    this.#reads.reached(fetch.passed?.end ?? fetch.offset)
    if (fetch.beyond >= 0 && !this.#reads.hasDownloaded(fetch) && this.#subscriptions.add(fetch)) return
    if (this.#reads.isBeyond(fetch)) this.#rejections.reject(fetch, out)
    else this.#reads.respondToFetch(fetch, out)
  }

  epochEnd (request: EpochEnd, out: Outbox): void {
    if (this.#reads.isFutureEpoch(request)) this.#rejections.reject(request, out)
    else this.#reads.epochEnd(request, out)
  }

  listOffset (request: ListOffset, out: Outbox): void {
    if (request.confirmsLeader === true) this.#rejections.reject(request, out)
    else this.#listWhenWritten(request, out)
  }

  #listWhenWritten (request: ListOffset, out: Outbox): void {
    const end = this.#reads.searchedEnd(request)
    if (end <= this.#reads.readableEnd) this.#reads.listOffset(request, out)
    else if (this.#searches.length < searchesMax) this.#searches.push({ request, end })
    else this.#reads.listOffset(request, out, true)
  }

  unsubscribe ({ replyTo, correlation }: Unwatch): void {
    this.#subscriptions.remove(replyTo, correlation)
    this.#rejections.remove(replyTo, correlation)
  }

  /** Wakes waiting requests after the log's start or readable end, or the leader, may have changed. */
  advanced (out: Outbox): void {
    while (this.#searches.length > 0 && this.#searches[0]!.end <= this.#reads.readableEnd) {
      this.#reads.listOffset(this.#searches.shift()!.request, out)
    }
    this.#subscriptions.wake(out)
  }

  useArchive (cold: ColdReads, out: Outbox): void {
    this.#reads.cold = cold
    out.effect({
      run: post => {
        cold.onProgress = () => post<ArchiveDownloaded>({ kind: 'archive-thawed' })
      }
    })
    this.downloaded(out)
  }

  /** Wakes the fetches whose downloads have ended, and keeps those of the others going. */
  downloaded (out: Outbox): void {
    this.#subscriptions.wake(out, fetch => this.#reads.hasDownloaded(fetch))
  }

  deposed (out: Outbox): void {
    for (const { request } of this.#searches.splice(0)) this.#reads.listOffset(request, out, true)
    this.#subscriptions.wake(out)
  }

  /** Answers a request that waited for a leadership check. `confirmed` says whether this replica still leads. */
  respondRejected (rejected: Fetch | EpochEnd | ListOffset, confirmed: boolean, out: Outbox): void {
    if (rejected.kind === 'fetch') this.#reads.respondToFetch(rejected, out, confirmed)
    else if (rejected.kind === 'epoch-end') this.#reads.epochEnd(rejected, out, confirmed)
    else if (confirmed) this.#listWhenWritten(rejected, out)
    else this.#reads.listOffset(rejected, out, true)
  }

  /** @param isLeading  whether this replica leads, and has acted on all that it has committed */
  checkInvariants (isLeading: boolean): void {
    this.#subscriptions.checkInvariants(isLeading)
    assert(this.#searches.length <= searchesMax, 'the waiting searches by time are bounded')
    if (!isLeading) return
    const ends = [this.#reads.readableEnd + 1, ...this.#searches.map(({ end }) => end)]
    assert(ends.every((end, index) => end <= (ends[index + 1] ?? end)), 'searches wait in order, for unwritten batches')
  }
}
