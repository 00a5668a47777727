/** The requests and replies that consumer groups (KIP-848) and share groups (KIP-932) have in common. */
import type { Reply, Request } from '../../../../runtime/actor.ts'
import type { AssignedType, MemberProfile } from './entries.ts'
import type { NamedPartitions, Partitions } from './partitions.ts'

export type AssignedState = 'Empty' | 'Assigning' | 'Reconciling' | 'Stable'

type HeartbeatProfile = Omit<MemberProfile, 'rebalanceTimeoutMs' | 'topics' | 'pattern' | 'classic'>

/** Joins a group, stays in it or leaves it. Apart from `caller`, a null field is unchanged since the last heartbeat. */
export interface MemberHeartbeat extends Request<MemberHeartbeatTaken>, HeartbeatProfile {
  readonly kind: 'member-heartbeat'
  readonly type: AssignedType
  readonly groupId: string
  /** The newest epoch that the member has received, or a value of `MemberEpoch`. */
  readonly epoch: number
  readonly rebalanceTimeoutMs: number | null
  readonly topics: readonly string[] | null
  readonly pattern: string | null
  /** The shortest heartbeat interval that is safe for this client on its connection. */
  readonly intervalMsMin?: number
  /** The partitions that the member reads. Members of share groups do not report them. */
  readonly owned: readonly Partitions[] | null
  /** Whether a member of a share group will fetch no more, and stays only to finish its records. */
  readonly isStopping?: boolean | undefined
}

export interface Rejection {
  readonly errorCode: number
  readonly errorMessage: string | null
}

export interface MemberHeartbeatTaken extends Reply, Rejection {
  readonly kind: 'member-heartbeat-taken'
  readonly memberId: string | null
  readonly epoch: number
  readonly intervalMs: number
  /** All partitions that the member may read, or null if it already knows them. */
  readonly assignment: readonly Partitions[] | null
}

/** Describes groups of one type. A group of another type gets GROUP_ID_NOT_FOUND. */
export interface DescribeMembers extends Request<MembersDescribed> {
  readonly kind: 'describe-members'
  readonly type: AssignedType
  readonly groupIds: readonly string[]
}

export interface MembersDescribed extends Reply {
  readonly kind: 'members-described'
  readonly groups: ReadonlyArray<GroupMembers | (Rejection & { readonly groupId: string })>
}

export interface GroupMembers {
  readonly groupId: string
  readonly type: AssignedType
  readonly state: AssignedState
  readonly epoch: number
  readonly assignor: string
  readonly members: readonly DescribedMember[]
}

export interface DescribedMember extends Omit<MemberProfile, 'classic'> {
  readonly isClassic: boolean
  readonly epoch: number
  readonly assigned: readonly NamedPartitions[]
  readonly revoking: readonly NamedPartitions[]
  readonly target: readonly NamedPartitions[]
}
