/**
 * Feeds a program's `for await` loop one message at a time. A message is done when the loop requests the next one.
 *
 * ```
 *  the consumer:  batch ------------------------------------> all done, or a rebalance -> batch …
 *  the program:         next() -> message, next() -> message …
 * ```
 */
import type { Reading, ReadingWork } from './reading.ts'
import type { Deferred } from './deserializers.ts'
import type { EventLoopTurns } from './event-loop-turns.ts'
import type { LoopSample } from '../reader/loop-backlog.ts'
import type { MessageBatch } from '../reader/message-feed.ts'
import type { ConsumedMessage } from './consumed-message.ts'
import { OffsetProgress, type TrackedMessage } from './offset-progress.ts'
import type { Offer, Pull } from './pull.ts'

/** A batch that the program's loop iterates over, unless a rebalance interrupts it. */
export interface LoopBatch {
  readonly messages: readonly TrackedMessage[]
  readonly batch: MessageBatch
  readonly work: LoopWork
}

export class LoopWork implements ReadingWork {
  readonly progress: OffsetProgress
  readonly turns: EventLoopTurns
  /** Caches `reading.over.aborted`, because reading the signal costs more than delivering a message. */
  isOver = false
  readonly over: AbortSignal
  readonly #offer: Offer<LoopBatch>

  constructor (reading: Reading, offer: Offer<LoopBatch>) {
    this.over = reading.over
    this.over.addEventListener('abort', () => {
      this.isOver = true
    }, { once: true })
    this.progress = new OffsetProgress(reading, Infinity)
    this.turns = reading.turns
    this.#offer = offer
  }

  async process (batch: MessageBatch): Promise<void> {
    await this.#offer({ messages: this.progress.add(batch), batch, work: this }, this.over)
  }

  async finish (): Promise<void> {
    await this.progress.finish()
  }
}

export class MessageLoop {
  readonly #pull: Pull<LoopBatch>
  #batch: LoopBatch | undefined
  /** The index in the batch of the message that the program is processing. */
  #at = -1
  #isConverting = false

  constructor (pull: Pull<LoopBatch>) {
    this.#pull = pull
  }

  /** The message that the program is processing, if any. */
  get current (): TrackedMessage | undefined {
    return this.#batch?.messages[this.#at]
  }

  /** Describes the work on the {@link current} message, which must exist. */
  sample (): Pick<LoopSample, 'taken' | 'isConverting'> {
    return { taken: this.#batch!.messages.slice(this.#at).map(one => one.message), isConverting: this.#isConverting }
  }

  /** Returns the next buffered message, if any. It is synchronous because a promise per message would be too slow. */
  ready (): ConsumedMessage | undefined {
    return this.#batch === undefined || this.#batch.work.turns.isDue() ? undefined : this.#advance()
  }

  #advance (): ConsumedMessage | undefined {
    if (this.#batch === undefined) return undefined
    const { messages, work } = this.#batch
    if (this.#at >= 0) work.progress.done(messages[this.#at]!)
    if (++this.#at < messages.length && !work.isOver) return messages[this.#at]!.message
    this.#batch = undefined
    return undefined
  }

  /** Waits for the conversion of the current message. If the reading ends first, that message is not done. */
  async hold<T> (deferred: Deferred<T>): Promise<T | undefined> {
    this.#isConverting = true
    const converted = await deferred(this.#batch!.work.over)
    this.#isConverting = false
    if (converted === undefined) this.#batch = undefined
    return converted
  }

  /** Waits for the next message, or returns undefined when the loop has ended. */
  async next (): Promise<ConsumedMessage | undefined> {
    if (this.#batch?.work.turns.isDue() === true) await this.#batch.work.turns.next()
    for (;;) {
      const message = this.#advance()
      if (message !== undefined) return message
      this.#batch = await this.#pull.take()
      if (this.#batch === undefined) return undefined
      this.#at = -1
    }
  }
}
