/** Writes each ordered message to the partition of its message group. */
import { AsyncLocalStorage } from 'node:async_hooks'
import type { Admission } from '../admission.ts'
import { GroupSlots } from './group-slots.ts'
import type { RawSend, SentMessage } from '../producer/message-to-send.ts'
import { allSent, sizeOf } from '../producer/message-writer.ts'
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

  constructor (router: TopicRouter, admission: Admission, settings: ProducerSettings, closing: AbortSignal) {
    this.#admission = admission
    this.#slots = new GroupSlots(router)
    this.#writer = new ProducerWriter(router, admission, settings, true, closing)
  }

  /** Resolves when the message is stored. The messages of a group are stored in call order. */
  send (message: GroupedMessage): Promise<SentMessage> {
    return this.#slots.place([message])
      ? this.#writer.messages.send(message, false)
      : this.write([message]).then(([sent]) => sent!)
  }

  /** Like {@link send}, for several messages of one topic. */
  async write (messages: readonly GroupedMessage[]): Promise<SentMessage[]> {
    if (this.#slots.place(messages)) return await this.#writer.messages.sendBatch(messages, false)
    const bytes = messages.reduce((sum, message) => sum + sizeOf(message), 0)
    this.#admission.enter(bytes)
    try {
      return await this.#writeEach(messages)
    } finally {
      this.#admission.leave(bytes)
    }
  }

  async #writeEach (messages: readonly GroupedMessage[]): Promise<SentMessage[]> {
    const results = await Promise.all(messages.map(async message => {
      const sent = message.partition !== undefined
        ? this.#writer.messages.send(message)
        : new Promise<SentMessage>((resolve, reject) => {
          // The lookup runs in the async context of the first waiter. Binding lets each message keep its own trace.
          const found = AsyncLocalStorage.bind((partition: number): void => {
            message.partition = partition
            resolve(this.#writer.messages.send(message))
          })
          this.#slots.await(message.topic, message.messageGroup, { found, failed: reject })
        })
      return await sent.catch((error: Error) => error)
    }))
    return allSent(results)
  }
}
