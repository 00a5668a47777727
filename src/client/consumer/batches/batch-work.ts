/**
 * Passes messages to a handler one batch at a time. Their offsets are committed after the handler succeeds, or when the
 * program commits them.
 */
import { unlessAborted } from '../../arguments.ts'
import { type WorkContext, workContext } from '../../attempts/contexts.ts'
import type { Reading, ReadingWork } from '../reading.ts'
import { partitionName } from '../finished-offsets.ts'
import { isGenerationError } from '../membership/generation.ts'
import type { MessageBatch } from '../../reader/message-feed.ts'
import type { ConsumedMessage, NextOffset } from '../consumed-message.ts'
import type { ConsumerLoopOptions } from '../consumer-options.ts'
import { BackgroundCommits } from './background-commits.ts'
import type { BatchSize } from './batch-size.ts'
import { notDone } from '../pull.ts'

/** The context that `consumer.run` passes to its handler. */
export interface BatchContext extends WorkContext {
  /**
   * Commits the offsets of all messages that the consumer has delivered so far. If you pass a message, only its
   * partition is committed, up to and including that message. Without one, partitions that were revoked one by one
   * are left out.
   * @throws RingMQError  if the partitions now belong to other consumers, which start at the last commit
   */
  readonly commit: (last?: ConsumedMessage<unknown, unknown>) => Promise<void>
}

/** The handler of `consumer.run`. The messages count as processed when it resolves before `cutoff`. */
export type BatchHandler<Key = Buffer, Value = Buffer> = (
  messages: ReadonlyArray<ConsumedMessage<Key, Value>>,
  context: BatchContext
) => unknown

export class BatchWork implements ReadingWork {
  readonly #reading: Reading
  readonly #size: BatchSize
  readonly #work: BatchHandler
  readonly #background: BackgroundCommits | undefined
  /** The offset to commit for each partition that has delivered messages which the program has not committed. */
  readonly #delivered = new Map<string, NextOffset>()
  readonly #onError: ConsumerLoopOptions['onError']
  #isFirstBatch = true
  #failure: unknown

  constructor (reading: Reading, options: ConsumerLoopOptions, size: BatchSize, work: BatchHandler) {
    this.#reading = reading
    this.#size = size
    this.#work = work
    this.#onError = options.onError
    if (options.commitsInBackground) {
      this.#background = reading.offsets.background = new BackgroundCommits(reading, size.slowMs, options.onError)
    }
  }

  get messagesMax (): number {
    return this.#size.messagesMax
  }

  async process ({ messages, next }: MessageBatch): Promise<void> {
    const { cutoff, expired, refuse, offsets, generation, generation: { version } } = this.#reading
    const earlier = this.#isFirstBatch ? offsets.uncommitted.filter(one => generation.keeps(one)) : []
    this.#isFirstBatch = false
    for (const offset of [...earlier, ...next]) this.#delivered.set(partitionName(offset), offset)
    const given = [...this.#delivered.values()]
    const commit = async (last?: ConsumedMessage<unknown, unknown>): Promise<void> => {
      await this.#commit(
        last === undefined
          ? given.filter(one => generation.owns(one, version))
          : [{ topic: last.topic, partition: last.partition, offset: last.offset + 1 }]
      )
    }
    const beganMs = this.#size.begin()
    try {
      const context = workContext({ cutoff, commit }, refuse)
      const outcome = await unlessAborted(expired, async () => await this.#work(messages, context))
      cutoff.throwIfAborted()
      if (outcome !== notDone) await (this.#background?.advance(next, beganMs) ?? offsets.advance(next))
    } catch (error) {
      this.#failure = error
      if (cutoff.aborted || isGenerationError(error)) this.#size.lost()
      throw error
    }
    this.#size.succeeded(messages.length)
  }

  async finish (): Promise<void> {
    await this.#background?.finish().catch((error: unknown) => {
      // The pass ends with the commit's error, which must not hide the handler's.
      if (this.#failure !== undefined && this.#failure !== error) this.#onError(this.#failure)
      throw error
    })
  }

  async #commit (offsets: readonly NextOffset[]): Promise<void> {
    if (offsets.length === 0) return
    await this.#reading.offsets.commitForProgram(offsets)
    for (const next of offsets) {
      if (this.#delivered.get(partitionName(next)) === next) this.#delivered.delete(partitionName(next))
    }
  }
}
