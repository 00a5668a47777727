/** Writes each ordered message to the partition of its message group. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { setSlotGeneration } from '../../protocol/domain/slot-generation.ts'
import type { Admission } from '../admission.ts'
import { GroupSlots } from './group-slots.ts'
import { groupTurn } from './group-turns.ts'
import { type RawSend, SendBatchError, type SentMessage } from '../producer/message-to-send.ts'
import { allSent, asError, sizeOf } from '../producer/message-writer.ts'
import { isFenced } from '../producer/open-batch.ts'
import { ProducerWriter } from '../producer/producer-writer.ts'
import type { ProducerSettings } from '../producer/producer-options.ts'
import type { TopicRouter } from '../cluster/topic-router.ts'

export interface GroupedMessage extends RawSend {
  readonly messageGroup: string
  /** The partition of the message group, once it is known. */
  partition: number | undefined
}

export class OrderedWriter {
  readonly #admission: Admission
  readonly #slots: GroupSlots
  readonly #writer: ProducerWriter
  /** The number of messages accepted so far. It numbers the messages, so that rerouted ones keep their order. */
  #count = 0

  constructor (router: TopicRouter, admission: Admission, settings: ProducerSettings, closing: AbortSignal) {
    this.#admission = admission
    const slots = this.#slots = new GroupSlots(router)
    const mark = (topic: string, batch: Uint8Array): void => setSlotGeneration(batch, slots.generationOf(topic))
    const routedId = (topic: string): string | undefined => slots.routedId(topic)
    this.#writer = new ProducerWriter(router, admission, { ...settings, mark, routedId }, true, closing)
  }

  /** Resolves when the message is stored. The messages of a group are stored in call order. */
  send (message: GroupedMessage): Promise<SentMessage> {
    return this.#slots.place([message])
      ? this.#store(message, this.#count++, false)
      : this.write([message]).then(([sent]) => sent!)
  }

  /** Like {@link send}, for several messages of one topic. */
  async write (messages: readonly GroupedMessage[]): Promise<SentMessage[]> {
    const first = this.#count
    this.#count += messages.length
    const isPlaced = this.#slots.place(messages)
    const bytes = isPlaced ? 0 : messages.reduce((sum, message) => sum + sizeOf(message), 0)
    this.#admission.enter(bytes)
    try {
      if (isPlaced) return messages.length === 0 ? [] : await this.#storeAll(messages, first)
      return await settled(
        messages.map((message, i) =>
          message.partition === undefined ? this.#storeLater(message, first + i) : this.#store(message, first + i, true)
        )
      )
    } finally {
      this.#admission.leave(bytes)
    }
  }

  /** Stores a message whose partition is known. Set `isPart` if it belongs to a larger, already accepted call. */
  async #store (message: GroupedMessage, ordinal: number, isPart: boolean): Promise<SentMessage> {
    const slots = this.#slots.enter(message.topic)
    let again: Promise<SentMessage>
    // Keep the client from closing, because the message must be resent if its group has moved to another partition.
    this.#admission.hold()
    try {
      return await this.#writer.messages.send(message, isPart)
    } catch (error) {
      if (!isFenced(error)) throw failed(message, error)
      this.#slots.outdate(slots)
      this.#admission.hold()
      again = this.#storeLater(message, ordinal).finally(() => this.#admission.letGo())
    } finally {
      this.#slots.leave(slots)
      this.#admission.letGo()
    }
    return await again
  }

  async #storeAll (messages: readonly GroupedMessage[], first: number): Promise<SentMessage[]> {
    const slots = this.#slots.enter(messages[0]!.topic)
    let again: Promise<SentMessage[]>
    try {
      return await this.#writer.messages.sendBatch(messages, false)
    } catch (error) {
      const results = error instanceof SendBatchError ? error.results : [error as Error]
      if (!results.some(isFenced)) throw error
      this.#slots.outdate(slots)
      again = settled(results.map((result, i) => isFenced(result) ? this.#storeLater(messages[i]!, first + i) : result))
    } finally {
      this.#slots.leave(slots)
    }
    return await again
  }

  /** Stores a message once the partition of its group is known. */
  #storeLater (message: GroupedMessage, ordinal: number): Promise<SentMessage> {
    return new Promise((resolve, reject) => {
      // Several messages share one partition lookup. Bind the callback, so that it runs in this message's own trace.
      const found = AsyncLocalStorage.bind((partition: number): void => {
        message.partition = partition
        resolve(this.#store(message, ordinal, true))
      })
      this.#slots.await(message.topic, message.messageGroup, {
        ordinal,
        found,
        failed: error => reject(failed(message, error))
      })
    })
  }
}

/** Cuts off the later messages of the group at once, because a call with several messages rejects only in the end. */
function failed (message: GroupedMessage, error: unknown): unknown {
  message[groupTurn]?.fail()
  return error
}

async function settled (results: ReadonlyArray<Promise<SentMessage> | SentMessage | Error>): Promise<SentMessage[]> {
  return allSent(await Promise.all(results.map(async result => await Promise.resolve(result).catch(asError))))
}
