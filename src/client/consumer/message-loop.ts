/**
 * Gives messages to a loop of the program, one by one. Each is done when the loop asks for the next.
 *
 * ```
 *  the reading:  portion ------------------------------------> all done, or others want the partitions -> portion …
 *  the program:          next() -> message, next() -> message …
 * ```
 */
import type { Reading, ReadingWork } from './consumer-loop.ts'
import type { EventLoopTurns } from './event-loop-turns.ts'
import type { MessageBatch } from '../reader/message-feed.ts'
import type { ConsumedMessage } from './consumed-message.ts'
import { OffsetProgress, type TrackedMessage } from './offset-progress.ts'
import type { Offer, Pull } from './pull.ts'

/** What a loop may go through, until the partitions are wanted by others. */
export interface LoopBatch {
  readonly messages: readonly TrackedMessage[]
  readonly batch: MessageBatch
  readonly work: LoopWork
}

export class LoopWork implements ReadingWork {
  readonly progress: OffsetProgress
  readonly turns: EventLoopTurns
  /** As the signal of the reading, which costs more than a message to ask. */
  isOver = false
  readonly #over: AbortSignal
  readonly #offer: Offer<LoopBatch>

  constructor (reading: Reading, offer: Offer<LoopBatch>) {
    this.#over = reading.over
    this.#over.addEventListener('abort', () => {
      this.isOver = true
    }, { once: true })
    this.progress = new OffsetProgress(reading, Infinity)
    this.turns = reading.turns
    this.#offer = offer
  }

  async process (batch: MessageBatch): Promise<void> {
    await this.#offer({ messages: this.progress.add(batch), batch, work: this }, this.#over)
  }

  async finish (): Promise<void> {
    await this.progress.finish()
  }
}

export class MessageLoop {
  readonly #pull: Pull<LoopBatch>
  #batch: LoopBatch | undefined
  /** In the portion, of the message that the program works on. */
  #at = -1
  /** For another one. */
  #nextBatch: Promise<LoopBatch | undefined> | undefined

  constructor (pull: Pull<LoopBatch>) {
    this.#pull = pull
  }

  /** The next message, if it is at hand: promises cost more than messages. */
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

  /** undefined: there are no more. */
  async next (): Promise<ConsumedMessage | undefined> {
    if (this.#batch?.work.turns.isDue() === true) await this.#batch.work.turns.next()
    while (this.#nextBatch !== undefined) await this.#nextBatch // somebody asks for several at once
    for (;;) {
      const message = this.#advance()
      if (message !== undefined) return message
      this.#nextBatch = this.#pull.take()
      try {
        this.#batch = await this.#nextBatch
      } finally {
        this.#nextBatch = undefined
      }
      if (this.#batch === undefined) return undefined
      this.#at = -1
    }
  }
}
