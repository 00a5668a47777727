/**
 * The workers that wait for a job. They wait in groups ("lines"), which share their requests for jobs ("claims").
 *
 * ```
 *  storage              lines               a line claims
 *  most storages        one                 in rounds; between rounds it sleeps until a job may be due, or until
 *                                           the next poll for jobs from other processes
 *  with waiting claims  one for each list   continuously; a worker that leaves ends the claim, and one that joins
 *  (brokers)            of topics           is served by the next claim
 * ```
 *
 * If a wait ends while its claim is in flight, the worker still gets the response, including any job. After an abort or
 * a stop it waits only briefly for that response, and jobs that arrive later are released.
 *
 * An aborted long poll returns no jobs even if the storage is unreachable, so it does not prove that there are none.
 * When a worker's wait times out, the storage is therefore asked once more, without waiting.
 */
import { BoundedSet } from '../../base/collections/bounded.ts'
import { cryptoRandom, uuidHex } from '../../base/prng.ts'
import { hasFakeTimers } from '../../base/host/program-time.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { EventLoopTurns } from '../../client/consumer/event-loop-turns.ts'
import { JobLease } from '../../client/jobs/job-lease.ts'
import { startProgramTimer } from '../../client/timers.ts'
import type { Job } from '../job.ts'
import { reactMsMax } from '../stopping.ts'
import type { JobStorage, LastOutcome } from '../storage/storage.ts'
import { noteSweepFailure } from './sweeps.ts'

export interface WaitOptions {
  readonly timeoutMs?: number | undefined
  readonly signal?: AbortSignal | undefined
  /** If true, an aborted call waits for its pending request, so that no job gets reserved after the call returns. */
  readonly awaitsClaim?: boolean
}

interface Worker {
  readonly topics: readonly string[]
  /** Workers in the same group want the same topics, so one claim serves them all. */
  readonly group: string
  /** The maximum number of jobs that the worker takes. */
  readonly count: number
  readonly resolve: (jobs: Job[]) => void
  readonly reject: (reason: unknown) => void
  isExpired: boolean
  /** Whether the timeout is 0. */
  readonly isImmediate: boolean
  /** Resolves or rejects the worker's call without jobs. It is set when the call is aborted or the queue stops. */
  end: (() => void) | undefined
  /**
   * Whether the worker awaits the storage's response to a request for jobs. It starts as true, so that each call asks
   * at least once, however short its timeout.
   */
  isRequested: boolean
  /** Cancels the timer that limits how long an aborted or stopped call still waits for the storage's response. */
  cancelLeaving: (() => void) | undefined
}

interface Line {
  readonly name: string
  readonly workers: Set<Worker>
  cancelTimer: (() => void) | undefined
  inFlight: Promise<void> | undefined
  mustRetry: boolean
  /** Aborts the long poll for jobs that these workers share. */
  waking: AbortController | undefined
}

const workersMax = 10_000
const claimJobsMax = 1000
const drainedMax = 1000
/** The interval for polling jobs that other processes have put. */
const pollMs = 200
/** Passed to `abort()` to end a long poll. Without an argument, each call would create a costly error object. */
const changed = 'the waiting workers have changed'

export class WaitingWorkers {
  /** Whether the latest request for jobs has succeeded. */
  isAnswered = false
  readonly #storage: JobStorage
  readonly #onReserved: (job: Job, lease: JobLease) => void
  /** Returns a job to the storage if it was reserved for a worker that has stopped waiting. */
  readonly #release: (job: Job) => void
  readonly #lines = new Map<string, Line>()
  readonly #turns = new EventLoopTurns()
  /** The topics whose latest claim has left a worker without a job. */
  readonly #drained = new BoundedSet<string>(drainedMax)
  #count = 0
  readonly #instanceId = uuidHex(cryptoRandom)
  #claims = 0

  constructor (storage: JobStorage, onReserved: (job: Job, lease: JobLease) => void, release: (job: Job) => void) {
    this.#storage = storage
    this.#onReserved = onReserved
    this.#release = release
  }

