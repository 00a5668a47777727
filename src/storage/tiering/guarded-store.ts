/** The cluster's folder in the archive's store. It opens the store on demand, and times and counts each request. */
import type { ListedObject, NameSpan, Store } from '../objects/store.ts'
import { type ThreadCounters, metrics, storeOperations } from '../../runtime/metrics/metrics.ts'
import { ArchiveError, failureOf } from './archive-io.ts'
import { Slots } from './slots.ts'

/** Tests lower it. */
export const storeLimits = { requestMs: 60_000 }

export interface GuardedStoreOptions {
  readonly openStore: (signal: AbortSignal) => Promise<Store>
  readonly clusterId: string
  /**
   * For a folder, the most requests in flight. A file operation cannot be aborted, so it keeps its thread of libuv's
   * pool beyond its deadline. Undefined for a bucket.
   */
  readonly folderRequestsMax?: number | undefined
  /** Calls back once after `delayMs`. Returns a function that cancels the call. */
  readonly later: (delayMs: number, callback: () => void) => () => void
  readonly metrics: ThreadCounters
}

export class GuardedStore implements Store {
  readonly #options: GuardedStoreOptions
  readonly #folder: string
  readonly #reads: Slots
  readonly #writes: Slots
  #opening: Promise<Store> | undefined
  #store: Store | undefined
  readonly #inFlight = new Set<AbortController>()
  #isClosed = false

  constructor (options: GuardedStoreOptions) {
    const half = (options.folderRequestsMax ?? Infinity) / 2
    this.#options = options
    this.#folder = `${options.clusterId}/`
    this.#reads = new Slots(Math.ceil(half))
    this.#writes = half < 1 ? this.#reads : new Slots(Math.floor(half))
  }

  /** The setting itself is never shown, because a user may have put a secret into it. */
  get url (): string {
    return this.#store === undefined ? "the archive's store" : `${this.#store.url}/${this.#options.clusterId}`
  }

  async put (name: string, parts: readonly Uint8Array[], _signal?: AbortSignal, replaces?: boolean): Promise<void> {
    const store = await this.#begin('put')
    await this.#inTime(this.#writes, signal => store.put(this.#folder + name, parts, signal, replaces))
    this.#options.metrics.add(metrics.archiveSentBytes, parts.reduce((sum, part) => sum + part.length, 0))
  }

  async get (name: string, _signal?: AbortSignal, spare?: Uint8Array): Promise<Uint8Array | undefined> {
    const store = await this.#begin('get')
    const bytes = await this.#inTime(this.#reads, signal => store.get(this.#folder + name, signal, spare))
    this.#options.metrics.add(metrics.archiveReceivedBytes, bytes?.length ?? 0)
    return bytes
  }

  /** The deadline applies to each step, because a listing may have any length. */
  async *list (folder: string, _signal?: AbortSignal, span?: NameSpan): AsyncIterable<ListedObject> {
    const store = await this.#begin('list')
    const ended = new AbortController()
    const within = span && { after: this.#folder + span.after, before: this.#folder + span.before }
    const listing = store.list(this.#folder + folder, ended.signal, within)[Symbol.asyncIterator]()
    try {
      for (;;) {
        const step = await this.#inTime(this.#reads, () => listing.next())
        if (step.done === true) return
        yield { ...step.value, name: step.value.name.slice(this.#folder.length) }
      }
    } finally {
      ended.abort()
    }
  }

  async remove (name: string): Promise<void> {
    const store = await this.#begin('remove')
    await this.#inTime(this.#writes, signal => store.remove(this.#folder + name, signal))
  }

  close (): void {
    this.#isClosed = true
    for (const request of this.#inFlight) request.abort(stopping())
    this.#store?.close()
  }

  checkInvariants (): void {
    this.#reads.checkInvariants()
    this.#writes.checkInvariants()
  }

  async #begin (operation: typeof storeOperations[number]): Promise<Store> {
    this.#opening ??= this.#inTime(this.#reads, this.#options.openStore).catch((error: Error) => {
      this.#opening = undefined
      throw new ArchiveError('unavailable', error.message, failureOf(error).outage)
    })
    this.#store = await this.#opening
    this.#options.metrics.add(metrics.archiveRequests, 1, storeOperations.indexOf(operation))
    return this.#store
  }

  /** The slot is held until the request has really ended, so retries cannot pile up on a store that hangs. */
  async #inTime<Result> (slots: Slots, send: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
    if (this.#isClosed) throw stopping()
    const { requestMs } = storeLimits
    const request = new AbortController()
    const { signal } = request
    const cancel = this.#options.later(requestMs, () => {
      const message = `a request to ${this.url} did not end within ${requestMs} ms`
      request.abort(new ArchiveError('unavailable', message, 'unreachable'))
    })
    this.#inFlight.add(request)
    try {
      return await new Promise((resolve, reject) => {
        signal.addEventListener('abort', () => reject(signal.reason))
        slots.acquire(signal).then(() => send(signal).finally(() => slots.release())).then(resolve, reject)
      })
    } finally {
      cancel()
      this.#inFlight.delete(request)
    }
  }
}

const stopping = (): ArchiveError => new ArchiveError('unavailable', 'the broker is stopping')
