/**
 * The records of the metadata log. The meaning of a record never changes: new features add new kinds or optional
 * fields.
 */
import type { Silence } from '../../../protocol/domain/alert.ts'
import type { StoredQuota } from '../../../protocol/domain/prefix-quota.ts'
import type { BackupNote, StoreNote } from '../../../protocol/domain/backup-note.ts'
import type { MemberId, NodeId, PartitionIndex, TopicId } from '../../../base/ids.ts'
import type { SecurityRecord } from '../../../security/records.ts'
import type { BrokerRegistration } from '../messages.ts'

/** The replicas of a partition, preferred leader first. */
export type Members = readonly MemberId[]

type LaterFields = Pick<BrokerRegistration, 'listeners' | 'offsetsRetentionMs' | 'retention' | 'storeTag'>

/** Whether both lists have the same members, in any order. */
export function sameMembers (a: Members, b: Members): boolean {
  return a.length === b.length && a.every(member => b.includes(member))
}

/** Returns only the fields of a registration, in their stored order, and without those that are undefined. */
export function registrationFields (registration: BrokerRegistration): BrokerRegistration {
  const { name, directoryId, host, port, raftHost, raftPort, rack, features } = registration
  return { name, directoryId, host, port, raftHost, raftPort, rack, features, ...laterFields(registration) }
}

/** Returns those of a registration's optional fields that are set. */
export function laterFields ({ listeners, offsetsRetentionMs, retention, storeTag }: LaterFields): LaterFields {
  return {
    ...listeners !== undefined && { listeners },
    ...offsetsRetentionMs !== undefined && { offsetsRetentionMs },
    ...retention && { retention },
    ...storeTag !== undefined && { storeTag }
  }
}

export interface TopicCreated {
  readonly kind: 'topic-created'
  readonly name: string
  readonly id: TopicId
  readonly partitions: number
  readonly replicas: number
  readonly config: Readonly<Record<string, string>>
  /**
   * The replicas of each partition. Versions without clustering omitted this field, and member 1 then holds all
   * partitions.
   */
  readonly assignments?: readonly Members[]
  /** Whether somebody chose the number of replicas. Omitted if that is unknown, as below feature level 19. */
  readonly hasChosenReplicas?: boolean
}

export interface TopicDeleted {
  readonly kind: 'topic-deleted'
  readonly id: TopicId
}

/** Renames a topic, so that an internal topic can take its name. */
export interface TopicRenamed {
  readonly kind: 'topic-renamed'
  readonly id: TopicId
  readonly name: string
}

export interface PartitionsAdded {
  readonly kind: 'partitions-added'
  readonly id: TopicId
  /** The replicas of the new partitions, which follow the existing ones. */
  readonly assignments: readonly Members[]
}

export interface TopicConfigChanged {
  readonly kind: 'topic-config-changed'
  readonly id: TopicId
  /** All settings that the topic overrides. */
  readonly config: Readonly<Record<string, string>>
}

/** Starts, changes or completes a reassignment. The record holds the partition's whole new assignment. */
export interface PartitionReassigned {
  readonly kind: 'partition-reassigned'
  readonly id: TopicId
  readonly partition: PartitionIndex
  /** The replicas that the partition will have after the reassignment, followed by those being removed. */
  readonly replicas: Members
  readonly adding: Members
  /** The replicas that are removed once the others have caught up. */
  readonly removing: Members
  /** The original replicas, to restore if the reassignment is cancelled. Omitted if no reassignment is in progress. */
  readonly origin?: Members
}

/** A partition, and the brokers that a rebalance wants it on, preferred leader first. */
export type PlannedMove = readonly [id: TopicId, partition: PartitionIndex, nodes: readonly NodeId[]]

/** Adds moves to the plan of a rebalance, removes some, or sets its throttle. */
export interface MovePlanChanged {
  readonly kind: 'move-plan-changed'
  readonly added?: readonly PlannedMove[]
  /** Reassignments that an operator has asked for one by one, and that are no part of a rebalance. */
  readonly requested?: readonly PlannedMove[]
  readonly ended?: ReadonlyArray<readonly [TopicId, number]>
  readonly bytesPerSecond?: number
  /** Keeps `bytesPerSecond` in force when the rebalance has no moves, until a record changes it. */
  readonly outlastsPlan?: boolean
}

