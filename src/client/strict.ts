/** The overloads that the classes cannot have, for programs that ask for them. `overloads.ts` explains them. */
import type { Bytes, Duration } from './arguments.ts'
import type { TransactionalConsumerOptions } from './consumer/consumer-options.ts'
import type { DelayedProducer, DelayedProducerOptions } from './delayed/delayed-producer.ts'
import type { OrderedProducer, OrderedProducerOptions } from './ordered/ordered-producer.ts'
import type {
  Deserializing,
  Effective,
  IfSerialized,
  LacksDelay,
  LacksDeserializer,
  LacksSerializer,
  Serializing
} from './overloads.ts'
import type { SentMessage } from './producer/message-to-send.ts'
import type { OutgoingMessage } from './producer/outgoing-message.ts'
import type { Producer } from './producer/producer.ts'
import type { ProducerOptions } from './producer/producer-options.ts'
import type { Reader, ReaderOptions } from './reader/reader.ts'
import type { RetryingConsumer, RetryingConsumerOptions } from './retries/retrying-consumer.ts'
import type { RingMQ } from './ringmq.ts'
import type { ShareConsumer, ShareConsumerOptions } from './share/share-consumer.ts'
import type { Table, TableOptions } from './table/table.ts'
import type { TransactionalConsumer } from './transactions/transactional-consumer.ts'

/**
 * A `RingMQ` whose unsafe calls an editor marks as deprecated: type arguments without serializers or deserializers, and
 * a message with `cancel` or another condition but without a `delay`. A plain `RingMQ` has those marks only for
 * `consumer` and a producer's `send`. It is only a type.
 *
 * @example const strict: StrictRingMQ = new RingMQ({ brokers: '127.0.0.1:9092' })
 * @opaque
 */
export interface StrictRingMQ extends RingMQ {
  producer<Key = Bytes, Value = Bytes>(
    options: ProducerOptions<Key, Value> & Serializing<Key, Value>
  ): StrictProducer<Key, Value>
  /** @deprecated Type arguments convert nothing. Pass `serializers`, or the sends fail. */
  producer<Key = Bytes, Value = Bytes>(
    options?: ProducerOptions<Key, Value> & LacksSerializer,
    ...none: IfSerialized<Key, Value>
  ): StrictProducer<Key, Value>
  producer<Key = Bytes, Value = Bytes>(options?: ProducerOptions<Key, Value>): StrictProducer<Key, Value>

  delayedProducer<Key = Bytes, Value = Bytes>(
    options: DelayedProducerOptions<Key, Value> & Serializing<Key, Value>
  ): StrictDelayedProducer<Key, Value>
  /** @deprecated Type arguments convert nothing. Pass `serializers`, or the sends fail. */
  delayedProducer<Key = Bytes, Value = Bytes>(
    options?: DelayedProducerOptions<Key, Value> & LacksSerializer,
    ...none: IfSerialized<Key, Value>
  ): StrictDelayedProducer<Key, Value>
  delayedProducer<Key = Bytes, Value = Bytes>(
    options?: DelayedProducerOptions<Key, Value>
  ): StrictDelayedProducer<Key, Value>

  orderedProducer<Key = Bytes, Value = Bytes>(
    options: OrderedProducerOptions<Key, Value> & Serializing<Key, Value>
  ): OrderedProducer<Key, Value>
  /** @deprecated Type arguments convert nothing. Pass `serializers`, or the sends fail. */
  orderedProducer<Key = Bytes, Value = Bytes>(
    options?: OrderedProducerOptions<Key, Value> & LacksSerializer,
    ...none: IfSerialized<Key, Value>
  ): OrderedProducer<Key, Value>
  orderedProducer<Key = Bytes, Value = Bytes>(options?: OrderedProducerOptions<Key, Value>): OrderedProducer<Key, Value>

