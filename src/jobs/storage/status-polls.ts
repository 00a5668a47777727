/** Polls the statuses of many jobs together, so that the storage can read them with a few requests. */
import { systemClock } from '../../base/clock.ts'
import type { RingMQError } from '../../client/errors/error.ts'
import type { JobStorage } from './storage.ts'
import type { StoredStatus } from './storage-features.ts'

export interface StatusWatcher {
  readonly id: number
  readonly topic?: string | undefined
  onStatus(status: StoredStatus): void
  onError(error: RingMQError): void
}

export const pollMs = 200
/** Slow polls pause longer, up to this time, so that they leave most of the storage's time to its other users. */
const pauseMsMax = 800

export class StatusPolls {
  readonly #storage: JobStorage
  readonly #watchers = new Set<StatusWatcher>()
  /** The watchers of the next read. Only one read is in flight, so no watcher sees a status go back. */
  readonly #due = new Set<StatusWatcher>()
  #reading: Promise<void> | undefined
  #isPolling = false

  /** Only a storage with results can have watchers. */
  constructor (storage: JobStorage) {
    this.#storage = storage
  }

  add (watcher: StatusWatcher): void {
    this.#watchers.add(watcher)
    if (!this.#isPolling) this.#pollIn(pollMs)
  }

  remove (watcher: StatusWatcher): void {
    this.#watchers.delete(watcher)
    this.#due.delete(watcher)
  }

  /** Reads a status before the next poll. */
  refresh (watcher: StatusWatcher): void {
    this.#due.add(watcher)
    this.#reading ??= this.#readDue()
  }

  /** The timer does not keep the process alive, because it outlasts the last watcher. */
  #pollIn (ms: number): void {
    this.#isPolling = this.#watchers.size > 0
    if (this.#isPolling) setTimeout(async () => await this.#poll(), ms).unref()
  }

  async #poll (): Promise<void> {
    const startedMs = systemClock.monotonicMs()
    const earlier = this.#reading
    for (const watcher of this.#watchers) this.refresh(watcher)
    await earlier
    await this.#reading
    this.#pollIn(Math.max(pollMs, Math.min(pauseMsMax, 4 * (systemClock.monotonicMs() - startedMs))))
  }

  async #readDue (): Promise<void> {
    // The calls that a program makes in one go share the read.
    await undefined
    const watchers = [...this.#due]
    this.#due.clear()
    await Promise.all(watchers.map(watcher => this.#read(watcher)))
    this.#reading = this.#due.size > 0 ? this.#readDue() : undefined
  }

  async #read (watcher: StatusWatcher): Promise<void> {
    try {
      const status = await this.#storage.status!(watcher.id, undefined, watcher.topic)
      if (this.#watchers.has(watcher)) watcher.onStatus(status)
    } catch (error) {
      if (this.#watchers.has(watcher)) watcher.onError(error as RingMQError)
    }
  }
}
