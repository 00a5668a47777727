/**
 * Processes messages, and moves those that fail to the retry topic or the dead-letter topic.
 *
 * ```
 *  offsets     17 ok   18 failed   19 ok   20 failed   21 ok
 *              one transaction:  18 and 20 into orders.billing.retry | commit offset 22
 * ```
 *
 * Offsets are cumulative, so a failure stays in memory until the offset after it can be committed together with all
 * earlier ones. No message is lost or stored twice in these cases:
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
import type { AssignedPartition } from '../consumer/assignment.ts'
import type { Reading, ReadingWork, WorkContext } from '../consumer/consumer-loop.ts'
import { RingMQError } from '../errors/error.ts'
import { partitionName } from '../consumer/finished-offsets.ts'
import { isGenerationError } from '../consumer/group-member.ts'
import type { MessageBatch } from '../reader/message-feed.ts'
import type { ConsumedMessage, NextOffset } from '../consumer/consumed-message.ts'
import { isFinal, isOutage, pauseAfter } from '../consumer/failure-policy.ts'
import { sleep, untilAborted } from '../timers.ts'
import { InputDeletedError } from '../cluster/topic-ids.ts'
import { type Failure, originalOf, type RetriedMessage, publishFailure } from './failed-message.ts'
import type { FailureStore, Progress } from './failure-store.ts'
import type { RetryNames } from './retry-names.ts'
import { type CheckedPolicy, retryDelayMs } from './retry-policy.ts'
import type { StartMarks } from './start-marks.ts'

export type RetriedWork = (message: RetriedMessage, context: WorkContext) => void | Promise<void>

export interface RetryingWorkOptions {
  readonly policy: CheckedPolicy
  readonly work: RetriedWork
  /** The maximum number of messages that are processed concurrently. */
  readonly concurrency: number
  readonly onError: (error: unknown) => void
  /** The topic names, keyed by both the original topic and its retry topic. */
  readonly names: ReadonlyMap<string, RetryNames>
  readonly marks: StartMarks
  readonly store: FailureStore
}

/** A paused partition, with the messages that were already taken from it. */
interface PausedPartition {
  readonly ended: Promise<unknown>
  readonly messages: ConsumedMessage[]
  next: NextOffset[]
}

/** Finished messages are committed at this interval, so that less work is repeated after a crash. */
const commitMs = 5000

export class RetryingWork implements ReadingWork {
  readonly #reading: Reading
  readonly #options: RetryingWorkOptions
  readonly #paused = new Map<string, PausedPartition>()
  /** In `wait` mode, the failed messages that wait for their retry, each mapped to what the handler gets next time. */
  readonly #failed = new Map<ConsumedMessage, RetriedMessage>()
  /**
   * The outcome of each processed message: its failure, or undefined for success. An entry is removed when the outcome
   * is taken for a commit or an in-place retry.
   */
  readonly #outcomes = new Map<ConsumedMessage, Failure | undefined>()
  /** The tail of the queue that runs batches one at a time. It resolves when all queued batches have been processed. */
  #turn: Promise<unknown> = Promise.resolve()
  /**
   * The latest offset commit that marks a message as being processed, to detect a crash (see `start-marks.ts`). It must
   * complete before the commit that removes the mark is sent.
   */
  #marking: Promise<void> | undefined

  constructor (reading: Reading, options: RetryingWorkOptions) {
    this.#reading = reading
    this.#options = options
  }

  async process (batch: MessageBatch): Promise<void> {
    await this.#inTurn(async () => await this.#workOn(batch))
  }

