/**
 * The public API for ordered messages. All messages of a message group go to one partition, even after partitions are
 * added, and groups are spread evenly over the partitions. The first call loads the implementation.
 */
import { type Bytes, requireKnownOptions, requireObject } from '../arguments.ts'
import { invalidArgument } from '../errors/error.ts'
import type { LazyParts } from '../producer/lazy-parts.ts'
import {
  type MessageToSend,
  messageToSendProblem,
  type RawSend,
  sendFields,
  SendBatchError,
  type SentMessage
} from '../producer/message-to-send.ts'
import { groupTurn, GroupTurns, type Turn } from './group-turns.ts'
import type { GroupedMessage, OrderedWriter } from './ordered-writer.ts'
import type { ProducerOptions } from '../producer/producer-options.ts'
import { type AnySerializers, checkSerializers, serialized } from '../producer/serializers.ts'
import { detachContent } from '../producer/copy-message.ts'

/**
 * Options of `client.orderedProducer()`. There is no `acks` or `partitioner`, because ordering requires acknowledgement
 * by a majority of the replicas, and the message group alone selects the partition.
 */
export type OrderedProducerOptions<Key = Bytes, Value = Bytes> = Omit<
  ProducerOptions<Key, Value>,
  'acks' | 'partitioner' | 'partitionBy' | 'transactionalId' | 'timeout'
>

/** The content of an ordered message. The call supplies the topic, and the message group selects the partition. */
export type MessageContent<Key = Bytes, Value = Bytes> = Omit<
  MessageToSend<Key, Value>,
  'topic' | 'partition'
>

/** A message that stays in order with the other messages of its group. */
export interface OrderedMessage<Key = Bytes, Value = Bytes> extends MessageContent<Key, Value> {
  /** Identifies the messages that must stay in order, such as a customer id. It is also the default for `key`. */
  readonly messageGroup: string
}

const optionNames = [
  'linger',
  'batchBytes',
  'compression',
  'compressionThreshold',
  'serializers'
] as const satisfies ReadonlyArray<keyof OrderedProducerOptions>
const fields = ['messageGroup', ...sendFields]

/**
 * Sends messages that stay in order within their message group.
 *
 * Every failure is a `RingMQError`. If a send fails, the sends of its group that are queued behind it fail too, with
 * `EARLIER_SEND_FAILED`. A send that is made after the failure was reported starts afresh.
 */
export class OrderedProducer<Key = Bytes, Value = Bytes> {
  readonly #writer: LazyParts<OrderedWriter>
  readonly #serializers: AnySerializers | undefined
  readonly #turns: GroupTurns

  /** Get an instance from `client.orderedProducer()`. @internal */
  constructor (writer: LazyParts<OrderedWriter>, serializers?: AnySerializers, turns = new GroupTurns()) {
    this.#turns = turns
    this.#writer = writer
    this.#serializers = serializers
  }

