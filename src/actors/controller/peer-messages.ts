/**
 * The messages between the controllers of different brokers, sent as the body of `controller-out` and `controller-in`.
 * Any of them may be lost, delayed or duplicated.
 */
import type { ClockMessage } from './clock-exchange.ts'
import type { FitnessReport } from './fitness/messages.ts'
import type { Message } from '../../base/effect.ts'
import type { MemberId, Offset, PartitionIndex, Term, TopicId } from '../../base/ids.ts'
import type { LeaderReport } from './leaders-table.ts'
import type { Fullness } from '../../runtime/memory-budget.ts'

/** A request that an inactive controller forwards to the active one. The reply is {@link ForwardReply}. */
export interface Forward extends Message {
  readonly kind: 'forward'
  /** An id that changes whenever the forwarding controller restarts, so that it can ignore replies to old requests. */
  readonly life: number
  readonly number: number
  /** The original request, with its fields `replyTo` and `correlation` removed. */
  readonly request: Message
}

export interface ForwardReply extends Message {
  readonly kind: 'forward-answered'
  readonly life: number
  readonly number: number
  /** The active controller's reply to the forwarded request, with its field `correlation` removed. */
  readonly reply: Message
  /** The forwarding broker must apply the metadata log up to this offset before it passes the reply on. */
  readonly endOffset: Offset
}

/**
 * Announces some of the partitions that the sender leads to the other brokers. A full list may take several messages.
 */
export interface LeadersAnnounced extends Message {
  readonly kind: 'leaders-told'
  readonly leaders: readonly LeaderReport[]
  /** The sender's client ports, by thread index. Omitted if its threads have no ports of their own. */
  readonly threadPorts?: readonly number[] | undefined
}

/** The liveness signal that a broker sends to the active controller about every second. */
export interface BrokerBeat extends Message {
  readonly kind: 'broker-beat'
  /** Whether the broker is shutting down. */
  readonly leaving: boolean
  /** Whether the broker has caught up with the metadata log and accepts requests. */
  readonly ready: boolean
  /** The size of all partitions on the broker. */
  readonly bytes: number
  /** The free space on its disk, or 0 if that is unknown. Version 0.7.0 omits and ignores it. */
  readonly freeBytes?: number
}

/** The active controller tells the leader of these partitions to transfer each leadership to the replica `to`. */
export interface HandOver extends Message {
  readonly kind: 'hand-over'
  readonly partitions: ReadonlyArray<
    { readonly topicId: TopicId, readonly partition: PartitionIndex, readonly to: MemberId }
  >
}

/**
 * The active controller tells a follower to take over these partitions, because their leader in the given term is
 * unreachable.
 */
export interface TakeOverRequest extends Message {
  readonly kind: 'take-over'
  readonly partitions: ReadonlyArray<
    { readonly topicId: TopicId, readonly partition: PartitionIndex, readonly term: Term }
  >
}

/** Says how many replicas the sender has files and memory for. */
export interface CapacityReport extends Message {
  readonly kind: 'capacity-report'
  readonly replicasMax: number
  /** What sets that number, and how to raise it, as parts of an error message. */
  readonly limit: string
  readonly remedy: string
}

/** Says that the sender is short of memory, or has recovered. */
export interface FullnessReport extends Message {
  readonly kind: 'fullness-report'
  readonly fullness: Fullness
}

/** Asks the active controller for a {@link MetadataCopy}, because the sender's metadata log is full. */
export interface MetadataWanted extends Message {
  readonly kind: 'metadata-wanted'
  /** The sender has applied the metadata up to this offset. */
  readonly appliedEnd: Offset
}

export interface MetadataCopy extends Message {
  readonly kind: 'metadata-copy'
  readonly appliedEnd: Offset
  readonly snapshot: Uint8Array
}

export type BetweenMessage =
  CapacityReport |
  ClockMessage |
  Forward |
  ForwardReply |
  LeadersAnnounced |
  BrokerBeat |
  FitnessReport |
  FullnessReport |
  HandOver |
  MetadataWanted |
  MetadataCopy |
  TakeOverRequest
