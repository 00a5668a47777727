/** Commits the progress of a retrying consumer while its handlers run, one commit at a time in each partition. */
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import type { Reading } from '../consumer/reading.ts'
import { isFinal, isOutage, pauseAfter } from '../consumer/failure-policy.ts'
import { partitionName } from '../consumer/finished-offsets.ts'
import { isGenerationError } from '../consumer/membership/generation.ts'
import { RingMQError } from '../errors/error.ts'
import type { FailureStore, Progress } from './failure-store.ts'
import type { PartitionBacklog } from './partition-backlog.ts'
import type { StartMarks } from './start-marks.ts'

export interface BacklogCommitsOptions {
  readonly onError: (error: unknown) => void
  readonly marks: StartMarks
  readonly store: FailureStore
}

/** Finished messages are committed after this time at the latest, so that less work is repeated after a crash. */
const commitMs = 5000
/** How long to delay a commit that is wanted soon, so that it covers more finished messages. */
export const gatherMs = 100

export class BacklogCommits {
  readonly #reading: Reading
  readonly #options: BacklogCommitsOptions
  readonly #onChange: (backlogs: readonly PartitionBacklog[]) => void
  /** The partitions that have progress to commit. */
  readonly #moved = new Set<PartitionBacklog>()
  readonly #retries = new Map<PartitionBacklog, Promise<void>>()
  #running: Promise<void> | undefined
  /** The partitions of the running commit. */
  #inFlight = new Set<PartitionBacklog>()
  #timer: NodeJS.Timeout | undefined
  #dueAtMs = Infinity
  /** How long the progress in `#moved` may wait for its commit. */
  #delayMsMax = commitMs
  #failure: { readonly error: unknown } | undefined

  /** @param onChange  called after each attempt to commit, with its partitions */
  constructor (
    reading: Reading,
    options: BacklogCommitsOptions,
    onChange: (backlogs: readonly PartitionBacklog[]) => void
  ) {
    this.#reading = reading
    this.#options = options
    this.#onChange = onChange
  }

  get isRunning (): boolean {
    return this.#running !== undefined
  }

  /** The error that stopped all commits. A further commit could skip failed messages that were never stored. */
  get failure (): { readonly error: unknown } | undefined {
    return this.#failure
  }

  fail (error: unknown): void {
    this.#failure ??= { error }
    this.#reading.feed.fail(error)
  }

