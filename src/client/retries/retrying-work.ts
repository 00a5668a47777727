/**
 * Works on messages, and moves those that fail into the topic of retries or among the dead letters.
 *
 * ```
 *  offsets     17 ok   18 failed   19 ok   20 failed   21 ok
 *              one transaction:  18 and 20 into orders.billing.retry | the group goes on at 22
 * ```
 *
 * Offsets are cumulative, so a failure waits in memory until the offset behind it is committed, with all others below. What could go wrong:
 *
 * | event | why nothing is lost, and no message is put away twice |
 * |---|---|
 * | the process dies during the work | no offset is committed: all since the last commit is worked on again |
 * | it dies when the failures and offsets are sent, but not committed | the transaction is aborted at its time-out, or when a process with the same id starts. Until then the next owner waits for the offsets |
 * | the partitions go to another member meanwhile | the group refuses offsets of an older generation, which aborts the transaction |
 * | the answer to the commit is lost | the committed offsets tell whether it was done |
 * | the topic of retries is full, too small or deleted | the work is not done again, but its partition stands until the failures are stored. A deleted topic is made again |
 * | the consumer stops, or the group rebalances | what is finished is committed at once, and again when the running handlers have ended. A handler that fails from then on has no outcome, and its message comes again |
 * | a message ends the process | see `start-marks.ts` |
 * | a retry is delivered before the group has an offset in its topic | topics of retries are read from their beginning, whatever `start` says |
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
  /** Most messages that are worked on at once. */
  readonly concurrency: number
  readonly onError: (error: unknown) => void
  /** By the topics that messages are read from. */
  readonly names: ReadonlyMap<string, RetryNames>
  readonly marks: StartMarks
  readonly store: FailureStore
}

/** A partition that goes on later, with the messages that were taken from it already. */
interface PausedPartition {
  readonly ended: Promise<unknown>
  readonly messages: ConsumedMessage[]
  next: NextOffset[]
}

/** After so long the offsets of what is done are committed, so that less is worked on again after a crash. */
const commitMs = 5000

export class RetryingWork implements ReadingWork {
  readonly #reading: Reading
  readonly #options: RetryingWorkOptions
  readonly #paused = new Map<string, PausedPartition>()
  /** Those that failed in partitions that stand for them, until they are worked on again. */
  readonly #failed = new Map<ConsumedMessage, RetriedMessage>()
  /** Of those that are done, with their failure if they have failed, until that is stored or their partition stands. */
  readonly #outcomes = new Map<ConsumedMessage, Failure | undefined>()
  /** Resolves when nothing is worked on that was asked for so far. */
  #turn: Promise<unknown> = Promise.resolve()
  /** The commit of the last mark, which must not overtake the commit that removes it. */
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
    this.#turn = done.catch(() => {}) // whoever asked hears of it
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
    // The process may be killed, or lose its partitions, before its slowest handler ends.
    try {
      if (left.length > 0) left = await this.#save(left, next)
    } finally {
      await untilAborted(attempts, expired)
    }
    if (left.some(message => this.#outcomes.has(message))) await this.#save(left, next)
  }

  /** Commits what is done. @returns what is left to do */
  async #save (messages: readonly ConsumedMessage[], next: readonly NextOffset[]): Promise<ConsumedMessage[]> {
    await this.#marking
    const done = new Map<string, Progress>()
    const left = this.#settle(messages, done)
    // Behind the last message there may be markers of transactions.
    for (const position of left.length === 0 ? next : []) {
      const paused = this.#paused.get(partitionName(position))
      if (paused === undefined) note(done, position)
      else paused.next = [position]
    }
    for (const progress of done.values()) progress.next = this.#reading.offsets.finished.listedIn(progress.next)
    await this.#commit([...done.values()])
    return left
  }

  /** Until all are done, or it is time to commit. */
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
        // A mark would commit an offset behind messages that are not stored yet.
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

  /** What has to be worked on in its order. */
  #orderingKeyOf (message: ConsumedMessage): string {
    const { concurrency, policy } = this.#options
    if (concurrency === 1) return ''
    const { key, offset } = message
    return partitionName(message) +
      (policy.mode === 'wait' ? '' : key === null ? `/${offset}` : `:${key.toString('latin1')}`)
  }

  /**
   * Takes what is done, in each partition up to the first message that is not, and at the end of the reading also behind it.
   * @returns what is left to do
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
        // This commit removes the mark: the message has not ended the process.
        if (isEnding) note(done, { topic, partition, offset })
        return true
      }
      this.#outcomes.delete(message)
      if (gap !== undefined) {
        offsets.finished.add(message)
        note(done, gap, failure).hasLaterFailures ||= failure !== undefined
      } else if (failure !== undefined && this.#isTriedInPlace(failure)) {
        // The commit also tells that this message did not end the process.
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
      : originalOf(message)
  }

  /** Stores the failures and the offsets. If that fails, its partitions stand until it is done. */
  async #commit (progress: readonly Progress[]): Promise<void> {
    if (progress.length === 0) return
    const { over, generation, member } = this.#reading
    try {
      await this.#options.store.store(progress, generation, member)
    } catch (error) {
      if (!this.#mayStoreLater(error) || progress.some(({ hasLaterFailures }) => hasLaterFailures)) throw error
      // Each by itself: most may go on at once.
      if (over.aborted) await Promise.all(progress.map(async each => await this.#storeLater(each)))
      else for (const each of progress) this.#pause(each.next, this.#storeLater(each))
    }
  }

  /** When the reading is over, only an outage is waited out: others may be waiting for the partitions. */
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

  /** Tries a message again in its place, after a while. */
  #waitFor (message: ConsumedMessage, { message: { attempt, firstFailure, ...original }, atMs }: Failure): void {
    const { over } = this.#reading
    this.#failed.set(message, { ...original, attempt: attempt + 1, firstFailure: firstFailure ?? new Date(atMs) })
    this.#pause(message, sleep(retryDelayMs(this.#options.policy, attempt), over), [message])
  }

  #isTriedInPlace ({ message, isLast = false }: Failure): boolean {
    const { mode, maxRetries } = this.#options.policy
    return mode === 'wait' && !isLast && message.attempt <= maxRetries
  }

  /** Others go on meanwhile. @param messages  that are worked on first after that */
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

/** Works on the items of each lane in their order, and on several lanes at once. @param work  resolves with false if the rest of the lane is not to be begun */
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

/** The same progress cannot be stored later either. */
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
    } cannot be stored, and the group does not go on there before they are: ${error.message}`,
    { canRetry: true, cause: error }
  )
}
