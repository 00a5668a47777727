/** The entry point `ringmq/client`: the client without the embedded broker, so that it can be bundled. */
// The public types refer to Buffer and other Node.js types, which TypeScript 7 does not load by default.
/// <reference types="node" preserve="true" />
import { nodeProblem } from '../base/node-version.ts'
import '../base/timing/bundled-croner.ts'

export { RingMQError } from './errors/error.ts'
export { PermanentError } from './errors/permanent-error.ts'
export { TryAgainError } from './errors/try-again-error.ts'
export { withContext } from './consumer/deserializers.ts'
export { asDuration, asError, asSize, hasCode, type KnownErrorCode, skipTombstones } from './narrowing.ts'
export { RingMQ } from './ringmq.ts'
export type { RingMQOptions } from './cluster/cluster-options.ts'
export type {
  Credential,
  PasswordLogin,
  SaslOptions,
  SecurityOptions,
  TlsOptions,
  TokenLogin
} from './security/security-options.ts'
export type { Admin, GroupDetails, NewTopic, PartitionDetails, TopicDetails, TopicSummary } from './admin/admin.ts'
export type { TopicDefault } from './admin/topic-defaults.ts'
export type { PartitionArchive, PartitionStorage } from './admin/topic-storage.ts'
export type { OffsetChange, ResetOffsetsOptions } from './admin/group-reset.ts'
export type { ReleasedSlots, ReleaseSlotsOptions } from './ordered/slot-release.ts'
export type { Acl, AclFilter, AclOperation } from './admin/acls.ts'
export type { AlertList, NewSilence, UnavailableSource } from './admin/monitor-admin.ts'
export type { ListedAlert } from './admin/monitor-merge.ts'
export type { Alert, Silence } from '../protocol/domain/alert.ts'
export type { PrefixLimits, PrefixQuota } from './admin/prefix-quotas.ts'
export type { Quota, QuotaChanges, QuotaEntity, QuotaName } from './admin/quotas.ts'
export type {
  PartitionMove,
  PlacementStatus,
  RebalanceOptions,
  RebalancePlan,
  RebalanceProgress
} from './admin/rebalancer.ts'
export type { MoveWait, WaitingMoves } from '../protocol/domain/placement/move-waits.ts'
export type { ExposedPartition } from '../protocol/domain/placement/risks.ts'
export type { RestrictionOptions, UserOptions, UserSummary } from './admin/security-admin.ts'
export type { Consumer, EachOptions } from './consumer/consumer.ts'
export type {
  DeserializerContext,
  DeserializerOptions,
  Deserializers,
  RequiredDeserializers
} from './consumer/deserializers.ts'
export type { GroupConsumer } from './consumer/group-consumer.ts'
export type { CloseOptions } from './runs.ts'
export type { TransactionalConsumer } from './transactions/transactional-consumer.ts'
export type { TransactionalWorker } from './transactions/transactional-work.ts'
export type {
  AssignmentListener,
  ConsumerOptions,
  GroupOptions,
  TransactionalConsumerOptions
} from './consumer/consumer-options.ts'
export type { AssignedTopic } from './consumer/assignment.ts'
export type { MessageWorker } from './consumer/ordered-work.ts'
export type { FetchOptions, FetchResult, Reader, ReaderOptions, ReadFrom, ReadUntil } from './reader/reader.ts'
export type { Table, TableChange, TableInput, TableOptions } from './table/table.ts'
export type { BatchContext, BatchHandler } from './consumer/batches/batch-work.ts'
export type { ConsumedMessage, NextOffset } from './consumer/consumed-message.ts'
export type { DelayConditions } from './delayed/delay-conditions.ts'
export type {
  DelayedContent,
  DelayedMessage,
  DelayedOutcome,
  DelayedStats,
  NamedDelay,
  OutcomeListener,
  SentDelayed
} from './delayed/delayed-message.ts'
export type { CancelOption } from './delayed/immediate-condition.ts'
export type {
  Bytes,
  CallOptions,
  Duration,
  DurationUnit,
  HeaderValue,
  PointInTime,
  ProduceMessage,
  Size
} from './arguments.ts'
export type {
  DelayedProducer,
  DelayedProducerOptions,
  DelayedStatsOptions,
  DelayLevel,
  DelayOptions,
  ListOptions,
  ListSchedulesOptions,
  QueryOptions
} from './delayed/delayed-producer.ts'
export type { ScheduleTiming } from './schedule-timing.ts'
export type { Schedule, ScheduleName, ScheduleTick, ScheduleWithMessage } from './schedules/schedule.ts'
export type { Timing } from '../protocol/domain/schedules/timing.ts'
export type {
  CommitEvent,
  ConnectionEvent,
  FailureEvent,
  ProcessEvent,
  RequestRetryEvent,
  SendEvent
} from './tracing/diagnostics.ts'
export { SendBatchError } from './producer/message-to-send.ts'
export type { MessageToSend, SentMessage } from './producer/message-to-send.ts'
export type { OutgoingMessage } from './producer/outgoing-message.ts'
export type { Producer } from './producer/producer.ts'
export type { GroupMemberName, OffsetToCommit, Transaction, TransactionalMessage } from './transactions/transaction.ts'
export type {
  MessageContent,
  OrderedMessage,
  OrderedProducer,
  OrderedProducerOptions
} from './ordered/ordered-producer.ts'
export type {
  Acks,
  Compression,
  MessageToPartition,
  Partitioner,
  PartitionBy,
  PartitionFunction,
  ProducerOptions
} from './producer/producer-options.ts'
export type {
  DeadLetterChoice,
  DeadLetterFilter,
  DeadLetters,
  DeadLettersOptions,
  HandleOptions
} from './retries/dead-letters.ts'
export type { DeadLetter, FailedMessage, FailureInfo, RetriedMessage } from './retries/failed-message.ts'
export type { RetryingConsumer, RetryingConsumerOptions, RetryingRunOptions } from './retries/retrying-consumer.ts'
export type { AttemptContext, MessageContext, WorkContext } from './attempts/contexts.ts'
export type { GiveUpListener } from './attempts/retry-rules.ts'
export type { MessageBackOff, RetryMode, RetryPolicy } from './retries/retry-policy.ts'
export type { SharedMessage, ShareHandler } from './share/share-handler.ts'
export type { ShareConsumer, ShareConsumerOptions, ShareRunOptions } from './share/share-consumer.ts'
export { type CheckedMessage, TransactionState } from './half/transaction-state.ts'
export type {
  DecidedMessage,
  SendOptions,
  TransactionListener,
  TransactionOptions,
  TransactionProducer,
  TransactionResult
} from './half/transaction-producer.ts'
export type { RingMQErrorCode } from './errors/error.ts'
export type { ErrorName } from '../protocol/domain/error-code.ts'
export type { BrokerInfo } from './cluster/cluster.ts'
export type { RetryInfo } from './admin/group-retries.ts'
export type { BlockedKey } from './admin/blocked-keys.ts'
export type { WaitingMessages } from './admin/retry-now.ts'
export type { MessagePosition, SkipMessageOptions, SkippedMessage } from './admin/skip-message.ts'
export type { GroupMember, GroupOffset, GroupSummary, OffsetExpiry } from './admin/group-admin.ts'
export type { Isolation } from './cluster/isolation.ts'
export type { SerializerOptions, Serializers } from './producer/serializers.ts'

if (nodeProblem !== undefined) throw new Error(nodeProblem)
