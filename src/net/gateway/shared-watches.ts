/**
 * Lets fetches that wait for the same records share one request to their partition. Idle consumers all wait at the end
 * of the log, so a thousand of them then need as many requests as one. Sharing costs a lookup for each partition, so
 * fetches use it only when the budget for waiting requests is spent.
 */
import type { Fetch, Unwatch } from '../../actors/partition/messages.ts'
import type { ActorId } from '../../base/ids.ts'
import type { Message, Reply, RequestBody } from '../../runtime/actor.ts'
import type { Requester } from './requests-in-flight.ts'

/** The longest time for which a fetch may wait. */
export const fetchWaitMsMax = 300_000
/** The most shared requests of a thread. They come on top of the budget. */
export const sharedWatchesMax = 16_384

export interface Watcher {
  readonly requester: Requester
  readonly part: number
  readonly watch: Watch
}

interface Watch {
  readonly key: string
  readonly actor: ActorId
  readonly watchers: Set<Watcher>
  correlation: number
}

/** The part of the gateway that this file needs. */
interface Sender {
  readonly self: ActorId
  readonly now: number
  call(target: ActorId, request: RequestBody<Fetch>, deadlineMs: number, callback: (reply: Reply) => void): number
  forget(correlation: number): void
  tell<M extends Message>(target: ActorId, message: NoInfer<M>): void
}

export class SharedWatches {
  readonly #gateway: Sender
  readonly #watches = new Map<string, Watch>()

  constructor (gateway: Sender) {
    this.#gateway = gateway
  }

  get isFull (): boolean {
    return this.#watches.size >= sharedWatchesMax
  }

  /** Like `Gateway.request`. Returns undefined if the response has already been delivered. */
  join (requester: Requester, part: number, actor: ActorId, fetch: RequestBody<Fetch>): Watcher | undefined {
    const { offset, beyond, bytesMax, leaderEpoch, lastFetchedEpoch, committedOnly, replicaOk } = fetch
    // Fetches join a request only for one period, so that its deadline comes after the end of all their waits.
    const period = Math.floor(this.#gateway.now / fetchWaitMsMax)
    const key = [actor, period, offset, beyond, bytesMax, leaderEpoch, lastFetchedEpoch, committedOnly, replicaOk]
      .join()
    const known = this.#watches.get(key)
    const watch = known ?? { key, actor, watchers: new Set(), correlation: 0 }
    const watcher = { requester, part, watch }
    watch.watchers.add(watcher)
    if (known === undefined) {
      this.#watches.set(key, watch)
      watch.correlation = this.#gateway.call(actor, fetch, 3 * fetchWaitMsMax, reply => this.#respond(watch, reply))
    }
    return watch.watchers.has(watcher) ? watcher : undefined
  }

  leave (watcher: Watcher): void {
    const { key, actor, watchers, correlation } = watcher.watch
    watchers.delete(watcher)
    if (watchers.size > 0 || this.#watches.get(key) !== watcher.watch) return
    this.#watches.delete(key)
    this.#gateway.forget(correlation)
    this.#gateway.tell<Unwatch>(actor, { kind: 'unwatch', replyTo: this.#gateway.self, correlation })
  }

  #respond (watch: Watch, reply: Reply): void {
    if (this.#watches.get(watch.key) === watch) this.#watches.delete(watch.key)
    for (const watcher of watch.watchers) {
      watch.watchers.delete(watcher)
      watcher.requester.handleResponse(watcher.part, reply)
    }
  }
}
