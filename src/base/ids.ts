/** The identifiers that cross module boundaries, each with its own branded type. */
import type { Brand } from './brand.ts'

/** A position in a partition, which is also the index in its Raft log. It is a safe integer, 0 or more. */
export type Offset = Brand<number, 'Offset'>
/** A Raft term, called `leaderEpoch` on the wire. It is an int32, and at least 1 once a leader has written. */
export type Term = Brand<number, 'Term'>
/** An actor's permanent address in this process: its index in the table that maps actors to threads. */
export type ActorId = Brand<number, 'ActorId'>
/** The 0-based index of a reactor thread, which is one of the threads that run the broker's actors. */
export type ThreadIndex = Brand<number, 'ThreadIndex'>
/**
 * A topic's UUID as 32 lower-case hex digits. Folders and Raft groups are named by this id, never by the topic's name.
 */
export type TopicId = Brand<string, 'TopicId'>
/** The 0-based index of a partition in its topic. */
export type PartitionIndex = Brand<number, 'PartitionIndex'>
/** Kafka's broker id, which the controller assigns once to each `node_id`. It is an int32, 1 or more. */
export type NodeId = Brand<number, 'NodeId'>
/**
 * The identity of a Raft member: one data folder of one node. A node whose disk was erased returns with the same
 * {@link NodeId} but a new member id, so it can never vote as the member whose state it has lost. It is an int32, 1 or
 * more; 0 means no member.
 */
export type MemberId = Brand<number, 'MemberId'>
/**
 * Names a Raft group on disk and between brokers: `<topic id>-<partition>`. File names hold only ids and offsets, so
 * topics such as `nul`, or `Orders` beside `orders`, work on every file system.
 */
export type RaftGroupKey = Brand<string, 'GroupKey'>

export function groupOf (topicId: TopicId, partition: number): RaftGroupKey {
  return `${topicId}-${partition}` as RaftGroupKey
}
