/**
 * What the log of a partition of `__consumer_offsets` holds: all about groups that must outlive their coordinator. Plain data, stored as
 * MessagePack; the format is for ever. Topics are named by id, moments are milliseconds since 1970.
 */
import type { TopicId } from '../../base/domain/ids.ts'

/** A new generation before its assignment, a group that became empty, or a static member's new process in its old place. */
export interface GroupChanged {
  readonly kind: 'group'
  readonly id: string
  readonly generation: number
  readonly protocolType: string | null
  /** Null: there are no members. */
  readonly protocolName: string | null
  readonly leader: string
  /** In the order in which they came. */
  readonly members: readonly SavedMember[]
  /** The members have their assignments. */
  readonly assigned: boolean
  readonly at: number
}

export interface SavedMember {
  readonly memberId: string
  readonly instanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
  /** In the order of the member's preference. */
  readonly protocols: ReadonlyArray<readonly [name: string, metadata: Uint8Array]>
  readonly assignment: Uint8Array
}

/** The leader has assigned the partitions of this generation; members that it left out have none. */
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

/** Offsets that count once this transaction of the producer is committed. Void if it, or a later one, has ended before. */
export interface OffsetsStaged {
  readonly kind: 'offsets-pending'
  readonly id: string
  readonly at: number
  readonly producerId: number
  readonly epoch: number
  /** Counts the transactions of a transactional id. */
  readonly number: number
  readonly topics: OffsetsSaved['topics']
}

/** The transaction's marker: all groups here have its offsets from now on, or none. */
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

/** No member has read these topics for long. A topic keeps its offsets if it has had another commit than the one that the expiry judged by. */
export interface OffsetsExpired {
  readonly kind: 'offsets-expired'
  readonly id: string
  readonly topics: ReadonlyArray<readonly [id: TopicId, committedAt: number]>
}

/** The topic was deleted: no group has offsets in it any more. */
export interface TopicGone {
  readonly kind: 'topic-gone'
  readonly id: TopicId
}

export interface GroupGone {
  readonly kind: 'gone'
  readonly id: string
  /** The last sign of life that an expiry judged by: a group that has shown another one since stays. Null: it goes in any case. */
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
  TopicGone |
  GroupGone