  /**
   * Resolves as soon as there are jobs, or with no jobs when the timeout expires.
   *
   * @param topics  sorted, without duplicates
   * @param count   the maximum number of jobs
   * @throws RingMQError  TOO_MANY_WAITING; the signal's reason; any error of the storage
   */
  async wait (topics: readonly string[], count: number, options: WaitOptions): Promise<Job[]> {
    const { timeoutMs, signal, awaitsClaim = false } = options
    signal?.throwIfAborted()
    if (this.#count >= workersMax) {
      throw new RingMQError('TOO_MANY_WAITING', `${workersMax} calls of reserve are already waiting`, {
        canRetry: true
      })
    }
    const { promise, resolve, reject } = Promise.withResolvers<Job[]>()
    const group = JSON.stringify(topics)
    const canWait = this.#storage.canWait === true
    const worker: Worker = {
      topics,
      group,
      count,
      resolve,
      reject,
      isExpired: canWait && timeoutMs === 0,
      isImmediate: timeoutMs === 0,
      end: undefined,
      isRequested: true,
      cancelLeaving: undefined
    }
    const line = this.#lineOf(group)
    line.workers.add(worker)
    this.#count++
    const expire = (): void => {
      worker.isExpired = true
      if (canWait) line.waking?.abort(changed)
      else if (!worker.isRequested) this.#remove(line, worker, () => resolve([]))
    }
    const cancelTimeout = timeoutMs === undefined ? undefined : startProgramTimer(timeoutMs, expire)
    const fail = (): void => reject(signal!.reason)
    const abort = (): void => awaitsClaim ? this.#end(line, worker, fail) : this.#leave(line, worker, fail)
    signal?.addEventListener('abort', abort, { once: true })
    // The poll in flight ends as soon as there is a job, so a worker that may wait need not end it.
    if (!canWait || worker.isImmediate || line.inFlight === undefined) this.#wake(line)
    try {
      return await promise
    } finally {
      cancelTimeout?.()
      signal?.removeEventListener('abort', abort)
    }
  }

  /** Whether workers already wait in vain for this topic, as far as this queue knows. */
  isDrained (topic: string): boolean {
    return this.#drained.has(topic)
  }

  /** Reserves jobs with a new token, and tells the queue that it holds them. */
  async claim (topics: readonly string[], count: number, waiting?: AbortSignal, after?: LastOutcome): Promise<Job[]> {
    const [storage, token, lease] = [this.#storage, `${this.#instanceId}-${++this.#claims}`, new JobLease()]
    const claimed = await (after !== undefined && storage.claimAfter !== undefined
      ? storage.claimAfter(topics[0]!, count, token, after)
      : storage.claim(topics, count, token, waiting))
    const jobs = claimed.map(job => ({ ...job, token }))
    for (const job of jobs) this.#onReserved(job, lease)
    return jobs
  }

  /** Asks the storage for jobs again, because a job may be ready now or due sooner than expected. */
  wake (): void {
    // A storage with long polling responds by itself when a job becomes ready.
    if (this.#storage.canWait !== true) { for (const line of this.#lines.values()) this.#wake(line) }
  }

  /** Ends the waits of all workers, and resolves when no request for jobs is in flight any more. */
  async endAll (): Promise<void> {
    const lines = [...this.#lines.values()]
    for (const line of lines) for (const worker of line.workers) this.#leave(line, worker, () => worker.resolve([]))
    await Promise.all(lines.map(async line => await line.inFlight))
  }

  #lineOf (group: string): Line {
    const name = this.#storage.canWait === true ? group : ''
    let line = this.#lines.get(name)
    if (line === undefined) {
      this.#lines.set(
        name,
        line = {
          name,
          workers: new Set(),
          cancelTimer: undefined,
          inFlight: undefined,
          mustRetry: false,
          waking: undefined
        }
      )
    }
    return line
  }

  #wake (line: Line): void {
    line.mustRetry = true
    line.waking?.abort(changed)
    if (line.workers.size > 0) line.inFlight ??= this.#request(line)
  }

