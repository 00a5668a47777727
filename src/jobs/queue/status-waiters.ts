/**
 * Implements `waitFor`. Each call reads the job's status before it waits, so it cannot miss a job that has finished
 * already. A storage without long polling is read periodically, and at once when this queue finishes the job.
 */
import { systemClock } from '../../base/clock.ts'
import { BoundedMap } from '../../base/collections/bounded.ts'
import { startDeadline } from '../../client/deadlines.ts'
import { invalidArgument, RingMQError, shown } from '../../client/errors/error.ts'
import { programSleep, startProgramTimer } from '../../client/timers.ts'
import { checkedDuration, checkedId, checkOptions, rejection } from './arguments.ts'
import type { WaitForOptions } from '../job-status.ts'
import { pollMs, StatusPolls, type StatusWatcher } from '../storage/status-polls.ts'
import { isUnfinished, type JobStorage } from '../storage/storage.ts'
import type { StoredStatus } from '../storage/storage-features.ts'
import { withFeature } from './support.ts'

const waitersMax = 10_000
/** After `waitFor` times out, it reads the status one last time. This is that read's timeout, in case of an outage. */
const lastReadMsMax = 3000

class Waiter implements StatusWatcher {
  readonly id: number
  readonly topic: string | undefined
  readonly result = Promise.withResolvers<StoredStatus>()
  /** `expired`: the time is up, so the next status or error ends the wait. `left`: the wait has ended. */
  state: 'waiting' | 'expired' | 'left' = 'waiting'
  readonly #onProgress: WaitForOptions['onProgress']
  #shown: Buffer | undefined

  constructor (id: number, topic: string | undefined, onProgress: WaitForOptions['onProgress']) {
    this.id = id
    this.topic = topic
    this.#onProgress = onProgress
  }

  onStatus (status: StoredStatus): void {
    const { state, progress } = status
    try {
      if (progress !== undefined && this.#shown?.equals(progress) !== true) this.#onProgress?.(this.#shown = progress)
    } catch (error) {
      return this.fail(error)
    }
    if (state === 'pending' && this.state === 'waiting') return
    this.state = 'left'
    this.result.resolve(status)
  }

  onError (error: RingMQError): void {
    if (this.state !== 'waiting' || error.canRetry !== true) this.fail(error)
  }

  fail (reason: unknown): void {
    this.state = 'left'
    this.result.reject(reason)
  }
}

/** The reason passed to `abort()`. Without one, each abort would create a costly error with a stack trace. */
const ended = 'the wait has ended'

const keepRemedy = "to wait for a job, put it with an option such as keep: '1h'"

const unknownJob = ({ id, topic }: Waiter): RingMQError =>
  new RingMQError(
    'NOT_FOUND',
    `no job ${topic === undefined ? '' : `of ${shown(topic)} `}has the id ${id}: it was never put, or it has ended ` +
      `and is no longer kept; ${keepRemedy}`
  )

const droppedResult = (id: number): RingMQError =>
  new RingMQError(
    'RESULT_DROPPED',
    `job ${id} is done, but its result was above 64 KiB, could not be serialized, or has made room for newer ones; ` +
      'store a large result elsewhere, and return its address'
  )

export class StatusWaiters {
  /** The topics of the latest jobs that this queue has put with `keep`, so that a wait need look up neither fact. */
  readonly keptJobs = new BoundedMap<number, string>(waitersMax)
  readonly #storage: JobStorage
  readonly #byJob = new Map<number, Set<Waiter>>()
  readonly #polls: StatusPolls
  #count = 0
  #isClosed = false

  constructor (storage: JobStorage) {
    this.#storage = storage
    this.#polls = new StatusPolls(storage)
  }

