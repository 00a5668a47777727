/**
 * Moves one member towards its target assignment, and decides which of its requests still count. These rules keep a
 * partition of a consumer group from having two owners. They read only state that is logged.
 *
 * ```
 *   free ──▶ assigned to A ── the target changes ──▶ A is revoking ── A reports it gone, or is removed ──▶ free
 * ```
 */
import type { TopicId } from '../../../../base/ids.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { OffsetCommit } from '../messages.ts'
import { type Grant, MemberEpoch, type RosterMember } from './entries.ts'
import type { MemberHeartbeat } from './messages.ts'
import {
  areSame,
  difference,
  intersection,
  isSubset,
  type NamedPartitions,
  type Partitions,
  select
} from './partitions.ts'
import { heldBy, type Roster } from './roster.ts'

export class Reconciler {
  readonly #roster: Roster

  constructor (roster: Roster) {
    this.#roster = roster
  }

  /** Whether a member may be given the partition. In a share group, record locks keep the members apart instead. */
  isFree (id: TopicId, partition: number): boolean {
    return this.#roster.type === 'share' || this.#roster.membersOn(id, partition) === 0
  }

  freeOf (partitions: readonly NamedPartitions[]): NamedPartitions[] {
    return select(partitions, (id, partition) => this.isFree(id, partition))
  }

  /** Whether the member has given up all that it had to. Null proves nothing: franz-go sends it while it revokes. */
  hasRevoked ({ revoking }: RosterMember, owned: MemberHeartbeat['owned']): boolean {
    return revoking.length === 0 || (owned !== null && intersection(revoking, owned).length === 0)
  }

  /** Accepts the previous epoch too, because the response with the current one may have been lost. */
  acceptsEpoch (member: RosterMember, { epoch, owned }: MemberHeartbeat): boolean {
    return epoch === member.epoch || (epoch === member.previousEpoch && isSubset(owned ?? [], heldBy(member)))
  }

  /** Whether the response carries the assignment. Clients repeat their subscription after any failed heartbeat. */
  sendsAssignment (member: RosterMember, { epoch, topics, pattern, owned }: MemberHeartbeat): boolean {
    return epoch !== member.epoch || topics !== null || pattern !== null ||
      (owned !== null && !areSame(owned, member.assigned))
  }

  /**
   * Accepts an older epoch for partitions that the member has held ever since (KIP-1251). Otherwise a transaction would
   * be aborted whenever a heartbeat overtakes its commit.
   */
  mayCommit (member: RosterMember, epoch: number, partitions: readonly Partitions[]): boolean {
    if (epoch <= 0 || epoch > member.epoch) return false
    return epoch === member.epoch || isSubset(partitions, heldBy(member).filter(({ since }) => since <= epoch))
  }

  /** Returns the error code that rejects an offset commit to a consumer group with members, or 0. */
  checkCommit ({ memberId, instanceId, generation, topics }: OffsetCommit, isTransactional: boolean): number {
    // Older producers do not name a member.
    if (isTransactional && generation < 0 && memberId === '' && instanceId === null) return ErrorCode.NONE
    const member = this.#roster.members.get(memberId)
    if (member === undefined) {
      const isFenced = this.#roster.classicCount > 0 && this.#roster.presentOf(memberId, instanceId) !== undefined
      return isFenced ? ErrorCode.FENCED_INSTANCE_ID : ErrorCode.UNKNOWN_MEMBER_ID
    }
    // After a join, an eager member reads again from the committed offsets, also in the partitions that it keeps.
    if (member.classic !== undefined) return generation === member.epoch ? ErrorCode.NONE : ErrorCode.ILLEGAL_GENERATION
    const committed = topics.map(({ id, partitions }) => ({ id, partitions: partitions.map(one => one.partition) }))
    if (this.mayCommit(member, generation, committed)) return ErrorCode.NONE
    return isTransactional ? ErrorCode.ILLEGAL_GENERATION : ErrorCode.STALE_MEMBER_EPOCH
  }

  /** Returns the member's state after a heartbeat. It is the same object if nothing changes. */
  step (member: RosterMember, { epoch, owned }: MemberHeartbeat, target: readonly NamedPartitions[]): RosterMember {
    // A request with another epoch may be a late duplicate, so it releases nothing.
    if (epoch !== member.epoch || !this.hasRevoked(member, owned)) return member
    const isNew = epoch === MemberEpoch.Join
    const [kept, lost] = [intersection(member.assigned, target), difference(member.assigned, target)]
    if (lost.length > 0 && !isNew && this.#roster.type === 'consumer') return this.#advance(member, kept, lost)
    const since = this.#roster.nextEpoch
    const gained = this.freeOf(difference(target, kept))
    if (!isNew && gained.length + lost.length + member.revoking.length === 0) return member
    return this.#advance(member, [...kept, ...gained.map(topic => ({ ...topic, since }))], [])
  }

  /** Gives the member back what it was revoking. Its next step starts the revocation again. */
  cancelRevocation (member: RosterMember): RosterMember {
    return this.#advance(member, heldBy(member), [])
  }

  #advance (member: RosterMember, assigned: readonly Grant[], revoking: readonly Grant[]): RosterMember {
    return { ...member, epoch: this.#roster.nextEpoch, previousEpoch: member.epoch, assigned, revoking }
  }
}
