/** Holds fetches for as long as a reply would tell their senders nothing new; see docs/internals/network.md. */
import { assert } from '../../../base/assert.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { Fetch } from '../messages.ts'
import type { Reads } from './reads.ts'

type Source = Pick<Reads, 'hasNews' | 'respondToFetch'>

export class FetchWaiters {
  readonly #waiters: Fetch[] = []
  readonly #reads: Source
  readonly #max: number

  /** @param max  the maximum number of waiting fetches; further ones get an immediate reply */
  constructor (reads: Source, max: number) {
    this.#reads = reads
    this.#max = max
  }

  /** Returns false if the fetch needs a reply now, because there is news for it or too many are waiting. */
  add (fetch: Fetch): boolean {
    if (this.#waiters.length >= this.#max || this.#reads.hasNews(fetch)) return false
    this.#waiters.push(fetch)
    return true
  }

  remove (replyTo: number, correlation: number): void {
    const i = this.#waiters.findIndex(waiter => waiter.replyTo === replyTo && waiter.correlation === correlation)
    if (i >= 0) this.#waiters.splice(i, 1)
  }

  /** Replies to the fetches for which there is news. Few wait here, because each thread sends equal ones once. */
  wake (out: Outbox, isDue?: (fetch: Fetch) => boolean): void {
    const waiters = this.#waiters
    let kept = 0
    for (const fetch of waiters) {
      if (this.#reads.hasNews(fetch) || isDue?.(fetch) === true) this.#reads.respondToFetch(fetch, out)
      else waiters[kept++] = fetch
    }
    while (waiters.length > kept) waiters.pop()
  }

  /** @param isLeading  whether this replica leads, and has acted on all that it has committed */
  checkInvariants (isLeading: boolean): void {
    assert(this.#waiters.length <= this.#max, 'the waiting fetches are bounded')
    // Only new records must wake a fetch at once. The news of another log start may wait for the next event of the log.
    assert(
      !isLeading || !this.#waiters.some(fetch => this.#reads.hasNews({ ...fetch, knownStart: -1 })),
      'no fetch waits for records that it can read'
    )
  }
}
