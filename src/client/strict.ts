/**
 * The overloads that tell safe calls from unsafe ones. A method's first overload takes the calls that are safe for
 * certain, including `any`. A deprecated one takes those that are unsafe for certain, and the last takes the rest.
 *
 * The classes cannot have these overloads themselves, because a second signature stops ordinary programs from
 * compiling. TypeScript cannot call a union of overloaded methods, as in `client[kind](options)`, and an overloaded
 * method loses its type parameters when it is bound and passed to `map` or to a wrapper.
 */
import type { Bytes, Duration } from './arguments.ts'
import type { Consumer } from './consumer/consumer.ts'
import type { ConsumerOptions, TransactionalConsumerOptions } from './consumer/consumer-options.ts'
import type { DelayConditions } from './delayed/delay-conditions.ts'
import type { SentDelayed } from './delayed/delayed-message.ts'
import type { DelayedProducer, DelayedProducerOptions } from './delayed/delayed-producer.ts'
import type { OrderedProducer, OrderedProducerOptions } from './ordered/ordered-producer.ts'
import type { MessageToSend, SentMessage } from './producer/message-to-send.ts'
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
 * a message with `replace`, `hold` or `priority` but without a `delay`. It is only a type.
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
    options?: ProducerOptions<Key, Value> & Lacks<'serializers'>,
    ...none: IfSerialized<Key, Value>
  ): StrictProducer<Key, Value>
  producer<Key = Bytes, Value = Bytes>(options?: ProducerOptions<Key, Value>): StrictProducer<Key, Value>

  delayedProducer<Key = Bytes, Value = Bytes>(
    options: DelayedProducerOptions<Key, Value> & Serializing<Key, Value>
  ): StrictDelayedProducer<Key, Value>
  /** @deprecated Type arguments convert nothing. Pass `serializers`, or the sends fail. */
  delayedProducer<Key = Bytes, Value = Bytes>(
    options?: DelayedProducerOptions<Key, Value> & Lacks<'serializers'>,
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
    options?: OrderedProducerOptions<Key, Value> & Lacks<'serializers'>,
    ...none: IfSerialized<Key, Value>
  ): OrderedProducer<Key, Value>
  orderedProducer<Key = Bytes, Value = Bytes>(options?: OrderedProducerOptions<Key, Value>): OrderedProducer<Key, Value>

  consumer<Key = Buffer, Value = Buffer>(
    options: ConsumerOptions<Key, Value> & Deserializing<Key, Value>
  ): Consumer<Key, Value>
  /** @deprecated Type arguments convert nothing. Pass `deserializers`, or you get a Buffer. */
  consumer<Key = Buffer, Value = Buffer>(
    options: ConsumerOptions<Key, Value> & Lacks<'deserializers'>
  ): Consumer<Key, Value>
  consumer<Key = Buffer, Value = Buffer>(options: ConsumerOptions<Key, Value>): Consumer<Key, Value>

  retryingConsumer<Key = Buffer, Value = Buffer>(
    options: RetryingConsumerOptions<Key, Value> & Deserializing<Key, Value>
  ): RetryingConsumer<Key, Value>
  /** @deprecated Type arguments convert nothing. Pass `deserializers`, or you get a Buffer. */
  retryingConsumer<Key = Buffer, Value = Buffer>(
    options: RetryingConsumerOptions<Key, Value> & Lacks<'deserializers'>
  ): RetryingConsumer<Key, Value>
  retryingConsumer<Key = Buffer, Value = Buffer>(
    options: RetryingConsumerOptions<Key, Value>
  ): RetryingConsumer<Key, Value>

  shareConsumer<Key = Buffer, Value = Buffer>(
    options: ShareConsumerOptions<Key, Value> & Deserializing<Key, Value>
  ): ShareConsumer<Key, Value>
  /** @deprecated Type arguments convert nothing. Pass `deserializers`, or you get a Buffer. */
  shareConsumer<Key = Buffer, Value = Buffer>(
    options: ShareConsumerOptions<Key, Value> & Lacks<'deserializers'>
  ): ShareConsumer<Key, Value>
  shareConsumer<Key = Buffer, Value = Buffer>(options: ShareConsumerOptions<Key, Value>): ShareConsumer<Key, Value>

  transactionalConsumer<Key = Buffer, Value = Buffer>(
    options: TransactionalConsumerOptions<Key, Value> & Deserializing<Key, Value>
  ): TransactionalConsumer<Key, Value>
  /** @deprecated Type arguments convert nothing. Pass `deserializers`, or you get a Buffer. */
  transactionalConsumer<Key = Buffer, Value = Buffer>(
    options: TransactionalConsumerOptions<Key, Value> & Lacks<'deserializers'>
  ): TransactionalConsumer<Key, Value>
  transactionalConsumer<Key = Buffer, Value = Buffer>(
    options: TransactionalConsumerOptions<Key, Value>
  ): TransactionalConsumer<Key, Value>

  reader<Key = Buffer, Value = Buffer>(
    options: ReaderOptions<Key, Value> & Deserializing<Key, Value>
  ): Reader<Key, Value>
  /** @deprecated Type arguments convert nothing. Pass `deserializers`, or you get a Buffer. */
  reader<Key = Buffer, Value = Buffer>(options: ReaderOptions<Key, Value> & Lacks<'deserializers'>): Reader<Key, Value>
  reader<Key = Buffer, Value = Buffer>(options: ReaderOptions<Key, Value>): Reader<Key, Value>

  table<Key = Buffer, Value = Buffer>(options: TableOptions<Key, Value> & Deserializing<Key, Value>): Table<Key, Value>
  /** @deprecated Type arguments convert nothing. Pass `deserializers`, or you get a Buffer. */
  table<Key = Buffer, Value = Buffer>(options: TableOptions<Key, Value> & Lacks<'deserializers'>): Table<Key, Value>
  table<Key = Buffer, Value = Buffer>(options: TableOptions<Key, Value>): Table<Key, Value>
}