  /** Returns a producer with these serializers that shares this producer's batches, and so its ordering. @internal */
  serializing<K, V> (serializers: AnySerializers | undefined): OrderedProducer<K, V> {
    if (serializers === undefined) return this as OrderedProducer<never, never> as OrderedProducer<K, V>
    return new OrderedProducer(this.#writer, checkSerializers(serializers), this.#turns)
  }

  /**
   * Sends a message after the earlier ones of its message group. You can call it many times without awaiting each call:
   * concurrent messages are batched, and stay in order.
   *
   * @example await producer.send({ topic: 'orders', messageGroup: 'anna', value: 'paid' })
   */
  async send (message: OrderedMessage<Key, Value> & { readonly topic: string }): Promise<SentMessage> {
    const { topic, messageGroup } = message ?? {}
    const turn = this.#turns.take(topic, messageGroup)
    try {
      const grouped = this.#grouped(topic, messageGroup, message, turn)
      return await (this.#writer.loaded?.send(grouped) ?? this.#writer.use(writer => writer.send(grouped)))
    } catch (error) {
      turn.fail()
      // The calls that follow without an `await` cannot know of the failure.
      return await Promise.reject(error)
    } finally {
      this.#turns.end(turn)
    }
  }

  /** Sends a list, and rejects with a `SendBatchError` if some messages may not be stored. @prefer send */
  async sendOrderedMessages (
    topic: string,
    messages: ReadonlyArray<OrderedMessage<Key, Value>>
  ): Promise<SentMessage[]> {
    if (!Array.isArray(messages)) {
      throw invalidArgument('messages', messages, "a list such as [{ messageGroup: 'anna', value: 'paid' }]")
    }
    return await this.#send(topic, messages.map(message => message.messageGroup), messages)
  }

  /** Like `sendOrderedMessages`, for one message group. @prefer send */
  async sendMessageGroupBatch (
    topic: string,
    messageGroup: string,
    messages: ReadonlyArray<MessageContent<Key, Value>>
  ): Promise<SentMessage[]> {
    if (!Array.isArray(messages)) throw invalidArgument('messages', messages, "a list such as [{ value: 'paid' }]")
    return await this.#send(topic, messages.map(() => messageGroup), messages)
  }

  /** @prefer send */
  async sendSingleOrderedMessage (
    topic: string,
    messageGroup: string,
    key: Key | null | undefined,
    value: Value | null
  ): Promise<SentMessage> {
    return await this.send({ topic, messageGroup, key, value })
  }

  /** `orderKey` is the message group. @prefer send */
  async sendOrdered (request: {
    readonly orderKey: string
    readonly message: Omit<MessageToSend<Key, Value>, 'partition'>
  }): Promise<SentMessage> {
    requireKnownOptions(request, ['orderKey', 'message'])
    const { orderKey, message } = request
    return await this.send({ ...message, topic: message?.topic, key: message?.key, messageGroup: orderKey })
  }

  async #send (
    topic: string,
    groups: readonly string[],
    given: ReadonlyArray<MessageContent<Key, Value>>
  ): Promise<SentMessage[]> {
    const turns = groups.map(group => this.#turns.take(topic, group))
    try {
      const messages = given.map((content, i) => this.#grouped(topic, groups[i]!, content, turns[i]!))
      return await this.#writer.use(writer => writer.write(messages))
    } catch (error) {
      // After a SendBatchError, the writer has marked the messages that failed.
      if (!(error instanceof SendBatchError)) { for (const turn of turns) turn.fail() }
      return await Promise.reject(error)
    } finally {
      for (const turn of turns) this.#turns.end(turn)
    }
  }

  #grouped (topic: string, messageGroup: string, given: MessageContent<Key, Value>, turn: Turn): GroupedMessage {
    if (typeof messageGroup !== 'string' || messageGroup === '') {
      throw invalidArgument('messageGroup', messageGroup, 'a text that the messages of a group have in common')
    }
    const content = serialized<RawSend>(given, this.#serializers)
    if (content?.partition !== undefined && !('offset' in content)) {
      throw invalidArgument('partition', content.partition, 'none, because the message group chooses the partition')
    }
    const message = {
      ...content,
      topic,
      key: content?.key ?? messageGroup,
      messageGroup,
      partition: undefined,
      [groupTurn]: turn
    }
    const problem = messageToSendProblem(message, 'key', fields)
    if (problem !== undefined) throw problem
    // Even a message that joins a batch at once is read again if its group moves to another partition.
    detachContent(message)
    return message
  }
}

/** Validates an ordered producer's options, or throws INVALID_ARGUMENT, and converts them to producer options. */
export function orderedOptions (options: OrderedProducerOptions<never, never> = {}): ProducerOptions<never, never> {
  requireObject('options', options, "{ compression: 'zstd' }")
  requireKnownOptions(options, optionNames)
  return { ...options, partitioner: 'manual' }
}
