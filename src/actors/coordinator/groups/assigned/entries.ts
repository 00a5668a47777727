/** The log entries of groups whose partitions the coordinator assigns. Their format must stay compatible forever. */
import type { TopicId } from '../../../../base/ids.ts'
import type { AuditedClient } from '../../../../security/audit.ts'
import type { NamedPartitions } from './partitions.ts'

export type AssignedType = 'consumer' | 'share'

/** The member epochs that have a special meaning. A static member is `Away` between its leave and its restart. */
export const MemberEpoch = { Join: 0, Leave: -1, Away: -2 } as const

/** Partitions that a member has held without interruption since the member epoch `since`. */
export interface Grant extends NamedPartitions {
  readonly since: number
}

export interface ClassicProfile {
  readonly sessionTimeoutMs: number
  /** The protocols, in the order of the member's preference. */
  readonly protocols: ReadonlyArray<readonly [name: string, metadata: Uint8Array]>
}

/** The properties of a member that its requests set. */
export interface MemberProfile {
  readonly memberId: string
  readonly instanceId: string | null
  readonly rackId: string | null
  readonly clientId: string
  readonly clientHost: string
  /** The user whose rights limit the subscription, or null if security is off. */
  readonly caller: AuditedClient | null
  readonly rebalanceTimeoutMs: number
  /** The names of the subscribed topics, sorted. */
  readonly topics: readonly string[]
  /** The subscribed regular expression, or an empty string. */
  readonly pattern: string
  readonly assignor: string | null
  /** From the last JoinGroup, if the member uses the classic protocol. */
  readonly classic?: ClassicProfile
}

export interface Ownership {
  /** Rises with each change that the member must learn of, so a request's epoch shows what its sender has seen. */
  readonly epoch: number
  readonly previousEpoch: number
  readonly assigned: readonly Grant[]
  /** The partitions that the member must give up, and may still be reading. */
  readonly revoking: readonly Grant[]
}

export interface RosterMember extends MemberProfile, Ownership {}

interface RosterChange {
  readonly id: string
  /** The group's type from now on. A change drops the members, so an upgrade saves them all in one batch. */
  readonly type: AssignedType
  readonly at: number
}

/** Creates a group without members. */
export interface GroupTyped extends RosterChange {
  readonly kind: 'group-type'
}

/** Adds or replaces a member. */
export interface MemberSaved extends RosterChange {
  readonly kind: 'member'
  readonly member: RosterMember
  /** Additions to `Roster.firstCounts`. A topic that already has a count keeps it. */
  readonly firstCounts: ReadonlyArray<readonly [id: TopicId, partitions: number]>
}

export interface MemberGone extends RosterChange {
  readonly kind: 'member-gone'
  readonly memberId: string
}

export type RosterEntry = GroupTyped | MemberSaved | MemberGone
