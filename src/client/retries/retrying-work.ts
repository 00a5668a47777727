/**
 * Processes messages, and moves those that fail to the retry topic or the dead-letter topic.
 *
 * ```
 *  offsets     17 ok   18 failed   19 ok   20 failed   21 ok
 *              one transaction:  18 and 20 into orders.billing.retry | commit offset 22
 * ```
 *
 * A failure stays in memory until its message is committed. If an earlier, slow message holds back the offset, the
 * commit lists the finished messages (see `finished-offsets.ts`). No message is lost or stored twice in these cases:
 *
 * - The process crashes in a handler. No offset is committed, so all messages since the last commit are processed
 *   again.
 * - The process crashes after sending failures and offsets, but before the commit. The transaction is aborted at its
 *   timeout, or when a process with the same id starts. Until then the next owner waits for the offsets.
 * - The partitions move to another member. The group rejects offsets of an older generation, which aborts the
 *   transaction.
 * - The response to the commit is lost. The committed offsets show whether the commit succeeded.
 * - The retry topic is full or deleted, or its size limit is too low. The handler is not run again, but the partition
 *   is paused until the failures are stored. A deleted topic is recreated.
 * - The consumer stops or the group rebalances. Finished messages are committed at once, and again when the running
 *   handlers have ended. A handler failure from then on is not recorded, and its message is redelivered.
 * - A message crashes the process. See `start-marks.ts`.
 * - A retry is delivered before the group has an offset in the retry topic. Retry topics are read from the beginning
 *   regardless of `start`.
 */
import { systemClock } from '../../base/clock.ts'
import { programClock } from '../../base/host/program-time.ts'
import { MessageAttempt, type MessageRules } from '../attempts/message-attempt.ts'
import { isPermanent } from '../attempts/retry-rules.ts'
import type { AssignedPartition } from '../consumer/assignment.ts'
import type { Reading, ReadingWork } from '../consumer/reading.ts'
import { WaitEnded } from '../consumer/deserializers.ts'
import { partitionName } from '../consumer/finished-offsets.ts'
import type { PartitionControl } from '../consumer/partition-control.ts'
import { PartitionHandlers } from '../consumer/partition-handlers.ts'
import type { WaitingRetry } from '../consumer/waiting-retries.ts'
import type { MessageBatch } from '../reader/message-feed.ts'
import type { Source } from '../reader/partition-fetcher.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'
import { programSleep, untilAborted } from '../timers.ts'
import { BacklogCommits, type BacklogCommitsOptions, gatherMs } from './backlog-commits.ts'
import {
  type Failure,
  ifStorable,
  originalOf,
  postponementsOf,
  type RetriedMessage,
  publishFailure
} from './failed-message.ts'
import { PartitionBacklog, type Sequence, type TakenMessage } from './partition-backlog.ts'
import { PartitionTurns } from './partition-turns.ts'
import type { PausedThrows } from './paused-throws.ts'
import type { RetryNames } from './retry-names.ts'
import type { CheckedPolicy } from './retry-policy.ts'

export type RetriedWork = (message: RetriedMessage, attempt: MessageAttempt) => unknown

export interface RetryingWorkOptions extends BacklogCommitsOptions, MessageRules {
  readonly policy: CheckedPolicy
  readonly work: RetriedWork
  readonly control: PartitionControl
  readonly pausedThrows: PausedThrows
  /** The maximum number of messages that are processed concurrently. */
  readonly concurrency: number
  /** The maximum number of messages in one batch. */
  readonly messagesMax: number
  /** The names of the retry and dead-letter topics, keyed by both the original topic and its retry topic. */
  readonly names: ReadonlyMap<string, RetryNames>
}

/** In a round, every partition may queue a batch, so many partitions get smaller ones. */
const [roundMessages, roundBatchMin] = [10_000, 100]
/** A partition with this many uncommitted bytes is paused, because idle workers would read ever further ahead. */
const backlogBytesMax = 16 * 2 ** 20
/** The outcome of an attempt that does not count, because its message is about to be read again. */
const interrupted = Symbol('interrupted')
/** How long a message waits at least if it fails while its original partition is paused. */
const pausedMs = 1000

const signalsOf = ({ cutoff, expired }: Reading): AbortSignal[] => [cutoff, expired]

