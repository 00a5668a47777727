/** What is said to and by the links to other brokers: one actor on each thread. */
import type { Message } from '../base/effect.ts'
import type { ActorId, RaftGroupKey, MemberId, NodeId, TopicId } from '../base/domain/ids.ts'
import type { RaftMessage } from '../raft/messages.ts'
import type { Reply, Request } from '../runtime/actor.ts'

export type { RaftMessage } from '../raft/messages.ts'

/** From a replica to the links of its own thread: to the member that `message.to` names. May be lost. */
export interface RaftOut extends Message {
  readonly kind: 'raft-out'
  readonly group: RaftGroupKey
  /** Its bytes are borrowed: copied before `receive` returns. */
  readonly message: RaftMessage
}

/** To the actor of a group, on whatever thread it runs. */
export interface RaftIn extends Message {
  readonly kind: 'raft-in'
  /** Its bytes are valid only inside `receive`. */
  readonly message: RaftMessage
}

/**
 * From the links of thread 0 to the actor of every group here, and to the links of the other threads: a node is gone, or there
 * again. A hint: it may be wrong, late or doubled.
 */
export interface PeerStatus extends Message {
  readonly kind: 'peer-status'
  readonly member: MemberId
  readonly up: boolean
}

export interface PeerAddress {
  readonly member: MemberId
  readonly nodeId: NodeId
  /** `raft_addr`, as others reach it. */
  readonly host: string
  readonly port: number
}

/** From the controller to the links of every thread: all other members there are, in place of what was said before. */
export interface PeersChanged extends Message {
  readonly kind: 'peers-changed'
  readonly peers: readonly PeerAddress[]
}

/** From the controller to the links of every thread: which actor here takes which group's messages. */
export interface RaftGroupsChanged extends Message {
  readonly kind: 'raft-groups-changed'
  readonly placed: ReadonlyArray<{ readonly group: RaftGroupKey, readonly actor: ActorId }>
  readonly removed: readonly RaftGroupKey[]
}

/** From the controller to the links of its thread: a message for another broker's controller actor. May be lost. */
export interface ControllerOut extends Message {
  readonly kind: 'controller-out'
  readonly to: MemberId
  readonly body: Message
}

/** From the links to the controller. Its sender was told apart by the hello of its connection. */
export interface ControllerIn extends Message {
  readonly kind: 'controller-in'
  readonly from: MemberId
  readonly body: Message
}

/** From the links of thread 0 to the controller: a node is gone, or there again. Frames came or stopped coming. */
export interface MemberStatus extends Message {
  readonly kind: 'member-status'
  readonly member: MemberId
  readonly up: boolean
}

/**
 * From an actor to the links of its own thread: a question for the replica of a partition on another broker. Answered with that replica's
 * answer, or `undeliverable`: then nobody knows whether it has done what it was asked. It is never asked twice.
 *
 * The asker may send this, and {@link TellPartition}, only if the feature level of the cluster is 4 or higher: older brokers close the
 * connection, which Raft needs too, when such a frame arrives.
 */
export interface AskPartition extends Request {
  readonly kind: 'ask-partition'
  readonly to: MemberId
  readonly group: RaftGroupKey
  /** Of a kind in {@link RemoteKinds}. Its own `replyTo` and `correlation`, if it has them, stay here. */
  readonly body: Message
  /** How long the replica may take; at most 10 minutes count. */
  readonly waitMs: number
}

/** As {@link AskPartition}, for what is not answered. May be lost. */
export interface TellPartition extends Message {
  readonly kind: 'tell-partition'
  readonly to: MemberId
  readonly group: RaftGroupKey
  readonly message: Message
}

/** Which partition an actor means: by its topic, or one of `__transactions`, by a transactional id that belongs to it or by its index. */
export type Place =
  { readonly topicId: TopicId, readonly partition: number } |
  { readonly transactionalId: string } |
  { readonly transactions: number }

/**
 * From an actor to the network actor of its own thread, which knows who leads what: a question for a partition's leader, on whatever broker.
 * Answered with that leader's answer, with {@link TopicUnknown}, or `undeliverable`: then it may have been asked or not. It is never asked twice.
 */
export interface AskLeader extends Request {
  readonly kind: 'ask-leader'
  readonly place: Place
  /** Of a kind in {@link RemoteKinds}, without bytes. */
  readonly body: Message
  /** How long the leader may take. */
  readonly waitMs: number
}

/** There is no such topic any more, by the metadata of a moment after the question. */
export interface TopicUnknown extends Reply {
  readonly kind: 'topic-unknown'
}

/** From the links that an answer reached to those of the thread that asked. */
export interface PartitionReply extends Message {
  readonly kind: 'partition-reply'
  readonly incarnation: number
  readonly number: number
  /** Without `correlation`. Not checked yet. */
  readonly reply: Message
}

/** What a partition may be asked or told by other brokers, and what it answers, by kind. Nothing else reaches an actor. */
export type RemoteKinds = ReadonlyMap<string, RemoteKind>
export interface RemoteKind {
  /** Looks at all fields but `kind`. */
  readonly isValid: (message: object) => boolean
  /** The kind of its answer; undefined: it has none. */
  readonly replyKind?: string
}

export type PeersMessage =
  RaftOut |
  PeersChanged |
  RaftGroupsChanged |
  ControllerOut |
  PeerStatus |
  AskPartition |
  TellPartition |
  PartitionReply
