/**
 * The messages between a broker's controller and the replicas on that broker. They carry each partition's desired
 * replicas, its desired leader and its actual leader.
 */
import type { Message } from '../../base/effect.ts'
import type { ActorId, MemberId, PartitionIndex, Term, TopicId } from '../../base/ids.ts'

/**
 * From a starting replica to its broker's controller. The assignment that the replica was created with may be obsolete,
 * so the controller replies with the current one.
 */
export interface PartitionStarted extends Message {
  readonly kind: 'partition-started'
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  /** Whether the replica has come from another thread, and goes on leading. */
  readonly leads?: boolean
}

/**
 * From this broker's controller: the desired voters of the partition, with the preferred leader first. Sent when the
 * replica is placed and after every change. The leader changes the membership by itself, and reports its progress with
 * {@link LeaderElected}.
 */
export interface PartitionAssigned extends Message {
  readonly kind: 'partition-assigned'
  readonly voters: readonly MemberId[]
  /**
   * The version number of the assignment, which grows with each change of the partition's replicas in the metadata log.
   * The replica changes its desired membership only for a higher number than it has seen.
   */
  readonly generation: number
  /** Whether the group's membership already consists of these voters. */
  readonly settled: boolean
  /** Whether the assignment comes from current metadata, which includes everything that is committed. */
  readonly certain: boolean
}

/**
 * From this broker's controller: transfer leadership to `to` if that replica is in sync. Only the leader acts on it.
 */
export interface TransferLeader extends Message {
  readonly kind: 'transfer-leader'
  readonly to: MemberId
}

/** From this broker's controller: `to` has begun to stop, so neither a transfer nor commits may count on it. */
export interface CancelTransfer extends Message {
  readonly kind: 'cancel-transfer'
  readonly to: MemberId
}

/** From the controller of a stopping broker: grant no more locks, and send {@link PartitionDrained}. */
export interface DrainPartition extends Message {
  readonly kind: 'drain-partition'
}

/** From a replica that waits for no more acknowledgements to the controller of its stopping broker. */
export interface PartitionDrained extends Message {
  readonly kind: 'partition-drained'
  readonly topicId: TopicId
  readonly partition: PartitionIndex
}

/**
 * From this broker's controller: take over leadership, because the leader of `term` is unreachable. A replica in
 * another term ignores it.
 */
export interface TakeLead extends Message {
  readonly kind: 'take-lead'
  readonly term: Term
}

/** From this broker's controller: the in-sync replicas that the leader announced. The next leader starts with them. */
export interface InSyncAnnounced extends Message {
  readonly kind: 'in-sync-announced'
  readonly inSync: readonly MemberId[]
  readonly deletedEnd?: number | undefined
  readonly firstOffset?: number | undefined
}

/** Asks a replica to send {@link LeaderElected} again if it leads. */
export interface AnnounceLeader extends Message {
  readonly kind: 'announce-leader'
}
export const announceLeader: AnnounceLeader = { kind: 'announce-leader' }

/**
 * From a leader that accepts requests to its broker's controller. Sent once per term and whenever one of these fields
 * changes.
 */
export interface LeaderElected extends Message {
  readonly kind: 'leader-elected'
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly term: Term
  /** The sender's member id. It is omitted if the sender is the only member of its group. */
  readonly leader?: MemberId
  /** The in-sync voters at the last check, the leader included. */
  readonly inSync?: readonly MemberId[]
  /** The voters of the newest committed configuration. A newer one in the log may still be truncated. */
  readonly voters?: readonly MemberId[]
  /** Whether a membership change is in progress, or has been requested and not yet begun. */
  readonly joint?: boolean
  /** The generation of the newest {@link PartitionAssigned} that the leader had received. */
  readonly generation?: number
  /** While `joint` is true: the members that are not in sync, and how much of the log they hold. */
  readonly behind?: ReadonlyArray<{ readonly member: MemberId, readonly endOffset: number }>
  /** While `joint` is true: the end of the leader's log. */
  readonly endOffset?: number
  /** The offset of the newest committed deletion of records. Given only while a voter is out of sync. */
  readonly deletedEnd?: number
  /** Where the leader's files begin. Given only if there are followers, and messages expire by age. */
  readonly firstOffset?: number
}

/** From a replica that no longer leads to its broker's controller. */
export interface LeaderResigned extends Message {
  readonly kind: 'leader-resigned'
  readonly topicId: TopicId
  readonly partition: PartitionIndex
}

/** The messages with which the controller directs a replica's membership and leadership. */
export type PlacementMessage =
  PartitionAssigned |
  TransferLeader |
  CancelTransfer |
  DrainPartition |
  TakeLead |
  AnnounceLeader |
  InSyncAnnounced

/** Tells the receiver to drop its state for a deleted topic. There is no reply. */
export interface ForgetTopic extends Message {
  readonly kind: 'forget-topic'
  readonly id: TopicId
}

/** Asks the local controller which of these topics were deleted. Each deleted one gets a {@link ForgetTopic} reply. */
export interface CheckTopics extends Message {
  readonly kind: 'check-topics'
  readonly actor: ActorId
  readonly ids: readonly TopicId[]
}
