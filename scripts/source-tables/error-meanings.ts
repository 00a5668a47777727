/** What each of Kafka's error codes means when a RingMQ broker returns it, or null if none does. */
import type { ErrorName } from '../../src/protocol/domain/error-code.ts'

export const errorMeanings: Readonly<Record<Exclude<ErrorName, 'NONE'>, string | null>> = {
  UNKNOWN_SERVER_ERROR:
    'The broker failed unexpectedly, or the assignments of a consumer group are too large to store.',
  OFFSET_OUT_OF_RANGE: "The offset lies before the partition's first message or after its end.",
  CORRUPT_MESSAGE: 'A batch has a wrong length or checksum.',
  UNKNOWN_TOPIC_OR_PARTITION: 'The topic or partition does not exist, or this broker has not learnt of it yet.',
  INVALID_FETCH_SIZE: null,
  LEADER_NOT_AVAILABLE: "The partition's leader is unknown, unreachable or still loading.",
  NOT_LEADER_OR_FOLLOWER: 'This broker does not lead the partition, so the client must refresh its metadata.',
  REQUEST_TIMED_OUT: 'The request did not finish in time. It may still take effect.',
  BROKER_NOT_AVAILABLE: 'The request names a broker that does not exist or is down.',
  REPLICA_NOT_AVAILABLE: 'The named broker has no replica of the partition.',
  MESSAGE_TOO_LARGE:
    "A batch exceeds the topic's `max.message.bytes`, or a message, job or result exceeds another [limit](limits.md).",
  OFFSET_METADATA_TOO_LARGE: 'The metadata of a committed offset is too long.',
  NETWORK_EXCEPTION: 'A transactional request arrived after its producer had moved to a newer connection. The ' +
    'broker closes the old one.',
  COORDINATOR_LOAD_IN_PROGRESS: "The group's coordinator is not ready for this request yet.",
  COORDINATOR_NOT_AVAILABLE: 'The coordinator of the group or transaction is being elected, cannot write, or is full.',
  NOT_COORDINATOR: 'Another broker coordinates the group or transaction, so the client must look it up again.',
  INVALID_TOPIC_EXCEPTION: "The topic's name is invalid, or the request would change an internal topic.",
  RECORD_LIST_TOO_LARGE: null,
  NOT_ENOUGH_REPLICAS: 'Too few replicas are in sync. Unlike Kafka, RingMQ also returns this for back-pressure, ' +
    'when a broker is overloaded or short of memory.',
  NOT_ENOUGH_REPLICAS_AFTER_APPEND: null,
  INVALID_REQUIRED_ACKS: '`acks` is not 0, 1 or -1 (all).',
  ILLEGAL_GENERATION: 'The group has rebalanced since the member joined, so the member must join again.',
  INCONSISTENT_GROUP_PROTOCOL: 'The group is of another type, or its members have no assignor in common.',
  INVALID_GROUP_ID: "The group's id is empty or otherwise invalid.",
  UNKNOWN_MEMBER_ID: 'The group has no such member, usually because its session has expired.',
  INVALID_SESSION_TIMEOUT:
    'The session timeout is below `group.min_session_timeout_ms` or above `group.max_session_timeout_ms`.',
  REBALANCE_IN_PROGRESS: 'The group is rebalancing, so the member must join again.',
  INVALID_COMMIT_OFFSET_SIZE: 'The commit is too large, or the coordinator cannot store further offsets.',
  TOPIC_AUTHORIZATION_FAILED: 'The client lacks a [right](rights.md) on the topic or tube, or the topic is internal.',
  GROUP_AUTHORIZATION_FAILED: 'The client lacks a [right](rights.md) on the group.',
  CLUSTER_AUTHORIZATION_FAILED: 'The client lacks a [right](rights.md) on the cluster.',
  INVALID_TIMESTAMP:
    "A timestamp lies outside the topic's `message.timestamp.after.max.ms` or `message.timestamp.before.max.ms`.",
  UNSUPPORTED_SASL_MECHANISM: 'The listener does not offer this SASL mechanism, or a credential names an unknown one.',
  ILLEGAL_SASL_STATE: 'A SASL request came at a point where the broker expects none.',
  UNSUPPORTED_VERSION:
    "The broker does not support this version of the request, or the cluster's feature level is too low for it.",
  TOPIC_ALREADY_EXISTS: 'A topic with this name exists.',
  INVALID_PARTITIONS: 'The number of partitions is too low, or is more than the cluster can hold.',
  INVALID_REPLICATION_FACTOR: 'The number of replicas is invalid, or the cluster has too few brokers for it.',
  INVALID_REPLICA_ASSIGNMENT: 'The list of replicas is invalid, or its brokers cannot hold the partition.',
  INVALID_CONFIG: 'A [setting](configuration.md) is unknown, has an invalid value, or conflicts with another.',
  NOT_CONTROLLER: 'The controller is unreachable, overloaded or being elected. The request may have taken effect.',
  INVALID_REQUEST: 'A field of the request is invalid, or contradicts another.',
  UNSUPPORTED_FOR_MESSAGE_FORMAT: 'The batch has a message format from before Kafka 0.11.',
  POLICY_VIOLATION: 'A [limit](limits.md) is reached, the broker is short of memory, or a setting forbids the ' +
    'request, as compaction forbids delayed messages.',
  OUT_OF_ORDER_SEQUENCE_NUMBER: "An idempotent producer's batch does not follow the last one that was stored.",
  DUPLICATE_SEQUENCE_NUMBER: null,
  INVALID_PRODUCER_EPOCH:
    "The producer's epoch is outdated, because another producer replaced it or its transaction was aborted.",
  INVALID_TXN_STATE: 'The request does not fit the state of the transaction, such as a commit after an abort.',
  INVALID_PRODUCER_ID_MAPPING: 'The transactional id has expired, or belongs to another producer id.',
  INVALID_TRANSACTION_TIMEOUT: 'The transaction timeout is not positive, or exceeds `transaction.max_timeout_ms`.',
  CONCURRENT_TRANSACTIONS:
    'The coordinator has not yet finished an earlier step or transaction of this transactional id.',
  TRANSACTION_COORDINATOR_FENCED: 'A transaction marker comes from a coordinator that has been replaced.',
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: 'The client lacks a [right](rights.md) on the transactional id, or the ' +
    "cluster's feature level has no transactions.",
  SECURITY_DISABLED: 'The request needs security, and `security.mode` is `off`.',
  OPERATION_NOT_ATTEMPTED: 'The partition was not added to the transaction, because another one in the request failed.',
  KAFKA_STORAGE_ERROR: 'The broker cannot write or read the partition, for example because its disk is full.',
  LOG_DIR_NOT_FOUND: "The request names a folder that is not the broker's data folder.",
  SASL_AUTHENTICATION_FAILED: 'The broker rejected the user name, password or token.',
  UNKNOWN_PRODUCER_ID: null,
  REASSIGNMENT_IN_PROGRESS: null,
  NON_EMPTY_GROUP: 'The change needs a group without members.',
  GROUP_ID_NOT_FOUND: 'The group does not exist, or is of another type than the request expects.',
  FETCH_SESSION_ID_NOT_FOUND: 'The broker does not know the session, so the client starts a new one.',
  INVALID_FETCH_SESSION_EPOCH: 'The fetch is not the next one of its session, so the client starts a new session.',
  LISTENER_NOT_FOUND: "The partition's leader lacks the listener through which the client has connected.",
  TOPIC_DELETION_DISABLED: null,
  FENCED_LEADER_EPOCH: "The client's leader epoch is older than the broker's, so the client must refresh its metadata.",
  UNKNOWN_LEADER_EPOCH: "The client's leader epoch is newer than the broker's.",
  UNSUPPORTED_COMPRESSION_TYPE: null,
  OFFSET_NOT_AVAILABLE: 'The leader cannot tell the offset yet, for example just after its election.',
  MEMBER_ID_REQUIRED: 'A new member must join again with the id in this response. This is a normal step of joining.',
  PREFERRED_LEADER_NOT_AVAILABLE: 'The preferred replica is down or out of sync, or no leader can hand over to it.',
  GROUP_MAX_SIZE_REACHED: 'The group has too many members, or their subscriptions are too large.',
  FENCED_INSTANCE_ID: 'Another consumer has joined with the same `group.instance.id`.',
  ELIGIBLE_LEADERS_NOT_AVAILABLE: 'No fitting replica is in sync. RingMQ never holds an unclean election.',
  ELECTION_NOT_NEEDED: 'The partition already has the leader that the request asks for.',
  NO_REASSIGNMENT_IN_PROGRESS: 'The partition is not moving, so there is nothing to cancel.',
  GROUP_SUBSCRIBED_TO_TOPIC: "The group's offsets of a topic cannot be deleted while its members subscribe to it.",
  INVALID_RECORD: 'A batch is [malformed](protocol.md#invalid-input), a message for a compacted topic has no key, ' +
    "or one of [RingMQ's headers](messages.md) is invalid.",
  UNSTABLE_OFFSET_COMMIT: 'A transaction that commits this offset is still open.',
  THROTTLING_QUOTA_EXCEEDED: 'The client has exceeded a [quota](configuration.md#quotas), or too many requests for ' +
    'jobs, schedules, delayed or half messages are in flight.',
  PRODUCER_FENCED:
    "A newer producer has the same transactional id, or the broker has aborted this producer's transaction.",
  RESOURCE_NOT_FOUND:
    "The user, credential, alert silence or connection does not exist, or a backup's snapshot has ended.",
  DUPLICATE_RESOURCE:
    "An idempotency key, a half message's id or a `node_id` is in use, or the request names a user twice.",
  UNACCEPTABLE_CREDENTIAL: 'A new SCRAM credential or its user name is invalid.',
  INVALID_UPDATE_VERSION: 'The feature is unknown, or the request would lower its level.',
  FEATURE_UPDATE_FAILED: 'A broker does not support the feature level, or has not registered yet.',
  UNKNOWN_TOPIC_ID: 'No topic has this id. A topic that is deleted and created again gets a new one.',
  BROKER_ID_NOT_REGISTERED: 'The cluster has no such broker, or has removed or replaced it.',
  INCONSISTENT_TOPIC_ID: null,
  INCONSISTENT_CLUSTER_ID: 'A broker tried to join with a data folder that this cluster does not know.',
  TRANSACTIONAL_ID_NOT_FOUND: 'The coordinator does not know the transactional id.',
  FETCH_SESSION_TOPIC_ID_ERROR: null,
  NEW_LEADER_ELECTED: null,
  OFFSET_MOVED_TO_TIERED_STORAGE: null,
  FENCED_MEMBER_EPOCH: "The member's epoch is not the current one, so it must give up its partitions and join again.",
  UNRELEASED_INSTANCE_ID: 'Another member of the group still has this `group.instance.id`.',
  UNSUPPORTED_ASSIGNOR: 'The broker does not have the assignor that `group.remote.assignor` names.',
  STALE_MEMBER_EPOCH: 'A request for offsets has an outdated member epoch, or an ordered message was routed by an ' +
    'outdated assignment of slots.',
  MISMATCHED_ENDPOINT_TYPE:
    "The client asked for a controller's endpoint. Use `--bootstrap-server` with Kafka's tools.",
  UNSUPPORTED_ENDPOINT_TYPE: 'DescribeCluster names an unknown type of endpoint.',
  TRANSACTION_ABORTABLE:
    'The transaction cannot go on, for example after its timeout. The producer can abort it and begin another.',
  INVALID_RECORD_STATE:
    'A share consumer has lost its lock on the message, or the message cannot be skipped in its present state.',
  SHARE_SESSION_NOT_FOUND: 'The member has no share session on this connection, so it starts a new one.',
  INVALID_SHARE_SESSION_EPOCH: null,
  FENCED_STATE_EPOCH: "A partition's leader has an outdated state of a share group, and loads it again.",
  INVALID_REGULAR_EXPRESSION: 'A pattern is not valid RE2 syntax or is too large, or the group has too many patterns.',
  SHARE_SESSION_LIMIT_REACHED: 'The broker is short of memory for share sessions.'
}
