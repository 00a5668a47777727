/**
 * Processes many messages concurrently, while keeping those of the same partition or key in order.
 *
 * ```
 *  batch -> one sequence per partition or key, one message of each at a time -> done: the offset can be committed
 * ```
 */
import { realTimers } from '../../base/host/real-timers.ts'
import type { WorkContext } from '../attempts/contexts.ts'
import type { AssignedPartition } from './assignment.ts'
import type { Reading, ReadingWork } from './reading.ts'
import type { MessageBatch } from '../reader/message-feed.ts'
import { WaitEnded } from './deserializers.ts'
import type { PartitionControl } from './partition-control.ts'
import type { ConsumedMessage } from './consumed-message.ts'
import { OffsetProgress, type TrackedMessage } from './offset-progress.ts'
import { FinalFailure, FailurePolicy, type FailurePolicyOptions, PassingFailure } from './failure-policy.ts'
import { stallCheckMs, StalledKeys } from './stalled-keys.ts'
import { untilAborted } from '../timers.ts'

export interface OrderOptions {
  /** The maximum number of messages in flight. */
  readonly concurrency: number
  readonly orderBy: 'partition' | 'key'
}

export interface OrderedWorkOptions extends OrderOptions, FailurePolicyOptions {
  /** The maximum number of messages in one batch. */
  readonly messagesMax: number
  readonly control: PartitionControl
}

/** The handler of `consumer.forEach`. The message counts as processed when it resolves before `cutoff`. */
export type MessageWorker<Key = Buffer, Value = Buffer> = (
  message: ConsumedMessage<Key, Value>,
  context: WorkContext
) => unknown

/**
 * The unfinished messages of one partition or key, which are processed in order. They form a linked list, because
 * shifting an array would cost more than a fast handler.
 */
interface Sequence {
  readonly name: string
  first: TrackedMessage
  last: TrackedMessage
}

export class OrderedWork implements ReadingWork {
  readonly #reading: Reading
  readonly #options: OrderedWorkOptions
  readonly #work: MessageWorker
  readonly #progress: OffsetProgress
  /** One queue for each partition or key that has messages waiting or being processed. */
  readonly #sequences = new Map<string, Sequence>()
  /** The message queues, one per partition or key, whose next message can be handled now. */
  #ready: Sequence[] = []
  readonly #stalls = new StalledKeys()
  readonly #stallChecks: NodeJS.Timeout | undefined
  #workers = 0
  /** Caches `reading.over.aborted`, because reading the signal costs more than delivering a message. */
  #isOver = false
  /** The feed may be closed when a message uses up its retries, so {@link finish} throws this too. */
  #finalFailure: FinalFailure | undefined
  #whenIdle = (): void => {}

  constructor (reading: Reading, options: OrderedWorkOptions, work: MessageWorker) {
    this.#reading = reading
    this.#options = options
    this.#work = work
    this.#progress = new OffsetProgress(reading, Math.max(options.messagesMax, 2 * options.concurrency))
    reading.over.addEventListener('abort', () => {
      this.#isOver = true
    }, { once: true })
    if (options.orderBy === 'key') {
      reading.offsets.limitOf = next => this.#progress.limitOf(next)
      const check = (): void => this.#stalls.check(this.#progress.pausedHeads, this.#workers < options.concurrency)
      this.#stallChecks = realTimers.setInterval(check, stallCheckMs).unref()
    }
  }

