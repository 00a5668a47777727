/**
 * The calls that wait until a job is no longer pending. Each one reads the status before it waits, so it cannot miss a
 * job that has finished earlier. A storage that cannot wait is polled, and at once when this queue finishes the job.
 */
import { systemClock } from '../base/clock.ts'
import { invalidArgument, RingMQError } from '../client/errors/error.ts'
import { sleep, startTimer, untilAborted } from '../client/timers.ts'
import { checkedCount, checkedDuration, checkOptions } from './arguments.ts'
import type { WaitForOptions } from './job-status.ts'
import type { JobStorage } from './storage.ts'
import type { StoredStatus } from './storage-features.ts'
import { withFeature } from './support.ts'

const waitersMax = 10_000
const pollMs = 200

interface Waiter {
  /** Aborted to end the current wait or pause. */
  waking: AbortController
  isOver: boolean
}

export class StatusWaiters {
  readonly #storage: JobStorage
  readonly #byJob = new Map<number, Set<Waiter>>()
  readonly #closing = new AbortController()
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
    // Each call gets its own signal, because thousands of listeners on a shared one would be slow to remove.
    const leaving = AbortSignal.any(signal === undefined ? [this.#closing.signal] : [this.#closing.signal, signal])
    leaving.throwIfAborted()
    const waiter: Waiter = { waking: new AbortController(), isOver: timeoutMs === 0 }
    const end = (): void => {
      waiter.isOver = true
      wake(waiter)
    }
    const waiters = this.#byJob.get(id) ?? new Set()
    this.#byJob.set(id, waiters.add(waiter))
    this.#count++
    const cancelTimeout = startTimer(timeoutMs, end)
    try {
      const status = await untilAborted(this.#watch(id, waiter, leaving, onProgress), leaving)
      if (status === undefined) throw leaving.reason
      return status
    } finally {
      cancelTimeout()
      end()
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
    this.#closing.abort(error)
  }

  /** @returns undefined if the caller has left */
  async #watch (
    id: number,
    waiter: Waiter,
    leaving: AbortSignal,
    onProgress: WaitForOptions['onProgress']
  ): Promise<StoredStatus | undefined> {
    const storage = withFeature(this.#storage, 'results')
    const canWait = this.#storage.canWait === true && onProgress === undefined
    let shown: Buffer | undefined
    while (!leaving.aborted) {
      const { signal } = waiter.waking = new AbortController()
      const startedMs = systemClock.monotonicMs()
      const status = await storage.status(id, canWait && !waiter.isOver ? signal : undefined).catch(error => {
        if (waiter.isOver || (error as RingMQError).canRetry !== true) throw error
      })
      if (status?.progress !== undefined && shown?.equals(status.progress) !== true && !leaving.aborted) {
        onProgress?.(shown = status.progress)
      }
      if (status !== undefined && (status.state !== 'pending' || waiter.isOver)) return status
      // The time of the call counts as a pause, so a storage that has waited is asked again at once.
      await sleep(Math.max(0, startedMs + pollMs - systemClock.monotonicMs()), signal)
    }
    return undefined
  }
}

/** The reason is explicit, because each abort would otherwise create an error with a stack trace. */
const wake = (waiter: Waiter): void => waiter.waking.abort('the wait has changed')