  async finish (): Promise<void> {
    await Promise.allSettled(Array.from(this.#paused.values(), ({ ended }) => ended))
    await this.#turn
  }

  async #inTurn (run: () => Promise<void>): Promise<void> {
    const done = this.#turn.then(run)
    this.#turn = done.catch(() => {}) // the caller gets the error
    await done
  }

  async #workOn ({ messages, next }: MessageBatch): Promise<void> {
    const { over, expired } = this.#reading
    const givenUp = await this.#options.marks.begin(messages, this.#reading)
    let left = messages
    let attempts = Promise.resolve()
    while (left.length > 0 && !over.aborted) {
      attempts = this.#attemptSome(left, givenUp)
      await untilAborted(attempts, over)
      if (!over.aborted) left = await this.#save(left, next)
    }
    // Commit before waiting: the process may be killed, or lose its partitions, before its slowest handler ends.
    try {
      if (left.length > 0) left = await this.#save(left, next)
    } finally {
      await untilAborted(attempts, expired)
    }
    if (left.some(message => this.#outcomes.has(message))) await this.#save(left, next)
  }

  /** Commits the finished messages. @returns the messages that still have to be processed */
  async #save (messages: readonly ConsumedMessage[], next: readonly NextOffset[]): Promise<ConsumedMessage[]> {
    await this.#marking
    const done = new Map<string, Progress>()
    const left = this.#settle(messages, done)
    // Transaction markers may follow the last message.
    for (const position of left.length === 0 ? next : []) {
      const paused = this.#paused.get(partitionName(position))
      if (paused === undefined) note(done, position)
      else paused.next = [position]
    }
    for (const progress of done.values()) progress.next = this.#reading.offsets.finished.listedIn(progress.next)
    await this.#commit([...done.values()])
    return left
  }

  /** Processes messages until all are done or a commit is due. */
  async #attemptSome (messages: readonly ConsumedMessage[], givenUp: ReadonlySet<ConsumedMessage>): Promise<void> {
    const { over, context, turns } = this.#reading
    const { marks, concurrency } = this.#options
    const { isOneAtATime } = marks
    const commitAtMs = systemClock.monotonicMs() + commitMs
    await inOrderByKey(
      isOneAtATime ? messages.slice(0, 1) : messages,
      message => this.#orderingKeyOf(message),
      concurrency,
      async message => {
        while (turns.isDue()) await turns.next()
        if (this.#outcomes.has(message)) return true
        // Skip a paused partition. Marking this message as started would commit its offset, which may lie past failed
        // messages that are not stored yet.
        if (this.#paused.has(partitionName(message))) return false
        if (over.aborted || systemClock.monotonicMs() > commitAtMs) return false
        if (isOneAtATime && !givenUp.has(message)) {
          await (this.#marking = marks.mark(message, this.#reading))
          if (over.aborted) return false
        }
        const failure = givenUp.has(message) ? this.#giveUp(message) : await this.#attempt(message)
        if (failure !== undefined && context.signal.aborted) return false
        this.#outcomes.set(message, failure)
        return failure === undefined || !this.#isTriedInPlace(failure)
      }
    )
  }

  /** Returns the ordering key. Messages with the same ordering key are processed one after another. */
  #orderingKeyOf (message: ConsumedMessage): string {
    const { concurrency, policy } = this.#options
    if (concurrency === 1) return ''
    const { key, offset } = message
    return partitionName(message) +
      (policy.mode === 'wait' ? '' : key === null ? `/${offset}` : `:${key.toString('latin1')}`)
  }

  /**
   * Moves the outcomes of processed messages into `done` for the next commit, in each partition up to the first
   * unfinished message. If the consumer is about to stop, rejoin, pause or seek, it also takes the outcomes after that
   * message.
   * @returns the messages that still have to be processed
   */
  #settle (messages: readonly ConsumedMessage[], done: Map<string, Progress>): ConsumedMessage[] {
    const { over, offsets } = this.#reading
    const isEnding = over.aborted
    const unfinished = new Map<string, NextOffset>()
    return messages.filter(message => {
      const name = partitionName(message)
      const paused = this.#paused.get(name)
      if (paused !== undefined) {
        paused.messages.push(message)
        return false
      }
      const { topic, partition, offset } = message
      const failure = this.#outcomes.get(message)
      const gap = unfinished.get(name)
      if (!this.#outcomes.has(message) || (gap !== undefined && !isEnding)) {
        if (gap !== undefined) return true
        unfinished.set(name, { topic, partition, offset })
        // Commit the offset without the metadata that counts crashes, because the message did not crash the process.
        if (isEnding) note(done, { topic, partition, offset })
        return true
      }
      this.#outcomes.delete(message)
      if (gap !== undefined) {
        offsets.finished.add(message)
        note(done, gap, failure).hasLaterFailures ||= failure !== undefined
      } else if (failure !== undefined && this.#isTriedInPlace(failure)) {
        // This commit also clears the metadata that counts crashes, because the message did not crash the process.
        note(done, { topic, partition, offset })
        publishFailure(failure, this.#options.policy)
        this.#waitFor(message, failure)
      } else note(done, { topic, partition, offset: offset + 1 }, failure)
      return false
    })
  }

  async #attempt (message: ConsumedMessage): Promise<Failure | undefined> {
    const original = this.#failed.get(message) ?? this.#original(message)
    this.#failed.delete(message)
    try {
      await this.#options.work(original, this.#reading.context)
      return undefined
    } catch (error) {
      return { message: original, names: this.#namesOf(message), error, atMs: systemClock.wallMs() }
    }
  }

  #giveUp (message: ConsumedMessage): Failure {
    const error = 'the consumer ended several times while it worked on this message, without telling why'
    return {
      message: this.#original(message),
      names: this.#namesOf(message),
      error,
      atMs: systemClock.wallMs(),
      isLast: true
    }
  }

  #namesOf ({ topic }: ConsumedMessage): RetryNames {
    return this.#options.names.get(topic)!
  }

