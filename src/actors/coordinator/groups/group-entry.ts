/**
 * The log entries of a partition of `__consumer_offsets`: all group state that must outlive the coordinator. Entries
 * are plain data, stored as MessagePack, and their format must stay compatible forever. Topics are identified by id,
 * and times are milliseconds since 1970.
 */
import type { TopicId } from '../../../base/ids.ts'
import type { ClassicProfile, RosterEntry } from './assigned/entries.ts'
import type { SettingsChanged, ShareEntry } from './share/entries.ts'

/**
 * Records a group's generation and members. It is written when a new generation starts (before the assignment is
 * known), when the group becomes empty, and when a restarted static member replaces its old member id.
 */
export interface GroupChanged {
  readonly kind: 'group'
  readonly id: string
  readonly generation: number
  readonly protocolType: string | null
  /** The selected protocol, or null if the group has no members. */
  readonly protocolName: string | null
  readonly leader: string
  /** The members, in the order in which they joined. */
  readonly members: readonly SavedMember[]
  /** Whether the members have their assignments. */
  readonly assigned: boolean
  readonly at: number
}

export interface SavedMember extends ClassicProfile {
  readonly memberId: string
  readonly instanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly rebalanceTimeoutMs: number
  readonly assignment: Uint8Array
}

/** The group leader's assignment for this generation. Members that it omits get no partitions. */
export interface GroupAssigned {
  readonly kind: 'assigned'
  readonly id: string
  readonly generation: number
  readonly assignments: ReadonlyArray<readonly [memberId: string, assignment: Uint8Array]>
}

export interface OffsetsSaved {
  readonly kind: 'offsets'
  readonly id: string
  readonly at: number
  readonly topics: ReadonlyArray<readonly [id: TopicId, partitions: readonly SavedOffset[]]>
}

/**
 * Offsets that take effect when the producer's transaction commits. The entry is ignored if that transaction, or a
 * later one, has already ended.
 */
export interface OffsetsStaged {
  readonly kind: 'offsets-pending'
  readonly id: string
  readonly at: number
  readonly producerId: number
  readonly epoch: number
  /** The transaction's number, which increases with each transaction of its transactional id. */
  readonly number: number
  readonly topics: OffsetsSaved['topics']
}

/** Ends a transaction in this partition, by applying or discarding the consumer offsets that it has written. */
export interface OffsetsEnded {
  readonly kind: 'offsets-ended'
  readonly producerId: number
  readonly number: number
  readonly isCommit: boolean
  readonly at: number
}

export type SavedOffset = readonly [partition: number, offset: number, leaderEpoch: number, metadata: string]

export interface OffsetsGone {
  readonly kind: 'offsets-gone'
  readonly id: string
  readonly topics: ReadonlyArray<readonly [id: TopicId, partitions: readonly number[]]>
}

/**
 * Expires the offsets of topics that the group has not consumed for a long time. A topic keeps its offsets if it has
 * had another commit since `committedAt`.
 */
export interface OffsetsExpired {
  readonly kind: 'offsets-expired'
  readonly id: string
  readonly topics: ReadonlyArray<readonly [id: TopicId, committedAt: number]>
}

/** Removes the offsets of a deleted topic from all groups. */
export interface TopicGone {
  readonly kind: 'topic-gone'
  readonly id: TopicId
}

/**
 * A consumer has committed the group's starts in all topics that it found at first, so any other topic is new to the
 * group.
 */
export interface GroupBegun {
  readonly kind: 'begun'
  readonly id: string
}

export interface GroupGone {
  readonly kind: 'gone'
  readonly id: string
  /**
   * The time of the group's last activity when it was found to be expired. The group is not deleted if it has been
   * active since then. If null, it is deleted unconditionally.
   */
  readonly at: number | null
}

export type GroupEntry =
  GroupChanged |
  GroupAssigned |
  OffsetsSaved |
  OffsetsStaged |
  OffsetsEnded |
  OffsetsGone |
  OffsetsExpired |
  RosterEntry |
  SettingsChanged |
  ShareEntry |
  TopicGone |
  GroupBegun |
  GroupGone
