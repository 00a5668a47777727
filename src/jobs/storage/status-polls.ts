/** Polls the statuses of many jobs together, so that the storage can read them with a few requests. */
import { systemClock } from '../../base/clock.ts'
import { programTimeout } from '../../base/host/program-time.ts'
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
/** The longest pause between polls. After a slow poll the pause grows, to leave the storage time for other calls. */
const pauseMsMax = 800

export class StatusPolls {
  readonly #storage: JobStorage
  readonly #watchers = new Set<StatusWatcher>()
  /** The watchers that the next read serves. Reads never overlap, so an older status cannot follow a newer one. */
  readonly #due = new Set<StatusWatcher>()
  #reading: Promise<void> | undefined
  #isPolling = false

  /** Watchers may be added only if the storage implements the optional method `status`. */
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

  /** Reads the status of the watcher's job as soon as possible, without waiting for the next poll. */
  refresh (watcher: StatusWatcher): void {
    this.#due.add(watcher)
    this.#reading ??= this.#readDue()
  }

  /** Plans the next poll. Its timer stays when the last watcher leaves, so it must not keep the process alive. */
  #pollIn (ms: number): void {
    this.#isPolling = this.#watchers.size > 0
    if (this.#isPolling) programTimeout(async () => await this.#poll(), ms, false)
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
    // Wait for a microtask, so that all watchers that are refreshed synchronously share this read.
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