interface StrictProducer<Key, Value> extends Producer<Key, Value> {
  send(message: Undated<OutgoingMessage<Key, Value>> & Effective): Promise<SentMessage>
  /** @deprecated `replace`, `hold` and `priority` have no effect without a `delay`. Add `delay: 0`. */
  send(message: OutgoingMessage<Key, Value> & LacksDelay): Promise<SentMessage>
  send(message: OutgoingMessage<Key, Value>): Promise<SentMessage>

  sendBatch(messages: ReadonlyArray<OutgoingMessage<Key, Value> & Effective>): Promise<SentMessage[]>
  /** @deprecated `replace`, `hold` and `priority` have no effect without a `delay`. Add `delay: 0`. */
  sendBatch(messages: ReadonlyArray<OutgoingMessage<Key, Value> & (Effective | LacksDelay)>): Promise<SentMessage[]>
  sendBatch(messages: ReadonlyArray<OutgoingMessage<Key, Value>>): Promise<SentMessage[]>
}

interface StrictDelayedProducer<Key, Value> extends DelayedProducer<Key, Value> {
  send(message: Omit<OutgoingMessage<Key, Value>, 'delay'> & { delay: Duration }): Promise<SentDelayed>
  /** @deprecated The call fails without a `delay`, which may be 0. */
  send(message: OutgoingMessage<Key, Value> & { delay?: undefined }): Promise<SentDelayed>
  send(message: OutgoingMessage<Key, Value>): Promise<SentDelayed>
}

type Has<Option extends string, Field extends string> = Readonly<Record<Option, Readonly<Record<Field, object>>>>
type Lacks<Option extends string> = Partial<Record<Option, { key?: undefined } | { value?: undefined }>>

type Reads<T, Field extends string> = [Buffer] extends [T] ? unknown : Has<'deserializers', Field>
type Writes<T, Field extends string> = [T] extends [Bytes | null | undefined] ? unknown : Has<'serializers', Field>

/** Options that have a deserializer for each type that a `Buffer` does not fit. */
type Deserializing<Key, Value> = Reads<Key, 'key'> & Reads<Value, 'value'>
/** Options that have a serializer for each type other than text and bytes. */
type Serializing<Key, Value> = Writes<Key, 'key'> & Writes<Value, 'value'>

/** Further parameters that no call can supply, unless a type needs a serializer. They exclude `client.producer()`. */
type IfSerialized<Key, Value> = [Key | Value] extends [Bytes | null | undefined] ? [never] : []

type Condition = Exclude<keyof DelayConditions, 'cancel' | 'release'>

/** A message that has a delay, or no field that needs one. */
type Effective = { delay: NonNullable<unknown> } | Partial<Record<Condition, undefined>>
/** A message that a transaction takes too, so that `(tx ?? producer).send(message)` has a common overload. */
type Undated<Message> = Omit<Message, 'delay'> & Pick<MessageToSend, 'delay'>
/** A message with a field that acts only together with a delay, but without one. */
type LacksDelay = { delay?: undefined } & { [Name in Condition]: Record<Name, unknown> }[Condition]
