/** The timeouts of consumer groups, and the limits on their memory. */
import type { BrokerConfig } from '../../../config/config.ts'
import { suspendsExpiry } from '../../../config/suspended-expiry.ts'

export interface GroupConfig {
  /**
   * How long the first member of an empty group waits for others. Each new member extends the wait. Apache Kafka waits
   * 3000 ms. A short wait lets a lone consumer start at once, and still gathers members that start together.
   */
  readonly initialRebalanceDelayMs: number
  readonly sessionTimeoutMinMs: number
  readonly sessionTimeoutMaxMs: number
  /**
   * How long a new member's first JoinGroup may wait. The member cannot send heartbeats yet, so only this timeout
   * removes it if it dies.
   */
  readonly newMemberJoinTimeoutMs: number
  /**
   * How long a rebalance waits for a new client to join again with the member id it was given (MEMBER_ID_REQUIRED).
   * Some ids are never used, because the librdkafka client may ask twice and use only the second. In that case Apache
   * Kafka waits for the whole session timeout, and no member consumes meanwhile.
   */
  readonly newcomerAwaitedMs: number
  readonly groupsMax: number
  /**
   * The maximum number of members per group. The same limit applies separately to clients that were told their member
   * id and have not joined with it yet.
   */
  readonly membersMax: number
  /**
   * The maximum number of members over all groups, including clients that were told their member id and have not joined
   * with it yet.
   */
  readonly allMembersMax: number
  /** The maximum number of different subscribed patterns in one group, and in all groups together. */
  readonly patternsMax: number
  readonly allPatternsMax: number
  /** The maximum size of all groups together: names, member metadata, assignments, and offsets with their metadata. */
  readonly bytesMax: number
  /**
   * The maximum size of one log entry. An entry holds a group's members and their metadata, or its partition
   * assignment, or one offset commit.
   */
  readonly entryBytesMax: number
  readonly offsetMetadataBytesMax: number
  /** The maximum number of partitions with a committed offset, over all groups. */
  readonly committedPartitionsMax: number
  /**
   * The limit for each of three queues: requests that wait for their group's log entries to commit, offset fetches that
   * wait for transactions, and offset commits that wait for transactions.
   */
  readonly waitingMax: number
  /**
   * How long an empty group without offsets is kept after its last member or commit. For a group that has
   * offsets or has begun, `offsetsRetentionMs` applies. Removal may take up to a minute longer.
   */
  readonly emptyRetentionMs: number
  /** 0 if none is given, and -1 if offsets stay until their group is evicted, whatever other brokers are given. */
  readonly offsetsRetentionMs: number
  /** The longest timeout that coordinators allow a transaction, `transaction.max_timeout_ms`. */
  readonly transactionTimeoutMsMax: number
}

/**
 * The `bytesMax` for the groups in one partition of `__consumer_offsets`. A replica that needs a snapshot gets all
 * groups in one message, and messages between brokers are limited to 32 MiB.
 */
export const partitionBytesMax = 16 * 1024 * 1024

export const groupConfigDefaults: GroupConfig = {
  initialRebalanceDelayMs: 100,
  sessionTimeoutMinMs: 6_000,
  sessionTimeoutMaxMs: 30 * 60_000,
  newMemberJoinTimeoutMs: 5 * 60_000,
  newcomerAwaitedMs: 3_000,
  groupsMax: 10_000,
  membersMax: 1_000,
  allMembersMax: 50_000,
  patternsMax: 10,
  allPatternsMax: 250,
  bytesMax: 256 * 1024 * 1024,
  entryBytesMax: 8 * 1024 * 1024,
  offsetMetadataBytesMax: 4096,
  committedPartitionsMax: 1_000_000,
  waitingMax: 10_000,
  emptyRetentionMs: 10 * 60_000,
  offsetsRetentionMs: 0,
  transactionTimeoutMsMax: 60 * 60_000
}

export function groupConfig (config: BrokerConfig): Partial<GroupConfig> {
  return {
    sessionTimeoutMinMs: config.groupSessionMsMin,
    sessionTimeoutMaxMs: config.groupSessionMsMax,
    transactionTimeoutMsMax: config.transactionTimeoutMsMax,
    offsetsRetentionMs: suspendsExpiry(config) ? Infinity : config.offsetsRetentionMs || 0
  }
}
