/**
 * Has many messages worked on at once, and those that belong together in their order.
 *
 * ```
 *  portion -> a sequence for each partition or key: one message of it at a time -> done: its offset counts
 * ```
 */
import type { Reading, ReadingWork, WorkContext } from './consumer-loop.ts'
import type { MessageBatch } from '../reader/message-feed.ts'
import type { ConsumedMessage } from './consumed-message.ts'
import { OffsetProgress, type TrackedMessage } from './offset-progress.ts'
import { FinalFailure, FailurePolicy, type FailurePolicyOptions } from './failure-policy.ts'
import { untilAborted } from '../timers.ts'

export interface OrderOptions {
  /** Most messages under way. */
  readonly concurrency: number
  readonly orderBy: 'partition' | 'key'
}

export interface OrderedWorkOptions extends OrderOptions, FailurePolicyOptions {
  /** Most messages that are taken at once. */
  readonly messagesMax: number
}

/** The work of `consumer.forEach`: the message counts as done when it resolves. */
export type MessageWorker<Key = Buffer, Value = Buffer> = (
  message: ConsumedMessage<Key, Value>,
  context: WorkContext
) => unknown

/** A linked list of the messages that are not done: shifting an array would cost more than a fast handler. */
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
  /** Those with messages that wait or are under way. */
  readonly #sequences = new Map<string, Sequence>()
  /** Those whose next message may begin. */
  readonly #ready: Sequence[] = []
  #workers = 0
  /** As the signal of the reading, which costs more than a message to ask. */
  #isOver = false
  #whenIdle = (): void => {}

  constructor (reading: Reading, options: OrderedWorkOptions, work: MessageWorker) {
    this.#reading = reading
    this.#options = options
    this.#work = work
    this.#progress = new OffsetProgress(reading, Math.max(options.messagesMax, 2 * options.concurrency))
    reading.over.addEventListener('abort', () => {
      this.#isOver = true
    }, { once: true })
  }

  async process (batch: MessageBatch): Promise<void> {
    for (const tracked of this.#progress.add(batch)) {
      const name = this.#nameOf(tracked)
      const sequence = this.#sequences.get(name)
      if (sequence !== undefined) sequence.last = sequence.last.nextInSequence = tracked
      else {
        const added = { name, first: tracked, last: tracked }
        this.#sequences.set(name, added)
        this.#ready.push(added)
      }
    }
    while (this.#workers < this.#options.concurrency && this.#ready.length > 0) this.#workOn()
  }

  /** Messages without a key have no order among them. */
  #nameOf ({ partition: { name }, message: { offset, key } }: TrackedMessage): string {
    if (this.#options.orderBy === 'partition') return name
    return key === null ? `${name}/${offset}` : `${name}:${key.toString('latin1')}`
  }

  /** As long as something is ready. */
  async #workOn (): Promise<void> {
    const { context, turns } = this.#reading
    this.#workers++
    for (let sequence = this.#ready.shift(); sequence !== undefined;) {
      while (turns.isDue()) await turns.next()
      if (this.#isOver) break
      const tracked = sequence.first
      try {
        await this.#work(tracked.message, context)
      } catch (error) {
        if (!await this.#repeat(tracked.message, error)) break // what follows it has to wait, and the reading ends
      }
      this.#progress.done(tracked)
      sequence = this.#nextAfter(sequence)
    }
    if (--this.#workers === 0) this.#whenIdle()
  }

  /** Drops the first message of a sequence. @returns the sequence whose turn it is */
  #nextAfter (sequence: Sequence): Sequence | undefined {
    const { first: done } = sequence
    if (done.nextInSequence === undefined) this.#sequences.delete(sequence.name)
    else {
      sequence.first = done.nextInSequence
      done.nextInSequence = undefined // an old message would keep young ones in memory
      if (this.#ready.length === 0) return sequence
      this.#ready.push(sequence)
    }
    return this.#ready.shift()
  }

  /** Returns true when the work for the message has succeeded after all. */
  async #repeat (message: ConsumedMessage, error: unknown): Promise<boolean> {
    const { over, feed, context } = this.#reading
    const failurePolicy = new FailurePolicy(this.#options)
    while (!over.aborted) {
      try {
        await failurePolicy.after(error, over)
      } catch (final) {
        feed.fail(new FinalFailure(final))
        return false
      }
      if (over.aborted) return false
      try {
        await this.#work(message, context)
        return true
      } catch (again) {
        error = again
      }
    }
    if (error !== context.signal.reason) failurePolicy.reportOnly(error)
    return false
  }

  async finish (): Promise<void> {
    if (this.#workers > 0) {
      await untilAborted(
        new Promise<void>(resolve => {
          this.#whenIdle = resolve
        }),
        this.#reading.expired
      )
    }
    await this.#progress.finish()
  }
}