/** Empties the plan of a rebalance. */
export interface MovePlanCancelled {
  readonly kind: 'move-plan-cancelled'
}

/** Makes an upgraded cluster keep no more voters than `controller_voters`. */
export interface VotersLimited {
  readonly kind: 'voters-limited'
}

/** A broker's first registration, or a change to it. */
export interface BrokerRegistered extends BrokerRegistration {
  readonly kind: 'broker-registered'
  readonly nodeId: NodeId
  readonly member: MemberId
  readonly fenced: boolean
}

export interface BrokerFenced {
  readonly kind: 'broker-fenced'
  readonly nodeId: NodeId
}

export interface BrokerUnfenced {
  readonly kind: 'broker-unfenced'
  readonly nodeId: NodeId
}

export interface BrokerDraining {
  readonly kind: 'broker-draining'
  readonly nodeId: NodeId
  readonly draining: boolean
}

/** Unregisters a broker. Its ids are never given to another broker. */
export interface BrokerUnregistered {
  readonly kind: 'broker-struck-off'
  readonly nodeId: NodeId
}

/** Lets a broker that was removed from the cluster join again with an old data folder. */
export interface BrokerAdmitted {
  readonly kind: 'broker-admitted'
  readonly nodeId: NodeId
}

/** Replaces the stored settings of a broker, or the defaults of all brokers. */
export interface BrokerConfigChanged {
  readonly kind: 'broker-config-changed'
  /** The broker's node id, or the empty string for the defaults. */
  readonly broker: string
  readonly config: Readonly<Record<string, string>>
}

/** Assigns slots (hash buckets of message groups) to partitions, until they are released. */
export interface SlotsTaken {
  readonly kind: 'slots-taken'
  readonly id: TopicId
  readonly slots: readonly number[]
  /** The partition that each entry of `slots` is assigned to, in the same order. */
  readonly partitions: readonly number[]
}

/**
 * Tracks the unassigning of a topic's slots (hash buckets of message groups) from their partitions. Raising
 * `generation` begins it. It ends when `finished` reaches `generation`. Only the slots that producers have requested
 * meanwhile stay assigned.
 */
export interface SlotReleaseChanged {
  readonly kind: 'slot-release-changed'
  readonly id: TopicId
  readonly generation: number
  readonly finished: number
  readonly isPinned: boolean
}

/** Replaces the limits of a quota for names. Without any, it removes the quota. */
export interface PrefixQuotaSet extends StoredQuota {
  readonly kind: 'prefix-quota-set'
}

/** Removes the alert silences whose ids are in `removed`, then stores those in `added`. */
export interface SilencesChanged {
  readonly kind: 'silences-changed'
  readonly removed: readonly string[]
  readonly added: readonly Silence[]
}

/** Replaces what the cluster knows of its newest backup. */
export interface BackupNoted {
  readonly kind: 'backup-noted'
  readonly backup: BackupNote
  /** Replaces the notes of all stores. */
  readonly storeNotes?: readonly StoreNote[]
}

/** The archive's folder of a deleted topic or an ended generation has been cleared. */
export interface ArchiveCleared {
  readonly kind: 'archive-cleared'
  readonly folder: string
  /** The date of the first clearing. The second omits it, which takes the folder off the list. */
  readonly firstMs?: number
}

/** Raises the cluster to a feature level that all brokers support. */
export interface FeatureFinalized {
  readonly kind: 'feature-finalized'
  readonly level: number
}

/** Reserves a block of producer ids. Every id below `end` may have been given to a producer. */
export interface ProducerIdsReserved {
  readonly kind: 'producer-ids-reserved'
  readonly end: number
}

export type MetadataRecord =
  TopicCreated |
  TopicDeleted |
  TopicRenamed |
  PartitionsAdded |
  TopicConfigChanged |
  PartitionReassigned |
  MovePlanChanged |
  MovePlanCancelled |
  VotersLimited |
  BrokerRegistered |
  BrokerFenced |
  BrokerUnfenced |
  BrokerDraining |
  BrokerUnregistered |
  BrokerAdmitted |
  BrokerConfigChanged |
  SlotsTaken |
  SlotReleaseChanged |
  SilencesChanged |
  PrefixQuotaSet |
  BackupNoted |
  ArchiveCleared |
  FeatureFinalized |
  ProducerIdsReserved |
  SecurityRecord
