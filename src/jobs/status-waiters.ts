/**
 * The calls that wait until a job is no longer pending. Each one reads the status before it waits, so it cannot miss a
 * job that has finished earlier. A storage that cannot wait is polled, and at once when this queue finishes the job.
 */
import { systemClock } from '../base/clock.ts'
import { invalidArgument, RingMQError } from '../client/errors/error.ts'
import { sleep, startTimer } from '../client/timers.ts'
import { checkedCount, checkedDuration, checkOptions } from './arguments.ts'
import type { WaitForOptions } from './job-status.ts'
import type { JobStorage } from './storage.ts'
import type { StoredStatus } from './storage-features.ts'
import { withFeature } from './support.ts'

const waitersMax = 10_000
const pollMs = 200

interface Waiter {
  /** Aborted to end the current wait or pause. */
  waking: AbortController | undefined
  /** After its timeout, a waiter takes the next status that it reads. */
  state: 'waiting' | 'expired' | 'left'
  readonly reject: (reason: unknown) => void
}

export class StatusWaiters {
  readonly #storage: JobStorage
  readonly #byJob = new Map<number, Set<Waiter>>()
  #count = 0

  constructor (storage: JobStorage) {
    this.#storage = storage
  }

  /** @throws RingMQError  TOO_MANY_WAITING; CLOSED; the signal's reason; an error of the storage that persists */
  async wait (id: number, options: WaitForOptions): Promise<StoredStatus> {
    checkOptions(options, ['timeout', 'signal', 'onProgress'])
    checkedCount('id', id, Number.MAX_SAFE_INTEGER)
    const timeoutMs = checkedDuration('timeout', options.timeout, 0) ?? Infinity
    const { onProgress, signal } = options
    if (onProgress !== undefined && typeof onProgress !== 'function') {
      throw invalidArgument('onProgress', onProgress, 'a function')
    }
    if (this.#count >= waitersMax) {
      throw new RingMQError('TOO_MANY_WAITING', `${waitersMax} calls of waitFor are already waiting`, {
        canRetry: true
      })
    }
    signal?.throwIfAborted()
    const { promise, resolve, reject } = Promise.withResolvers<StoredStatus>()
    const waiter: Waiter = { waking: undefined, state: timeoutMs === 0 ? 'expired' : 'waiting', reject }
    const waiters = this.#byJob.get(id) ?? new Set()
    this.#byJob.set(id, waiters.add(waiter))
    this.#count++
    const abort = (): void => reject(signal!.reason)
    signal?.addEventListener('abort', abort)
    const cancelTimeout = startTimer(timeoutMs, () => {
      waiter.state = 'expired'
      wake(waiter)
    })
    this.#watch(id, waiter, resolve, onProgress).catch(reject)
    try {
      return await promise
    } finally {
      cancelTimeout()
      signal?.removeEventListener('abort', abort)
      waiter.state = 'left'
      wake(waiter)
      this.#count--
      if (waiters.delete(waiter) && waiters.size === 0) this.#byJob.delete(id)
    }
  }

  /** Reads the job's status again, because this queue has changed the job. */
  wake (id: number): void {
    if (this.#count > 0 && this.#storage.canWait !== true) this.#byJob.get(id)?.forEach(wake)
  }

  /** Rejects all waits with this error. */
  close (error: unknown): void {
    for (const waiters of this.#byJob.values()) for (const { reject } of waiters) reject(error)
  }

  async #watch (
    id: number,
    waiter: Waiter,
    resolve: (status: StoredStatus) => void,
    onProgress: WaitForOptions['onProgress']
  ): Promise<void> {
    const storage = withFeature(this.#storage, 'results')
    const canWait = this.#storage.canWait === true && onProgress === undefined
    const isWaiting = (): boolean => waiter.state === 'waiting'
    const hasLeft = (): boolean => waiter.state === 'left'
    let shown: Buffer | undefined
    while (!hasLeft()) {
      const { signal } = waiter.waking = new AbortController()
      const startedMs = systemClock.monotonicMs()
      const status = await storage.status(id, canWait && isWaiting() ? signal : undefined).catch(error => {
        if (!isWaiting() || (error as RingMQError).canRetry !== true) throw error
      })
      if (status?.progress !== undefined && shown?.equals(status.progress) !== true && !hasLeft()) {
        onProgress?.(shown = status.progress)
      }
      if (status !== undefined && (status.state !== 'pending' || !isWaiting())) {
        waiter.waking = undefined
        return resolve(status)
      }
      // The time of the call counts as a pause, so a storage that has waited is asked again at once.
      await sleep(Math.max(0, startedMs + pollMs - systemClock.monotonicMs()), signal)
    }
  }
}

/** The reason is explicit, because each abort would otherwise create an error with a stack trace. */
const wake = (waiter: Waiter): void => waiter.waking?.abort('the wait has changed')
