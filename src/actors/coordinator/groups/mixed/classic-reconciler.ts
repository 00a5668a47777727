/**
 * Moves a classic member of a consumer group towards its target. The member's generation is its epoch, and it
 * rebalances alone:
 *
 * ```
 *   Heartbeat: rejoin ──▶ JoinGroup: a new epoch and assignment ──▶ SyncGroup: releases what the join did not claim
 * ```
 * A cooperative member claims all its partitions at first, and so needs a second round.
 */
import { MemberEpoch, type RosterMember } from '../assigned/entries.ts'
import { difference, intersection, isSubset, type NamedPartitions } from '../assigned/partitions.ts'
import { Reconciler } from '../assigned/reconciler.ts'
import { heldBy, type Roster } from '../assigned/roster.ts'
import type { TopicEntry } from '../subscription.ts'
import { ownedPartitionsOf } from './classic-profile.ts'

export class ClassicReconciler {
  readonly #roster: Roster

  constructor (roster: Roster) {
    this.#roster = roster
  }

  mustRejoin (member: RosterMember, target: readonly NamedPartitions[]): boolean {
    const roster = this.#roster
    return member.revoking.length > 0 || !isSubset(member.assigned, target) ||
      new Reconciler(roster).freeOf(difference(target, member.assigned)).length > 0 ||
      (roster.isAllClassic && member.epoch !== roster.epoch)
  }

  /** A JoinGroup has no generation and may be a late duplicate, so it releases nothing. */
  joined (member: RosterMember, target: readonly NamedPartitions[]): RosterMember {
    const roster = this.#roster
    // Members catch up with the newest epoch, so that they can end up in one generation.
    const epoch = member.epoch === MemberEpoch.Join || member.epoch === roster.epoch ? roster.nextEpoch : roster.epoch
    // The target can be older than the subscription, and Java rejects an assignment with other topics.
    const topics = new Set(member.topics)
    const wanted = target.filter(({ name }) => topics.has(name))
    const [kept, revoking] = [intersection(heldBy(member), wanted), difference(heldBy(member), wanted)]
    const gained = new Reconciler(roster).freeOf(difference(wanted, kept)).map(topic => ({ ...topic, since: epoch }))
    return { ...member, epoch, previousEpoch: member.epoch, assigned: [...kept, ...gained], revoking }
  }

  /** Returns the same object if the member releases nothing. */
  synced (member: RosterMember): RosterMember {
    if (member.revoking.length === 0) return member
    const ids = new Map(member.revoking.map(({ name, id }) => [name, id]))
    const withIds = (entries: readonly TopicEntry[]): NamedPartitions[] =>
      entries.filter(({ name }) => ids.has(name)).map(entry => ({ ...entry, id: ids.get(entry.name)! }))
    // The member knows only names. It never gives up a deleted partition if it gets that of the recreated topic.
    const owned = difference(withIds(ownedPartitionsOf(member.classic!)), withIds(member.assigned))
    return isSubset(member.revoking, owned) ? member : { ...member, revoking: intersection(member.revoking, owned) }
  }
}