  #original (message: ConsumedMessage): RetriedMessage {
    return this.#namesOf(message).topic === message.topic
      ? { ...message, attempt: 1, firstFailure: null }
      : originalOf(message, this.#namesOf(message))
  }

  /** Stores the failures and commits the offsets. If that fails, the partitions are paused until a retry succeeds. */
  async #commit (progress: readonly Progress[]): Promise<void> {
    if (progress.length === 0) return
    const { over, generation, member } = this.#reading
    try {
      await this.#options.store.store(progress, generation, member)
    } catch (error) {
      if (!this.#mayStoreLater(error) || progress.some(({ hasLaterFailures }) => hasLaterFailures)) throw error
      // Retry each partition separately, so that one whose messages cannot be stored does not hold up the others.
      if (over.aborted) await Promise.all(progress.map(async each => await this.#storeLater(each)))
      else for (const each of progress) this.#pause(each.next, this.#storeLater(each))
    }
  }

  /**
   * Whether to try again after storing failed messages and offsets went wrong. Once the consumer is about to stop,
   * rejoin, pause or seek, it retries only during an outage, because other members may be waiting for the partitions.
   */
  #mayStoreLater (error: unknown): boolean {
    const { over, offsets } = this.#reading
    return !endsReading(error) && (!over.aborted || (isOutage(error) && !offsets.giveUp.aborted))
  }

  async #storeLater (progress: Progress): Promise<void> {
    const { over, offsets, generation, member } = this.#reading
    for (let failures = 1;; failures++) {
      try {
        return await this.#options.store.store([progress], generation, member, true)
      } catch (error) {
        if (!this.#mayStoreLater(error)) throw error
        this.#options.onError(heldUp(error, progress))
      }
      await pauseAfter(failures, over.aborted ? offsets.giveUp : over)
    }
  }

  /** Pauses the partition, and retries the message in place after its back-off. */
  #waitFor (message: ConsumedMessage, { message: { attempt, firstFailure, ...original }, atMs }: Failure): void {
    const { over } = this.#reading
    this.#failed.set(message, { ...original, attempt: attempt + 1, firstFailure: firstFailure ?? new Date(atMs) })
    this.#pause(message, sleep(retryDelayMs(this.#options.policy, attempt), over), [message])
  }

  #isTriedInPlace ({ message, isLast = false }: Failure): boolean {
    const { mode, maxRetries } = this.#options.policy
    return mode === 'wait' && !isLast && message.attempt <= maxRetries
  }

  /**
   * Pauses a partition until `reason` resolves, while other partitions continue.
   * @param messages  the messages to process first when the partition resumes
   */
  #pause (
    { topic, partition }: AssignedPartition,
    reason: Promise<void>,
    messages: readonly ConsumedMessage[] = []
  ): void {
    const { feed, over } = this.#reading
    const name = partitionName({ topic, partition })
    const before = this.#paused.get(name)
    const paused: PausedPartition = {
      ended: Promise.all([before?.ended, reason]),
      messages: [...before?.messages ?? [], ...messages],
      next: before?.next ?? []
    }
    this.#paused.set(name, paused)
    feed.pause({ topic, partition })
    const resume = async (): Promise<void> => {
      if (this.#paused.get(name) !== paused || over.aborted) return
      this.#paused.delete(name)
      await this.#workOn(paused)
      if (!this.#paused.has(name)) feed.resume({ topic, partition })
    }
    paused.ended.then(async () => await this.#inTurn(resume)).catch(error => feed.fail(error))
  }
}

/**
 * Processes the items of each ordering key in order, and several keys concurrently.
 * @param work  resolves with false to skip the remaining items of that key
 */
async function inOrderByKey<T> (
  items: readonly T[],
  orderingKeyOf: (item: T) => string,
  concurrency: number,
  work: (item: T) => Promise<boolean>
): Promise<void> {
  const sequences = Map.groupBy(items, orderingKeyOf).values()
  const workOn = async (): Promise<void> => {
    for (const sequence of sequences) {
      for (const item of sequence) if (!await work(item)) break
    }
  }
  await Promise.all(Array.from({ length: Math.min(concurrency, items.length) }, workOn))
}

/** Whether the error means that this progress can never be stored. */
const endsReading = (error: unknown): boolean =>
  isGenerationError(error) || isFinal(error) || error instanceof InputDeletedError

function note (done: Map<string, Progress>, next: NextOffset, failure?: Failure): Progress {
  const name = partitionName(next)
  const progress = done.get(name) ?? { next, failures: [] }
  done.set(name, progress)
  progress.next = next
  if (failure !== undefined) progress.failures.push(failure)
  return progress
}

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
