/**
 * What programs import: a client, and an embedded broker.
 *
 * The modules that do the work are loaded by the first call. So an old Node.js is named instead of failing at syntax that it does not know,
 * and no module here awaits while it is loaded, which lets CommonJS programs `require` this one.
 */
// The types name Buffer and others of Node.js, which TypeScript 7 does not load by itself.
/// <reference types="node" preserve="true" />
import type { Broker, BrokerHooks } from './broker/broker.ts'
import type { BrokerClock } from './broker/broker-clock.ts'
import type { BrokerOptions } from './broker/broker-options.ts'
import { nodeProblem } from './base/node-version.ts'

export { ConfigError } from './base/setting.ts'
export { RingMQError } from './client/error.ts'
export { RingMQ } from './client/ringmq.ts'
export type { RingMQOptions } from './client/cluster-at.ts'
export type { Admin, GroupDetails, NewTopic, PartitionDetails, TopicDetails, TopicSummary } from './client/admin.ts'
export type { Consumer, EachOptions } from './client/consumer.ts'
export type { WorkContext } from './client/consumer-loop.ts'
export type { GroupConsumer } from './client/group-consumer.ts'
export type { CloseOptions } from './client/runs.ts'
export type { TransactionalConsumer } from './client/transactional-consumer.ts'
export type { TransactionalWorker } from './client/transactional-work.ts'
export type { ConsumerOptions, GroupOptions, TransactionalConsumerOptions } from './client/consumer-options.ts'
export type { AssignedTopic } from './client/assignment.ts'
export type { MessageWorker } from './client/ordered-work.ts'
export type { FetchOptions, FetchResult, Reader, ReaderOptions, ReadFrom } from './client/reader.ts'
export type { PortionContext, PortionWorker } from './client/portion-work.ts'
export type { ConsumedMessage } from './client/message-feed.ts'
export type { DelayedMessage } from './client/delayed-message.ts'
export type { CallOptions, Duration, Moment, ProduceMessage } from './client/arguments.ts'
export type { DelayedProducer, DelayLevel } from './client/delayed-producer.ts'
export type { CommitEvent, ConnectionEvent, FailureEvent, ProcessEvent, RequestRetryEvent, SendEvent } from './client/diagnostics.ts'
export { SendBatchError } from './client/message-to-send.ts'
export type { MessageToSend, SentMessage } from './client/message-to-send.ts'
export type { GroupMemberName, OffsetToCommit, Producer, Transaction } from './client/producer.ts'
export type { OrderedMessage, OrderedProducer, OrderedProducerOptions } from './client/ordered-producer.ts'
export type { Acks, Compression, Partitioner, ProducerOptions } from './client/producer-options.ts'
export type { DeadLetterChoice, DeadLetterFilter, DeadLetters, DeadLettersOptions, FailedMessage, FailureInfo } from './client/retries/dead-letters.ts'
export type { DeadLetter, RetriedMessage } from './client/retries/failed-message.ts'
export type { RetryingConsumer, RetryingConsumerOptions, RetryingRunOptions } from './client/retries/retrying-consumer.ts'
export type { RetryPolicy } from './client/retries/retry-policy.ts'
export { TransactionState } from './client/transaction-producer.ts'
export type { CheckedMessage, TransactionListener, TransactionOptions, TransactionProducer, TransactionResult } from './client/transaction-producer.ts'
export type { Broker, BrokerClock, BrokerHooks, BrokerOptions }

if (nodeProblem !== undefined) throw new Error(nodeProblem)

/**
 * Starts a broker in this process.
 *
 * With `dataDir: 'memory'` it keeps everything in memory, runs on the caller's thread, and logs only warnings unless `loggingLevel` is
 * given. Any other `dataDir` is a folder that no other broker may use. A broker keeps the process alive until it is closed.
 *
 * @throws ConfigError  a setting is wrong
 * @throws Error        the port or the folder is in use, or cannot be used: the message says which and why
 *
 * @example
 * await using broker = await startBroker({ dataDir: 'memory', port: 0 })
 * // … new Kafka({ brokers: [broker.address] }) …
 */
export async function startBroker (options: BrokerOptions = {}, hooks: BrokerHooks = {}): Promise<Broker> {
  const [broker, { optionWarnings }] = await Promise.all([import('./broker/broker.ts'), import('./base/config.ts')])
  for (const warning of optionWarnings(options)) process.emitWarning(warning, 'RingMQWarning')
  return await broker.startBroker(options, hooks)
}