export class RetryingWork implements ReadingWork {
  readonly #reading: Reading
  readonly #options: RetryingWorkOptions
  readonly #commits: BacklogCommits
  readonly #backlogs = new Map<string, PartitionBacklog>()
  readonly #sequences = new Map<string, Sequence>()
  /** The partitions that have a sequence waiting for a free worker, in the order of their turns. */
  readonly #ready = new Set<PartitionBacklog>()
  readonly #turns: PartitionTurns<PartitionBacklog>
  #lastStarted: PartitionBacklog | undefined
  #workers = 0
  /** Whether one message is being processed alone, so that a crash can be blamed on it (see `start-marks.ts`). */
  #isIsolating = false
  /**
   * The latest offset commit that sets or clears the note of which message is being processed, which reveals a message
   * that crashes the program. Later commits must wait for this one.
   */
  #marking: Promise<void> | undefined
  #wake = (): void => {}

  constructor (reading: Reading, options: RetryingWorkOptions) {
    this.#reading = reading
    this.#options = options
    this.#commits = new BacklogCommits(reading, options, backlogs => {
      for (const backlog of backlogs) if (backlog.ready.size > 0) this.#ready.add(backlog)
      for (const backlog of backlogs) this.#pauseOrResume(backlog)
      this.#dispatch()
    })
    const isRetry = ({ topic }: AssignedPartition): boolean => options.names.get(topic)?.retries === topic
    const held = (): Array<Source | PartitionBacklog> => [...reading.feed.sources, ...this.#backlogs.values()]
    this.#turns = new PartitionTurns({
      isBusy: () => this.#isBusy,
      withWork: () => [...this.#ready, this.#lastStarted!],
      heldBytes: () => held().reduce((sum, one) => sum + one.bytes, 0),
      retryBytes: () => held().filter(isRetry).reduce((sum, one) => sum + one.bytes, 0),
      hasQueuedRetries: () => this.#backlogs.values().some(one => isRetry(one) && one.messages.length > 0),
      restrictToRetries: isOn => reading.feed.restrictTo(isOn ? isRetry : undefined),
      onChange: backlogs => {
        // A released partition may have been assigned again, with a new backlog.
        for (const backlog of backlogs) if (!backlog.handlers.isReleased) this.#pauseOrResume(backlog)
        this.#wake()
      }
    })
    for (const signal of signalsOf(reading)) signal.addEventListener('abort', this.#tellAttempts)
  }

  get messagesMax (): number {
    const share = this.#turns.isInRound ? Math.ceil(roundMessages / this.#backlogs.size) : Infinity
    return Math.min(this.#options.messagesMax, Math.max(roundBatchMin, share))
  }

  /** Queues the messages, and resolves when a worker has nothing to do, or other partitions should get their turn. */
  async process ({ messages, next }: MessageBatch): Promise<void> {
    // A partition must not be released between the commit of its start mark and the queueing of its messages.
    const entered = next.map(position => this.#backlogOf(position))
    for (const { handlers } of entered) handlers.enter()
    try {
      const givenUp = await this.#options.marks.begin(messages, this.#reading)
      let backlog = entered[0]!
      for (const message of messages) {
        if (message.partition !== backlog.partition || message.topic !== backlog.topic) {
          backlog = this.#backlogOf(message)
        }
        this.#queue(backlog.add(message, givenUp.has(message)))
      }
    } finally {
      for (const { handlers } of entered) handlers.leave()
    }
    for (const position of next) {
      const backlog = this.#backlogOf(position)
      backlog.end = position.offset
      if (backlog.messages.length === 0) this.#commits.note(backlog)
      this.#pauseOrResume(backlog)
    }
    if (next.some(position => this.#isFull(this.#backlogOf(position)))) this.#commits.startWithin(0)
    this.#dispatch()
    this.#turns.took(entered, messages.length >= this.#options.messagesMax)
    const takesMore = (): boolean => this.#wantsMore || this.#turns.takesMore
    await this.#until(() => this.#commits.failure !== undefined || takesMore(), this.#reading.over)
    if (this.#commits.failure !== undefined) throw this.#commits.failure.error
  }

  recommit (partition: AssignedPartition): void {
    const backlog = this.#backlogs.get(partitionName(partition))
    if (backlog === undefined) return
    this.#noteSurvival(backlog)
    this.#commits.startWithin(0)
  }

  async release (partitions: readonly AssignedPartition[]): Promise<void> {
    const backlogs = partitions.flatMap(one => this.#backlogs.get(partitionName(one)) ?? [])
    const idle = Promise.all(backlogs.map(async ({ handlers }) => await handlers.release()))
    this.#dispatch()
    await idle
    for (const backlog of backlogs) if (backlog.messages.length > 0) this.#noteSurvival(backlog)
    await this.#commits.release(backlogs)
    for (const backlog of backlogs) this.#backlogs.delete(backlog.name)
    for (const [name, { first }] of this.#sequences) if (first.backlog.handlers.isReleased) this.#sequences.delete(name)
  }

  async finish (): Promise<void> {
    this.#turns.close()
    await Promise.allSettled([this.#marking])
    for (const backlog of this.#backlogs.values()) if (backlog.messages.length > 0) this.#noteSurvival(backlog)
    // Commit before waiting: the process may be killed, or lose its partitions, before its slowest handler ends.
    await this.#commits.flush()
    await this.#until(() => this.#workers === 0, this.#reading.expired)
    for (const signal of signalsOf(this.#reading)) signal.removeEventListener('abort', this.#tellAttempts)
    await this.#commits.finish()
  }

  async drain (until: AbortSignal): Promise<void> {
    await this.#until(() => this.#workers === 0 && this.#ready.size === 0, until)
  }

  get #wantsMore (): boolean {
    if (this.#ready.size > 0 || this.#isIsolating) return false
    return this.#workers === 0 ? !this.#commits.isRunning : this.#workers < this.#options.concurrency
  }

  get #isBusy (): boolean {
    const { concurrency, marks } = this.#options
    return this.#workers >= concurrency && !this.#isIsolating && !marks.isOneAtATime
  }

  /** Passes the pass's signals on to the running attempts, which thus need no listeners of their own. */
  readonly #tellAttempts = (): void => {
    const { expired, cutoff } = this.#reading
    for (const { attempt } of this.#sequences.values()) {
      if (cutoff.aborted) attempt?.abandon(cutoff.reason)
      if (expired.aborted) attempt?.end()
    }
  }

  get #isOver (): boolean {
    return this.#reading.over.aborted || this.#commits.failure !== undefined
  }

  async #until (isMet: () => boolean, signal: AbortSignal): Promise<void> {
    if (isMet()) return
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#wake = () => {
      if (isMet()) resolve()
    }
    await untilAborted(promise, signal)
  }

  #backlogOf (partition: AssignedPartition): PartitionBacklog {
    const name = partitionName(partition)
    let backlog = this.#backlogs.get(name)
    if (backlog === undefined) {
      backlog = new PartitionBacklog(partition, this.#reading.offsets.finished, new PartitionHandlers(this.#reading))
      this.#backlogs.set(name, backlog)
    }
    return backlog
  }

  /** Pauses the partition if it is full or gives way, or a message or commit awaits a retry. Otherwise resumes it. */
  #pauseOrResume (backlog: PartitionBacklog): void {
    const { isHeld, messages } = backlog
    const waits = isHeld || messages[0]?.retry !== undefined
    if (waits || this.#isFull(backlog) || this.#turns.givesWay(backlog)) this.#reading.feed.pause(backlog)
    else this.#reading.feed.resume(backlog)
  }

  #isFull ({ messages, bytes }: PartitionBacklog): boolean {
    const { messagesMax, concurrency } = this.#options
    return messages.length >= 2 * Math.max(messagesMax, concurrency) || bytes >= backlogBytesMax
  }

  #queue (taken: TakenMessage): void {
    const name = this.#orderingKeyOf(taken)
    const sequence = this.#sequences.get(name)
    if (sequence !== undefined) sequence.last = sequence.last.nextInSequence = taken
    else {
      const added = { name, first: taken, last: taken, attempt: undefined }
      this.#sequences.set(name, added)
      this.#makeReady(added)
    }
  }

  #makeReady (sequence: Sequence): void {
    sequence.first.backlog.ready.add(sequence)
    this.#ready.add(sequence.first.backlog)
  }

  /** Returns the ordering key. Messages with the same ordering key are processed one after another. */
  #orderingKeyOf ({ message, backlog }: TakenMessage): string {
    const { concurrency, policy } = this.#options
    const { topic, key, offset } = message
    // A retry that waits for the end of a pause must not hold up those of other partitions.
    // It waits in memory, so they pass it only until the retry partition has read as far ahead as it may.
    const origin = this.#namesOf(message).topic === topic ? '' : `<${this.#original(message).partition}`
    const name = backlog.name + origin
    if (concurrency === 1 || policy.mode === 'wait') return name
    return name + (key === null ? `/${offset}` : `:${key.toString('latin1')}`)
  }

  /** Starts workers for waiting messages, up to the concurrency limit, and schedules a commit if a worker is idle. */
  #dispatch (): void {
    const { marks, concurrency } = this.#options
    if (marks.isOneAtATime && this.#workers === 0) this.#commits.startWithin(0)
    for (const backlog of this.#ready) {
      if (this.#isOver || this.#isIsolating || this.#workers >= concurrency) break
      const { ready, handlers, isHeld, messages } = backlog
      // A held partition returns when its failed messages have been stored.
      if (handlers.isReleased || isHeld) {
        this.#ready.delete(backlog)
        continue
      }
      let sequence = ready.values().next().value
      // To find a message that crashes the process, each one runs alone, after a commit at its offset records its
      // start. That commit covers all earlier messages, so their outcomes must be stored first.
      if (marks.isOneAtATime) {
        if (this.#workers > 0 || this.#commits.isRunning) break
        sequence = ready.values().find(({ first }) => first === messages[0])
        if (sequence === undefined) continue
        this.#isIsolating = true
      }
      ready.delete(sequence!)
      this.#ready.delete(backlog)
      if (ready.size > 0) this.#ready.add(backlog)
      this.#startWorker(sequence!)
    }
    if (this.#workers < concurrency) this.#commits.startWithin(this.#workers === 0 ? 0 : gatherMs)
    if (this.#wantsMore) this.#turns.endRound()
    this.#wake()
  }

  #startWorker (sequence: Sequence): void {
    const { handlers } = this.#lastStarted = sequence.first.backlog
    handlers.enter()
    this.#workers++
    this.#workOn(sequence).catch(error => this.#commits.fail(error)).then(() => {
      handlers.leave()
      this.#workers--
      if (this.#isIsolating) this.#commits.startWithin(0)
      this.#isIsolating = false
      this.#dispatch()
    })
  }

  async #workOn (sequence: Sequence): Promise<void> {
    const { turns, waiting } = this.#reading
    const { handlers } = sequence.first.backlog
    const { marks, pausedThrows } = this.#options
    do {
      while (turns.isDue()) await turns.next()
      const { first: taken } = sequence
      const { message, isGivenUp } = taken
      const earlier = taken.retry === undefined ? waiting.find(message) : undefined
      if (earlier !== undefined) return this.#waitFor(sequence, earlier)
      const isMarked = this.#isIsolating && !isGivenUp
      if (isMarked && !this.#isOver) await (this.#marking = marks.mark(message, this.#reading))
      if (this.#isOver || handlers.isReleased) return
      const original = taken.retry ?? this.#original(message)
      const turn = original.topic === message.topic || isGivenUp ? undefined : this.#turnOf(original, handlers.over)
      if (turn !== undefined) {
        if (isMarked) await (this.#marking = marks.unmark(message, this.#reading))
        return this.#setAside(sequence, turn)
      }
      const failure = isGivenUp ? this.#giveUp(message) : await this.#attempt(sequence, original)
      if (failure === interrupted) return
      if (failure !== undefined) {
        // The message was recorded as "in progress" to detect crashes. Clear that before storing the failure, which may
        // take long: a consumer that took over the partition meanwhile would assume a crash.
        if (isMarked && !this.#isOver) await (this.#marking = marks.unmark(message, this.#reading))
        if (this.#isTriedInPlace(failure)) return this.#waitFor(sequence, this.#remember(message, failure))
      }
      waiting.end(message)
      if (failure?.waitMs === undefined) pausedThrows.end(original)
      taken.isDone = true
      taken.failure = failure
      this.#commits.note(taken.backlog, failure?.waitMs)
      if (taken.nextInSequence === undefined) {
        this.#sequences.delete(sequence.name)
        return
      }
      sequence.first = taken.nextInSequence
      // A sequence's turn is one time slice, because a change after each message would slow fast handlers down.
      if (this.#ready.size > 0 && turns.isDue()) break
    } while (!this.#isIsolating && !marks.isOneAtATime && !sequence.first.backlog.isHeld)
    this.#makeReady(sequence)
  }

  /** Returns what a message from the retry topic must wait for, if anything. */
  #turnOf (original: RetriedMessage, over: AbortSignal): Promise<void> | undefined {
    const { control, pausedThrows } = this.#options
    // A retry may lie in another partition than its original, which the program has paused.
    if (this.#reading.isPaused(original)) return control.untilResumed(original, over)
    return pausedThrows.grantsHeadStart(original) ? programSleep(pausedMs, over) : undefined
  }

  async #attempt (sequence: Sequence, original: RetriedMessage): Promise<Failure | typeof interrupted | undefined> {
    const { first: taken, first: { message, backlog } } = sequence
    const postponements = this.#postponementsOf(message)
    const attempt = sequence.attempt = new MessageAttempt(this.#options, postponements)
    attempt.over = backlog.handlers.over
    try {
      await this.#options.work(original, attempt)
      attempt.requireFinished()
    } catch (error) {
      if (attempt.postponedMs(error) === undefined) return await this.#fail(taken, original, error)
      this.#options.onError(error)
    } finally {
      sequence.attempt = undefined
    }
    const waitMs = attempt.postponedMs()
    if (waitMs === undefined) return undefined
    return { ...this.#postponed(message, original, waitMs), postponements: postponements + 1 }
  }

  async #fail (
    { message, backlog: { handlers: { ending: signal, over } } }: TakenMessage,
    original: RetriedMessage,
    error: unknown
  ): Promise<Failure | typeof interrupted> {
    const { runner, policy, pausedThrows, onError } = this.#options
    const { isPaused } = this.#reading
    if (signal.aborted || error instanceof WaitEnded) return interrupted
    if (!policy.countWhilePaused && !isPermanent(error) && (isPaused(message) || isPaused(original))) {
      onError(error)
      const givesWay = pausedThrows.add(original)
      return !givesWay && over.aborted && isPaused(message) ? interrupted : this.#postponed(message, original, pausedMs)
    }
    const failure = this.#failure(message, original, error)
    runner.warnOfFailure(original.topic, error)
    const waitMs = await runner.nextWaitMs({ subject: original, failures: original.attempt, error, signal })
    return { ...failure, waitMs: policy.mode === 'wait' ? waitMs : ifStorable(original, waitMs) }
  }

  #giveUp (message: ConsumedMessage): Failure {
    const error = 'the consumer ended several times while it worked on this message, without telling why'
    return this.#failure(message, this.#original(message), error)
  }

  #failure (read: ConsumedMessage, message: RetriedMessage, error: unknown): Failure {
    const [atMs, monotonicMs] = [systemClock.wallMs(), programClock.monotonicMs()]
    return { message, names: this.#namesOf(read), error, atMs, monotonicMs, postponements: this.#postponementsOf(read) }
  }

  #postponementsOf (read: ConsumedMessage): number {
    return this.#reading.waiting.find(read)?.postponements ??
      (this.#namesOf(read).topic === read.topic ? 0 : postponementsOf(read))
  }

  #postponed (read: ConsumedMessage, message: RetriedMessage, waitMs: number): Failure {
    return { ...this.#failure(read, message, undefined), waitMs, isPostponed: true }
  }

  #namesOf ({ topic }: ConsumedMessage): RetryNames {
    return this.#options.names.get(topic)!
  }

  #original (message: ConsumedMessage): RetriedMessage {
    const { topic, partition, offset, timestamp, key, value, headers, repeatedHeaders } = message
    if (this.#namesOf(message).topic !== topic) return originalOf(message, this.#namesOf(message))
    // A spread that adds fields costs more than a fast handler.
    const first = { topic, partition, offset, timestamp, key, value, headers, attempt: 1, firstFailure: null }
    return repeatedHeaders === undefined ? first : { ...first, repeatedHeaders }
  }

  #remember (read: ConsumedMessage, failure: Failure): WaitingRetry {
    const { message: { attempt, firstFailure }, atMs, waitMs, isPostponed = false } = failure
    const retry = this.#reading.waiting.findOrAdd(read)
    retry.failures = isPostponed ? attempt - 1 : attempt
    retry.firstFailure = firstFailure ?? (isPostponed ? null : new Date(atMs))
    retry.postponements = failure.postponements
    retry.dueMs = programClock.monotonicMs() + waitMs!
    publishFailure(failure)
    return retry
  }

  /** Retries the first message of a sequence in place after its back-off. */
  #waitFor (sequence: Sequence, { failures, firstFailure, dueMs }: WaitingRetry): void {
    const { first } = sequence
    first.retry = { ...this.#original(first.message), attempt: failures + 1, firstFailure }
    this.#setAside(sequence, programSleep(dueMs - programClock.monotonicMs(), first.backlog.handlers.over))
  }

  /** Continues a sequence after a wait, without occupying a worker until then. */
  #setAside (sequence: Sequence, wait: Promise<void>): void {
    this.#noteSurvival(sequence.first.backlog)
    wait.then(() => {
      this.#makeReady(sequence)
      this.#dispatch()
    })
  }

  /** Makes the next commit reset the partition's crash counter, because its messages have not crashed the process. */
  #noteSurvival (backlog: PartitionBacklog): void {
    this.#options.marks.forget(backlog)
    this.#commits.note(backlog)
  }

  /** A postponed message must not become a dead letter because it is too large for the retry topic. */
  #isTriedInPlace ({ message, waitMs }: Failure): boolean {
    return waitMs !== undefined && (this.#options.policy.mode === 'wait' || ifStorable(message, waitMs) === undefined)
  }
}