  /**
   * @param topic  the only topic whose jobs the caller may see
   * @throws RingMQError  TOO_MANY_WAITING; CLOSED; the signal's reason; an error of the storage that persists
   */
  async wait (id: number, options: WaitForOptions, topic?: string): Promise<StoredStatus> {
    checkOptions(options, ['timeout', 'signal', 'onProgress'])
    checkedId(id)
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
    withFeature(this.#storage, 'results')
    const waiter = new Waiter(id, topic, onProgress)
    if (timeoutMs === 0) waiter.state = 'expired'
    const waiters = this.#byJob.get(id) ?? new Set()
    this.#byJob.set(id, waiters.add(waiter))
    this.#count++
    const waiting = this.#storage.canWait === true && onProgress === undefined ? new AbortController() : undefined
    const abort = (): void => {
      waiter.fail(signal!.reason)
      waiting?.abort(ended)
    }
    signal?.addEventListener('abort', abort)
    let cancelTimeout = startProgramTimer(timeoutMs, () => {
      waiter.state = 'expired'
      if (waiting === undefined) return this.#polls.refresh(waiter)
      waiting.abort(ended)
      if (timeoutMs === 0) return
      cancelTimeout = startDeadline(systemClock.monotonicMs() + lastReadMsMax, () => {
        const message = `the wait for job ${id} has timed out, and the storage does not respond`
        waiter.fail(new RingMQError('UNAVAILABLE', message, { canRetry: true }))
      })
    })
    if (waiting === undefined) {
      this.#polls.add(waiter)
      this.#polls.refresh(waiter)
    } else {
      this.#watch(waiter, waiting.signal).catch(error => waiter.fail(error))
    }
    const checking = this.keptJobs.has(id) ? undefined : this.#checkKept(waiter)
    checking?.catch(error => {
      waiter.fail(error)
      waiting?.abort(ended)
    })
    try {
      const status = await waiter.result.promise
      if (status.state === 'unknown') throw unknownJob(waiter)
      if (status.isResultDropped === true) throw droppedResult(id)
      if (status.state !== 'done' && status.state !== 'cancelled') await checking
      return status
    } finally {
      cancelTimeout()
      signal?.removeEventListener('abort', abort)
      if (this.#isClosed) waiting?.abort(ended)
      this.#polls.remove(waiter)
      this.#count--
      if (waiters.delete(waiter) && waiters.size === 0) this.#byJob.delete(id)
    }
  }

  /** Reads the job's status again, because this queue has changed the job. */
  wake (id: number): void {
    if (this.#count === 0 || this.#storage.canWait === true) return
    for (const waiter of this.#byJob.get(id) ?? []) this.#polls.refresh(waiter)
  }

  /** Rejects all waits with this error. */
  close (error: unknown): void {
    this.#isClosed = true
    for (const waiters of this.#byJob.values()) for (const waiter of waiters) waiter.fail(error)
  }

  /** Refuses a job that will leave no trace, even while it runs, so that the mistake shows at the first try. */
  async #checkKept (waiter: Waiter): Promise<void> {
    const { id, topic } = waiter
    for (;; await programSleep(pollMs)) {
      try {
        const job = await this.#storage.find(id, topic)
        if (job === undefined || job.topic !== (topic ?? job.topic) || !isUnfinished(job) || job.keepsResult) return
        throw rejection(`job ${id} was put without keep, so nobody can learn how it ends; ${keepRemedy}`)
      } catch (error) {
        if (waiter.state !== 'waiting' || (error as RingMQError).canRetry !== true) throw error
      }
    }
  }

  async #watch (waiter: Waiter, signal: AbortSignal): Promise<void> {
    const topicToCheck = this.keptJobs.get(waiter.id) === waiter.topic ? undefined : waiter.topic
    while (waiter.state !== 'left') {
      const startedMs = systemClock.monotonicMs()
      const waiting = waiter.state === 'waiting' ? signal : undefined
      await this.#storage.status!(waiter.id, waiting, topicToCheck).then(status => {
        // An aborted long poll returns `pending` even if the storage is down. Ignore that, and read the status again.
        if (waiting?.aborted !== true || status.state !== 'pending') waiter.onStatus(status)
      }, error => waiter.onError(error))
      // Calls start at least `pollMs` apart, so after a long poll the storage is asked again at once.
      if (waiter.state === 'waiting') {
        await programSleep(Math.max(0, startedMs + pollMs - systemClock.monotonicMs()), signal)
      }
    }
  }
}
