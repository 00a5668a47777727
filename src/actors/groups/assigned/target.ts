/**
 * A group's target assignment: the partitions that each member should end up with. It is not logged, because any
 * coordinator can compute it from the members, their partitions and the topics.
 */
import type { TopicId } from '../../../base/ids.ts'
import { assign, type AssignorName, consumerAssignors, type SubscribedTopic } from './assignors.ts'
import type { AssignedType, RosterMember } from './entries.ts'
import type { AssignedState } from './messages.ts'
import { areSame, type NamedPartitions } from './partitions.ts'
import { heldBy } from './roster.ts'
import { subscribersByTopic } from './subscriptions.ts'
import type { KnownTopic, TopicIndex } from './topic-index.ts'

export const targetTimes = {
  /** The shortest time between two computations of a group's target. */
  computeIntervalMs: 1000,
  /** The heartbeat interval until all members have reached the target. librdkafka also uses it as its timeout. */
  reconcileIntervalMs: 500
}

export class Target {
  readonly #groupId: string
  readonly #type: AssignedType
  readonly #index: TopicIndex
  readonly #byMember = new Map<string, readonly NamedPartitions[]>()
  /** The members that have not reached their target. */
  readonly #reconciling = new Set<string>()
  /** The topics whose deletion the controller has confirmed. They are forgotten once no member holds them. */
  #deleted = new Set<TopicId>()
  /** The version of the topic index for which the target was computed, or -1 if the members have changed since. */
  #version = -1
  #computedAt = -Infinity

  constructor (groupId: string, type: AssignedType, index: TopicIndex) {
    this.#groupId = groupId
    this.#type = type
    this.#index = index
  }

  get state (): AssignedState {
    return this.#version !== this.#index.version ? 'Assigning' : this.#reconciling.size > 0 ? 'Reconciling' : 'Stable'
  }

  /** A member that the last computation did not cover keeps what it has. */
  of (member: RosterMember): readonly NamedPartitions[] {
    return this.#byMember.get(member.memberId) ?? member.assigned
  }

  /** Discards the target of a member that has joined, left or changed its subscription. */
  invalidate (memberId: string): void {
    this.#byMember.delete(memberId)
    this.#reconciling.delete(memberId)
    this.#version = -1
  }

  /** Discards all targets after a rejected change, or members would give up partitions for one that never joined. */
  discard (): void {
    this.#byMember.clear()
    this.#reconciling.clear()
    this.#version = -1
  }

  forgetTopic (id: TopicId): void {
    this.#deleted.add(id)
    this.#version = -1
  }

  /** Notes whether the member has reached its target. */
  track (member: RosterMember): void {
    const hasReached = member.revoking.length === 0 && areSame(member.assigned, this.of(member))
    if (hasReached) this.#reconciling.delete(member.memberId)
    else this.#reconciling.add(member.memberId)
  }

  isDue (now: number): boolean {
    return this.#index.refresh() && this.state === 'Assigning' &&
      now - this.#computedAt >= targetTimes.computeIntervalMs
  }

  /** Does nothing while a subscription cannot be resolved, because a guess would move partitions needlessly. */
  compute (members: readonly RosterMember[], now: number): void {
    const index = this.#index
    const isResolved = ({ pattern, caller }: RosterMember): boolean =>
      index.matching(pattern) !== undefined && (caller === null || index.catalog.canDecide(caller))
    if (!members.every(isResolved)) return
    const assignment = assign(assignorOf(this.#type, members), this.#subscribedTopics(members), this.#groupId)
    for (const member of members) {
      this.#byMember.set(member.memberId, assignment.get(member.memberId) ?? [])
      this.track(member)
    }
    this.#version = members.some(({ pattern }) => index.isDue(pattern)) ? -1 : index.version
    this.#computedAt = now
    this.#deleted = this.#deleted.intersection(new Set(members.flatMap(heldBy).map(({ id }) => id)))
  }

  /**
   * Decides which topic a name means, and how many partitions it has. Partitions that members hold count as existing
   * until their deletion is confirmed, because an earlier coordinator may have had newer metadata.
   */
  resolve (known: KnownTopic | undefined, held: readonly NamedPartitions[]): KnownTopic | undefined {
    let topic = known
    for (const { id, name, partitions } of held) {
      const partitionCount = partitions.reduce(
        (a, b) => Math.max(a, b + 1),
        id === topic?.id ? topic.partitionCount : 0
      )
      topic = { id, name, partitionCount }
    }
    return topic
  }

  #subscribedTopics (members: readonly RosterMember[]): SubscribedTopic[] {
    const held = Map.groupBy(members.flatMap(heldBy).filter(({ id }) => !this.#deleted.has(id)), ({ name }) => name)
    return subscribersByTopic(members, this.#index).flatMap(([name, subscribers]) => {
      const topic = this.resolve(this.#index.byName(name), held.get(name) ?? [])
      return topic === undefined || this.#deleted.has(topic.id) ? [] : [{ ...topic, subscribers }]
    })
  }
}

/** Returns the assignor that most members ask for. */
export function assignorOf (type: AssignedType, members: readonly RosterMember[]): AssignorName {
  const votes = (name: string): number => members.filter(({ assignor }) => assignor === name).length
  return type === 'share' ? 'simple' : consumerAssignors.reduce((best, name) => votes(name) > votes(best) ? name : best)
}
