/** What the controller of a broker and the placed replicas there say to each other: who is to be in a partition's group, who is to lead it, who does. */
import type { Message } from '../base/effect.ts'
import type { ActorId, MemberId, PartitionIndex, Term, TopicId } from '../base/domain/ids.ts'

/** To the controller of its broker, from a replica that starts: what it was made from may be of long ago. Answered with what is meant now. */
export interface PartitionStarted extends Message {
  readonly kind: 'partition-started'
  readonly topicId: TopicId
  readonly partition: PartitionIndex
}

/**
 * From the controller of this broker: who is to vote in the partition's group, the preferred leader first. Said when the replica is
 * placed and whenever it changes; a leader goes there by itself, and says how far it is with {@link LeaderElected}.
 */
export interface PartitionAssigned extends Message {
  readonly kind: 'partition-assigned'
  readonly voters: readonly MemberId[]
  /** Grows with each change of the partition's replicas in the metadata log. One that is not newer is old news. */
  readonly generation: number
  /** The group has come to these voters. */
  readonly settled: boolean
  /** By metadata that are known as far as they are committed. */
  readonly certain: boolean
}

/** From the controller of this broker: the partition is to be led by `to`, if that one is in sync. Who does not lead ignores it. */
export interface TransferLeader extends Message {
  readonly kind: 'transfer-leader'
  readonly to: MemberId
}

/** From the controller of this broker: the leader of `term` cannot be reached; this replica is to lead. Of another term by now it ignores it. */
export interface TakeLead extends Message {
  readonly kind: 'take-lead'
  readonly term: Term
}

/** Asks a replica to say {@link LeaderElected} again if it leads. */
export interface AnnounceLeader extends Message {
  readonly kind: 'announce-leader'
}
export const announceLeader: AnnounceLeader = { kind: 'announce-leader' }

/** Said to the controller of its broker by a leader that takes requests: once in each term, and when one of these changes. */
export interface LeaderElected extends Message {
  readonly kind: 'leader-elected'
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly term: Term
  /** Left out: the only member of its group. */
  readonly leader?: MemberId
  /** Voters that have what is committed, as of a moment ago. The leader is one of them. */
  readonly inSync?: readonly MemberId[]
  /** Of the newest configuration that is committed: a newer one in the log may still be undone. */
  readonly voters?: readonly MemberId[]
  /** A change of the voters is under way, or known and not begun. */
  readonly joint?: boolean
  /** Of the newest {@link PartitionAssigned} that was taken in before this was said. */
  readonly generation?: number
}

/** What a placed replica is told. */
export type PlacementMessage = PartitionAssigned | TransferLeader | TakeLead | AnnounceLeader

/** A topic was deleted: the receiver drops what it keeps for it. Not answered. */
export interface ForgetTopic extends Message {
  readonly kind: 'forget-topic'
  readonly id: TopicId
}

/** To the controller of this broker, which answers with {@link ForgetTopic} for each of the topics that was deleted. */
export interface CheckTopics extends Message {
  readonly kind: 'check-topics'
  readonly actor: ActorId
  readonly ids: readonly TopicId[]
}