  retryingConsumer<Key = Buffer, Value = Buffer>(
    options: RetryingConsumerOptions<Key, Value> & Deserializing<Key, Value>
  ): RetryingConsumer<Key, Value>
  /** @deprecated Type arguments convert nothing. Pass `deserializers`, or you get a Buffer. */
  retryingConsumer<Key = Buffer, Value = Buffer>(
    options: RetryingConsumerOptions<Key, Value> & LacksDeserializer
  ): RetryingConsumer<Key, Value>
  retryingConsumer<Key = Buffer, Value = Buffer>(
    options: RetryingConsumerOptions<Key, Value>
  ): RetryingConsumer<Key, Value>

  shareConsumer<Key = Buffer, Value = Buffer>(
    options: ShareConsumerOptions<Key, Value> & Deserializing<Key, Value>
  ): ShareConsumer<Key, Value>
  /** @deprecated Type arguments convert nothing. Pass `deserializers`, or you get a Buffer. */
  shareConsumer<Key = Buffer, Value = Buffer>(
    options: ShareConsumerOptions<Key, Value> & LacksDeserializer
  ): ShareConsumer<Key, Value>
  shareConsumer<Key = Buffer, Value = Buffer>(options: ShareConsumerOptions<Key, Value>): ShareConsumer<Key, Value>

  transactionalConsumer<Key = Buffer, Value = Buffer>(
    options: TransactionalConsumerOptions<Key, Value> & Deserializing<Key, Value>
  ): TransactionalConsumer<Key, Value>
  /** @deprecated Type arguments convert nothing. Pass `deserializers`, or you get a Buffer. */
  transactionalConsumer<Key = Buffer, Value = Buffer>(
    options: TransactionalConsumerOptions<Key, Value> & LacksDeserializer
  ): TransactionalConsumer<Key, Value>
  transactionalConsumer<Key = Buffer, Value = Buffer>(
    options: TransactionalConsumerOptions<Key, Value>
  ): TransactionalConsumer<Key, Value>

  reader<Key = Buffer, Value = Buffer>(
    options: ReaderOptions<Key, Value> & Deserializing<Key, Value>
  ): Reader<Key, Value>
  /** @deprecated Type arguments convert nothing. Pass `deserializers`, or you get a Buffer. */
  reader<Key = Buffer, Value = Buffer>(options: ReaderOptions<Key, Value> & LacksDeserializer): Reader<Key, Value>
  reader<Key = Buffer, Value = Buffer>(options: ReaderOptions<Key, Value>): Reader<Key, Value>

  table<Key = Buffer, Value = Buffer>(options: TableOptions<Key, Value> & Deserializing<Key, Value>): Table<Key, Value>
  /** @deprecated Type arguments convert nothing. Pass `deserializers`, or you get a Buffer. */
  table<Key = Buffer, Value = Buffer>(options: TableOptions<Key, Value> & LacksDeserializer): Table<Key, Value>
  table<Key = Buffer, Value = Buffer>(options: TableOptions<Key, Value>): Table<Key, Value>
}

interface StrictProducer<Key, Value> extends Producer<Key, Value> {
  sendBatch(messages: ReadonlyArray<OutgoingMessage<Key, Value> & Effective>): Promise<SentMessage[]>
  /** @deprecated `cancel` and the other conditions have no effect without a `delay`. Add `delay: 0`. */
  sendBatch(messages: ReadonlyArray<OutgoingMessage<Key, Value> & (Effective | LacksDelay)>): Promise<SentMessage[]>
  sendBatch(messages: ReadonlyArray<OutgoingMessage<Key, Value>>): Promise<SentMessage[]>
}

interface StrictDelayedProducer<Key, Value> extends DelayedProducer<Key, Value> {
  send(message: Omit<OutgoingMessage<Key, Value>, 'delay'> & { delay: Duration }): Promise<{ id: string }>
  /** @deprecated The call fails without a `delay`, which may be 0. */
  send(message: OutgoingMessage<Key, Value> & { delay?: undefined }): Promise<{ id: string }>
  send(message: OutgoingMessage<Key, Value>): Promise<{ id: string }>
}