  #end (line: Line, worker: Worker, end: () => void): void {
    worker.end ??= end
    if (worker.isRequested) line.waking?.abort(changed)
    else this.#remove(line, worker, worker.end)
  }

  #leave (line: Line, worker: Worker, end: () => void): void {
    if (!line.workers.has(worker)) return
    worker.cancelLeaving ??= startProgramTimer(reactMsMax, () => this.#remove(line, worker, worker.end!))
    this.#end(line, worker, end)
  }

  #remove (line: Line, worker: Worker, settle: () => void): void {
    if (!line.workers.delete(worker)) return
    this.#count--
    worker.cancelLeaving?.()
    if (line.workers.size === 0) line.cancelTimer?.()
    settle()
  }

  async #request (line: Line): Promise<void> {
    const { canWait, isShared } = this.#storage
    line.cancelTimer?.()
    let waitMs = Infinity
    while (line.workers.size > 0 && (line.mustRetry || waitMs === 0)) {
      // Yield now and then: a storage in memory responds without I/O, so a backlog would block the event loop.
      // A test that advances fake timers, however, expects the due jobs to start without a real turn.
      if (this.#turns.isDue() && !hasFakeTimers()) {
        await this.#turns.next()
        continue
      }
      line.mustRetry = false
      waitMs = await this.#round(line)
    }
    line.inFlight = undefined
    if (canWait === true) this.#lines.delete(line.name)
    const sleepMs = Math.min(waitMs, isShared ? pollMs : Infinity)
    if (line.workers.size > 0 && sleepMs < Infinity) {
      line.cancelTimer = startProgramTimer(Math.ceil(sleepMs), () => this.#wake(line))
    }
  }

  /** Tries once to reserve jobs for these workers. Returns how many milliseconds to wait before trying again. */
  async #round (line: Line): Promise<number> {
    const groups = [...Map.groupBy(line.workers, worker => worker.group).values()]
    if (this.#storage.canWait === true) {
      line.waking = line.workers.values().some(({ isExpired }) => isExpired) ? undefined : new AbortController()
      // If a worker was aborted or stopped, it needs a response at once, so the request must not long-poll.
      if (line.workers.values().some(({ end }) => end !== undefined)) line.waking?.abort(changed)
      await this.#claimFor(line, groups[0]!)
      return 0
    }
    const topics = [...new Set(groups.flatMap(([worker]) => worker!.topics))]
    const sweeping = this.#storage.sweepsInClaims === true ? undefined : this.#sweep(topics)
    const ttrsMs = await Promise.all(groups.map(async workers => await this.#claimFor(line, workers)))
    // A short claim needs a sweep even if its workers have left, or a program that only polls would run no schedules.
    const isShort = line.workers.size > 0 || (this.isAnswered && topics.some(topic => this.isDrained(topic)))
    return Math.min(await (sweeping ?? (isShort ? this.#sweep(topics) : Infinity)), ...ttrsMs)
  }

  async #sweep (topics: readonly string[]): Promise<number> {
    return await this.#storage.sweep(topics).catch((error: RingMQError) => {
      noteSweepFailure(error)
      return pollMs
    })
  }

  /** Reserves jobs for the workers. Returns the jobs' shortest time to run, after which one may be ready again. */
  async #claimFor (line: Line, workers: readonly Worker[]): Promise<number> {
    for (const worker of workers) worker.isRequested = true
    try {
      const wanted = workers.reduce((sum, { count }) => sum + count, 0)
      const waiting = line.waking?.signal
      const { topics } = workers[0]!
      const found = await this.claim(topics, Math.min(wanted, claimJobsMax), waiting)
      this.isAnswered = true
      const mayHaveMore = found.length === claimJobsMax
      if (mayHaveMore) line.mustRetry = true
      if (found.length === wanted || mayHaveMore) this.#drained.delete(topics[0]!)
      else this.#drained.add(topics[0]!)
      let given = 0
      for (const worker of workers) {
        if (!line.workers.has(worker)) continue
        const jobs = found.slice(given, given += worker.count)
        if (jobs.length > 0) this.#remove(line, worker, () => worker.resolve(jobs))
        // This worker got no job and is about to time out. Ask again: the storage may not have returned all ready jobs.
        else if (found.length > 0 && (worker.isExpired || worker.isImmediate) && worker.end === undefined) {
          line.mustRetry = true
        } else if (!mayHaveMore) {
          worker.isRequested = false
          if (worker.end !== undefined) this.#remove(line, worker, worker.end)
          else if (worker.isExpired && waiting === undefined) this.#remove(line, worker, () => worker.resolve([]))
        }
      }
      for (const job of found.slice(given)) this.#release(job)
      return Math.min(Infinity, ...found.map(job => job.ttrMs))
    } catch (error) {
      this.isAnswered = false
      for (const worker of workers) {
        this.#remove(line, worker, worker.cancelLeaving === undefined ? () => worker.reject(error) : worker.end!)
      }
      return Infinity
    }
  }
}
