/**
 * A group's target assignment: the partitions that each member should end up with. It is not logged, because any
 * coordinator can compute it from the members, their partitions and the topics.
 */
import { assert } from '../../../../base/assert.ts'
import type { TopicId } from '../../../../base/ids.ts'
import { StandIns } from '../share/stand-ins.ts'
import { assign, type AssignorName, consumerAssignors, type SubscribedTopic } from './assignors.ts'
import type { AssignedType, RosterMember } from './entries.ts'
import type { AssignedState, MemberHeartbeat } from './messages.ts'
import { areSame, merged, type NamedPartitions } from './partitions.ts'
import { heldBy } from './roster.ts'
import { isResolved, subscribersByTopic, type Subscriptions } from './subscriptions.ts'
import type { KnownTopic, TopicIndex } from './topic-index.ts'
import { addTo, itemCost, runSlice, type Work } from './work.ts'

export const targetTimes = {
  /** The shortest time between two computations of a group's target. */
  computeIntervalMs: 1000
}

export class Target {
  readonly standIns = new StandIns()
  readonly #groupId: string
  readonly #type: AssignedType
  readonly #index: TopicIndex
  readonly #byMember = new Map<string, readonly NamedPartitions[]>()
  /** The members that have not reached their target. */
  readonly #reconciling = new Set<string>()
  /** The topics whose deletion the controller has confirmed. They are forgotten once no member holds them. */
  readonly #deleted = new Set<TopicId>()
  /** The version of the topic index for which the target was computed, or -1 if the members have changed since. */
  #version = -1
  #computedAt = -Infinity
  /** The computation in progress, and the members that have not left or changed their subscription since it began. */
  #running: { readonly work: Work, readonly covered: Set<string> } | undefined

  constructor (groupId: string, type: AssignedType, index: TopicIndex) {
    this.#groupId = groupId
    this.#type = type
    this.#index = index
  }

  get state (): AssignedState {
    if (this.isComputing || this.#version !== this.#index.version) return 'Assigning'
    return this.#reconciling.size > 0 ? 'Reconciling' : 'Stable'
  }
  /** Whether {@link computeSlice} has work to do. */
  get isComputing (): boolean {
    return this.#running !== undefined
  }

  /** A member that the last computation did not cover keeps what it has. */
  of (member: RosterMember): readonly NamedPartitions[] {
    return this.standIns.revise(member.memberId, this.#byMember.get(member.memberId) ?? member.assigned)
  }

  /** Finds stand-ins for the members of a share group that do not fetch. */
  noteHeartbeat ({ memberId, isStopping = false }: MemberHeartbeat, now: number): void {
    if (this.#type !== 'share' || this.state === 'Assigning') return
    this.standIns.noteHeartbeat(memberId, isStopping, this.#byMember, now)
  }

  /** Discards the target of a member that has joined, left or changed its subscription. */
  invalidate (memberId: string): void {
    this.#running?.covered.delete(memberId)
    this.#byMember.delete(memberId)
    this.#reconciling.delete(memberId)
    this.#version = -1
  }

  /** Discards all targets after a rejected change, or members would give up partitions for one that never joined. */
  discard (): void {
    this.#running = undefined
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
    return this.#index.refresh() && this.state === 'Assigning' && !this.isComputing &&
      now - this.#computedAt >= targetTimes.computeIntervalMs
  }

  /**
   * Starts a computation, which a small group finishes at once. Until it ends, members keep what they have. Does
   * nothing while a subscription cannot be resolved, because a guess would move partitions needlessly.
   */
  compute (members: readonly RosterMember[], now: number): void {
    const index = this.#index
    if (!members.every(member => isResolved(member, index))) return
    this.discard()
    if (!members.some(({ pattern }) => index.isDue(pattern))) this.#version = index.version
    const covered = new Set(members.map(({ memberId }) => memberId))
    this.#running = { work: this.#computation(members, covered), covered }
    this.computeSlice(now)
  }

  computeSlice (now: number): void {
    if (this.#running === undefined) return
    this.#computedAt = now
    if (!this.#index.refresh()) this.discard()
    else if (runSlice(this.#running.work)) this.#running = undefined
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

  checkInvariants (members: ReadonlyMap<string, RosterMember>): void {
    assert(this.#byMember.keys().every(memberId => members.has(memberId)), 'only members have targets')
    assert(this.#reconciling.isSubsetOf(members), 'only members reconcile')
    if (this.#type === 'share') return
    for (const { partitions } of merged([...this.#byMember.values()].flat())) {
      assert(new Set(partitions).size === partitions.length, 'a partition is in the target of one consumer')
    }
    if (this.state !== 'Stable') return
    for (const member of members.values()) {
      assert(areSame(heldBy(member), this.of(member)), 'the members of a stable group hold their targets')
    }
  }

  *#computation (members: readonly RosterMember[], covered: ReadonlySet<string>): Work {
    const subscriptions = yield* subscribersByTopic(members, this.#index)
    if (subscriptions === undefined) return this.discard()
    const topics = yield* this.#subscribedTopics(members, subscriptions)
    const assignment = yield* assign(assignorOf(this.#type, members), topics, this.#groupId)
    for (const member of members) {
      if (!covered.has(member.memberId)) continue
      const target = assignment.get(member.memberId) ?? []
      this.#byMember.set(member.memberId, target)
      this.track(member)
      yield target.reduce((count, { partitions }) => count + 4 + partitions.length, 4) * itemCost
    }
  }

  *#subscribedTopics (members: readonly RosterMember[], subscriptions: Subscriptions): Work<SubscribedTopic[]> {
    const held = new Map<string, NamedPartitions[]>()
    const released = new Set(this.#deleted)
    for (const grants of members.values().map(heldBy)) {
      for (const grant of grants) {
        if (this.#deleted.has(grant.id)) released.delete(grant.id)
        else addTo(held, grant.name, grant)
      }
      yield grants.length * itemCost
    }
    const topics: SubscribedTopic[] = []
    for (const [names, subscribers] of subscriptions) {
      for (const name of names) {
        const grants = held.get(name) ?? []
        const topic = this.resolve(this.#index.byName(name), grants)
        if (topic !== undefined && !this.#deleted.has(topic.id)) topics.push({ ...topic, subscribers })
        yield (1 + grants.length) * itemCost
      }
    }
    for (const id of released) this.#deleted.delete(id)
    return topics
  }
}

/** Returns the assignor that most members ask for. */
export function assignorOf (type: AssignedType, members: readonly RosterMember[]): AssignorName {
  // Until the group is classic again, members that rely on ranges must keep getting them.
  if (members.length > 0 && members.every(({ classic }) => classic?.protocols[0]![0] === 'range')) return 'range'
  const votes = (name: string): number => members.filter(({ assignor }) => assignor === name).length
  return type === 'share' ? 'simple' : consumerAssignors.reduce((best, name) => votes(name) > votes(best) ? name : best)
}
