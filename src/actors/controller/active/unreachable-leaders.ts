/**
 * Replaces partition leaders that the active controller cannot reach, although their followers can. The controller
 * marks such a broker as down (fences it), so clients are no longer sent to it, but its followers see no reason for an
 * election. The leader cannot be asked to step down, so an in-sync replica is told to start an election, as in a
 * leadership transfer.
 *
 * The controller first waits for a grace period. If its own process was paused, all brokers seem to be down when it
 * resumes, but it hears from them, or from the new active controller, a moment later.
 */
import type { MemberId, PartitionIndex, Term, TopicId } from '../../../base/ids.ts'
import { chooseSuccessor, type LeaderContext } from './leader-choice.ts'
import type { MetadataState } from '../metadata/state.ts'

/**
 * How long to wait, after the metadata has committed a broker as unreachable (fenced), before its partitions get new
 * leaders. It is also the interval between attempts, and is long enough for an election to finish.
 */
const graceMs = 2000

export interface TakeOver {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  /** The term of the leader to depose. */
  readonly term: Term
  readonly to: MemberId
}

export class UnreachableLeaders {
  /** When each down (fenced) broker's grace period began. The period restarts after each check of its partitions. */
  #since = new Map<MemberId, number>()

  /**
   * Returns the partitions whose leader's broker is marked as down (fenced), each with the replica to take over. That
   * mark must be in `committed`, because this controller may have lost its leadership without knowing it.
   */
  check (context: LeaderContext, committed: MetadataState, now: number): TakeOver[] {
    const { state, leaders } = context
    const since = new Map<MemberId, number>()
    const gone = new Set<MemberId>()
    for (const { nodeId, member, fenced } of state.brokers.values()) {
      if (!fenced || committed.brokers.get(nodeId)?.fenced !== true) continue
      const start = this.#since.get(member) ?? now
      const due = now - start >= graceMs
      since.set(member, due ? now : start)
      if (due) gone.add(member)
    }
    this.#since = since
    if (gone.size === 0) return []
    const takeOvers: TakeOver[] = []
    const given = new Map<MemberId, number>()
    const leads = (member: MemberId): number => state.loadOf(member).leaders + (given.get(member) ?? 0)
    for (const topic of state.topics.values()) {
      for (const [partition, assignment] of topic.partitions.entries()) {
        const leadership = leaders.get(topic.id, partition)
        if (leadership === undefined || !gone.has(leadership.leader)) continue
        const { to } = chooseSuccessor(assignment, leadership, undefined, context, leads)
        if (to === undefined) continue
        given.set(to, (given.get(to) ?? 0) + 1)
        takeOvers.push({ topicId: topic.id, partition: partition as PartitionIndex, term: leadership.term as Term, to })
      }
    }
    return takeOvers
  }
}