  /** @param waitMs  the back-off of a failed message, which must be in the retry topic when that ends */
  note (backlog: PartitionBacklog, waitMs?: number): void {
    this.#moved.add(backlog)
    if (waitMs !== undefined) this.#delayMsMax = Math.min(this.#delayMsMax, Math.max(gatherMs, waitMs / 2))
    if (waitMs !== undefined || this.#dueAtMs === Infinity) this.startWithin(this.#delayMsMax)
  }

  /** Schedules a commit within `ms`. The call is ignored while a commit runs, so `onChange` must repeat the call. */
  startWithin (ms: number): void {
    if (this.isRunning || this.#moved.size === 0 || this.#reading.over.aborted) return
    if (ms === 0) return this.#start()
    const dueAtMs = systemClock.monotonicMs() + ms
    if (dueAtMs >= this.#dueAtMs) return
    realTimers.clearTimeout(this.#timer)
    this.#dueAtMs = dueAtMs
    this.#timer = realTimers.setTimeout(() => this.startWithin(0), ms)
  }

  /** Commits each partition that is not retrying a failed commit. Never throws; errors are kept in {@link failure}. */
  async flush (): Promise<void> {
    await this.#running
    this.#start()
    await this.#running
  }

  /** Commits the remaining progress, after the consumer has stopped reading the partitions. */
  async finish (): Promise<void> {
    await this.flush()
    await Promise.all(this.#retries.values())
    await this.flush()
    if (this.#failure !== undefined) throw this.#failure.error
  }

  /** Commits the remaining progress of partitions whose handlers have ended, unless {@link finish} takes over. */
  async release (backlogs: readonly PartitionBacklog[]): Promise<void> {
    const isPending = (backlog: PartitionBacklog): boolean =>
      this.#inFlight.has(backlog) || this.#retries.has(backlog) || (this.#moved.has(backlog) && !backlog.isHeld)
    while (this.#failure === undefined && backlogs.some(isPending)) {
      if (this.#reading.over.aborted) return
      this.startWithin(0)
      await Promise.all([this.#running, ...backlogs.map(backlog => this.#retries.get(backlog))])
    }
    if (this.#failure !== undefined) throw this.#failure.error
    for (const backlog of backlogs) this.#moved.delete(backlog)
  }

  #start (): void {
    realTimers.clearTimeout(this.#timer)
    this.#dueAtMs = Infinity
    this.#delayMsMax = commitMs
    const backlogs = [...this.#moved].filter(({ isHeld }) => !isHeld)
    if (backlogs.length === 0 || this.#failure !== undefined) return
    for (const backlog of backlogs) this.#moved.delete(backlog)
    this.#inFlight = new Set(backlogs)
    this.#running = this.#commit(backlogs).catch(error => this.fail(error)).then(() => {
      this.#running = undefined
      this.#inFlight.clear()
      this.#changed(backlogs)
    })
  }

  #changed (backlogs: readonly PartitionBacklog[]): void {
    this.startWithin(this.#delayMsMax)
    this.#onChange(backlogs)
  }

  /** Stores the failed messages and commits the offsets. On an error, the partitions pause until a retry succeeds. */
  async #commit (backlogs: readonly PartitionBacklog[]): Promise<void> {
    const { over, generation, member, offsets } = this.#reading
    const { store, marks } = this.#options
    const isEnding = backlogs.map(({ handlers }) => handlers.over.aborted)
    const progress = backlogs.map((backlog, i) => backlog.settle(isEnding[i]!))
    for (const each of progress) each.next = offsets.finished.listedIn(marks.keptIn(each.next))
    try {
      await store.store(progress, generation, member)
    } catch (error) {
      // The commit may have succeeded despite the error. A retry detects that from the list of finished messages stored
      // with the offset, but a final commit may cut that list short. So a final commit is not retried if it includes
      // failed messages beyond its offset.
      if (!this.#mayStoreLater(error, over) || progress.some((each, i) => isEnding[i] && each.hasLaterFailures)) {
        throw error
      }
      // Retry each partition separately, so that one whose messages cannot be stored does not hold up the others.
      if (over.aborted) await Promise.all(progress.map(async each => await this.#storeLater(each, over)))
      else for (const [i, backlog] of backlogs.entries()) this.#hold(backlog, progress[i]!)
    }
  }

  #hold (backlog: PartitionBacklog, progress: Progress): void {
    backlog.isHeld = true
    const retry = this.#storeLater(progress, backlog.handlers.over).then(() => {
      backlog.isHeld = false
      this.#retries.delete(backlog)
      this.#changed([backlog])
    }, error => {
      // The partition stays held, so nothing is committed past the failures, and its next reader gets them again.
      this.#retries.delete(backlog)
      if (!backlog.handlers.isReleased || endsReading(error)) this.#reading.feed.fail(error)
    })
    this.#retries.set(backlog, retry)
  }

  /**
   * Whether to retry after an error in storing offsets and failed messages. A consumer that is about to stop, rejoin,
   * pause or seek retries only during an outage, because other members may be waiting for its partitions.
   */
  #mayStoreLater (error: unknown, over: AbortSignal): boolean {
    const { offsets } = this.#reading
    return !endsReading(error) && (!over.aborted || (isOutage(error) && !offsets.giveUp.aborted))
  }

  async #storeLater (progress: Progress, over: AbortSignal): Promise<void> {
    const { offsets, generation, member } = this.#reading
    for (let failures = 1;; failures++) {
      try {
        return await this.#options.store.store([progress], generation, member, true)
      } catch (error) {
        if (!this.#mayStoreLater(error, over)) throw error
        this.#options.onError(heldUp(error, progress))
      }
      await pauseAfter(failures, over.aborted ? offsets.giveUp : over)
    }
  }
}

/** Whether retrying the commit is pointless: the partitions are lost, or the error is fatal. */
const endsReading = (error: unknown): boolean => isGenerationError(error) || isFinal(error)

function heldUp (error: unknown, { next, failures }: Progress): unknown {
  if (!(error instanceof RingMQError) || failures.length === 0) return error
  return new RingMQError(
    error.code,
    `the failed messages of ${
      partitionName(next)
    } cannot be stored, so the partition is paused until they are: ${error.message}`,
    { canRetry: true, cause: error }
  )
}