  async process (batch: MessageBatch): Promise<void> {
    let sequence: Sequence | undefined
    for (const tracked of this.#progress.add(batch)) {
      const name = this.#nameOf(tracked)
      if (sequence?.name !== name) sequence = this.#sequences.get(name)
      if (sequence !== undefined) sequence.last = sequence.last.nextInSequence = tracked
      else {
        const added = { name, first: tracked, last: tracked }
        this.#sequences.set(name, added)
        this.#ready.push(added)
      }
    }
    while (this.#workers < this.#options.concurrency && this.#ready.length > 0) this.#workOn()
  }

  /**
   * Returns the name of the message's sequence. Messages with the same name are processed in order. When ordering by
   * key, a message without a key gets a unique name, so it waits for no other.
   */
  #nameOf ({ partition: { name }, message: { offset, key } }: TrackedMessage): string {
    if (this.#options.orderBy === 'partition') return name
    return key === null ? `${name}/${offset}` : `${name}:${key.toString('latin1')}`
  }

  /** Runs one worker, which processes messages for as long as a sequence is ready. */
  async #workOn (): Promise<void> {
    const { turns, waiting } = this.#reading
    this.#workers++
    for (let sequence = this.#ready.shift(); sequence !== undefined;) {
      while (turns.isDue()) await turns.next()
      if (this.#isOver) break
      const tracked = sequence.first
      const { handlers } = tracked.partition
      if (handlers.isReleased) {
        sequence = this.#ready.shift()
        continue
      }
      let isDone = true
      handlers.enter()
      try {
        if (waiting.find(tracked.message) === undefined) await this.#work(tracked.message, handlers.context)
        else isDone = await this.#retry(tracked)
      } catch (error) {
        isDone = this.#count(tracked, error) && await this.#retry(tracked)
      }
      handlers.leave()
      if (!isDone || (this.#isOver && handlers.context.cutoff.aborted)) {
        if (handlers.isReleased) continue
        break // the reading is ending
      }
      this.#progress.done(tracked)
      sequence = this.#nextAfter(sequence)
    }
    if (--this.#workers === 0) this.#whenIdle()
  }

  /** Removes the finished first message from a sequence, and returns the sequence to process next. */
  #nextAfter (sequence: Sequence): Sequence | undefined {
    const { first: done } = sequence
    if (done.nextInSequence === undefined) this.#sequences.delete(sequence.name)
    else {
      sequence.first = done.nextInSequence
      done.nextInSequence = undefined // otherwise an old message would keep newer ones from being collected
      if (this.#ready.length === 0) return sequence
      this.#ready.push(sequence)
    }
    return this.#ready.shift()
  }

  /** Counts a failure, and returns whether the message waits for a retry. */
  #count ({ message, partition }: TrackedMessage, error: unknown): boolean {
    const { waiting, isPaused, wasPaused, feed } = this.#reading
    const { over, ending } = partition.handlers
    const isInterrupted = over.aborted && (ending.aborted || error instanceof WaitEnded || isPaused(message) ||
      this.#options.control.seeksIn([message]).length > 0)
    if (isInterrupted) {
      if (error !== ending.reason) new FailurePolicy(this.#options).reportOnly(error)
      return false
    }
    try {
      // Programs outlast an outage by pausing, waiting, resuming and throwing, which must not end `forEach`.
      const failure = wasPaused(message) ? new PassingFailure(error) : error
      new FailurePolicy(this.#options, waiting.findOrAdd(message)).count(failure)
      return true
    } catch (final) {
      feed.fail(this.#finalFailure ??= new FinalFailure(final))
      return false
    }
  }

  /**
   * Retries a failed message, and returns true if the handler eventually succeeds. It never rejects. The message keeps
   * its worker meanwhile, and so its place in `concurrency`.
   */
  async #retry (tracked: TrackedMessage): Promise<boolean> {
    const { waiting } = this.#reading
    const { message, partition: { handlers: { over, context } } } = tracked
    const failurePolicy = new FailurePolicy(this.#options, waiting.findOrAdd(message))
    this.#stalls.failed(tracked)
    for (;;) {
      await failurePolicy.untilDue(over)
      if (over.aborted) return false
      try {
        await this.#work(message, context)
        waiting.end(message)
        return true
      } catch (error) {
        if (!this.#count(tracked, error)) return false
      }
    }
  }

  async release (partitions: readonly AssignedPartition[]): Promise<void> {
    await this.#progress.release(partitions)
    const isKept = ({ first }: Sequence): boolean => !first.partition.handlers.isReleased
    this.#ready = this.#ready.filter(isKept)
    for (const sequence of this.#sequences.values()) if (!isKept(sequence)) this.#sequences.delete(sequence.name)
  }

  async drain (until: AbortSignal): Promise<void> {
    if (this.#workers > 0) {
      await untilAborted(
        new Promise<void>(resolve => {
          this.#whenIdle = resolve
        }),
        until
      )
    }
  }

  async finish (): Promise<void> {
    realTimers.clearInterval(this.#stallChecks)
    await this.drain(this.#reading.expired)
    await this.#progress.finish()
    if (this.#finalFailure !== undefined) throw this.#finalFailure
  }
}
