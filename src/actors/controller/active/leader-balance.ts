/**
 * Moves leadership back to each partition's preferred leader, because a restarted broker leads nothing. Handovers start
 * after a grace period, in case the broker is about to stop again, and happen a few at a time.
 */
import type { MemberId, PartitionIndex } from '../../../base/ids.ts'
import { choosePreferred, type LeaderChange, type LeaderContext } from './leader-choice.ts'

export interface BalanceLimits {
  /** How long a partition's preferred leader must have been fit to lead before leadership is moved back to it. */
  readonly graceMs: number
  readonly handOversMax: number
}

/** A partition waits at most this many grace periods for the other partitions of its preferred leader. */
const gracesMax = 12

export class LeaderBalance {
  readonly #limits: BalanceLimits
  /** For each partition not led by its preferred leader, the time since which that replica has been fit to lead. */
  #since = new Map<string, number>()
  /** The members that have been down since the last check. A quick restart fits between two checks. */
  readonly #interrupted = new Set<MemberId>()
  /** When each member last became fit to lead a further partition. One that still catches up is too busy to lead. */
  readonly #progressedAt = new Map<MemberId, number>()

  constructor (limits: BalanceLimits) {
    this.#limits = limits
  }

  wentDown (member: MemberId): void {
    this.#interrupted.add(member)
  }

  /** Returns the leadership transfers that are due. A failed transfer is retried after another grace period. */
  check (context: LeaderContext, now: number): LeaderChange[] {
    const { state, leaders } = context
    const { graceMs, handOversMax } = this.#limits
    const since = new Map<string, number>()
    const handOvers: LeaderChange[] = []
    for (const topic of state.topics.values()) {
      for (const [index, assignment] of topic.partitions.entries()) {
        const leadership = leaders.get(topic.id, index)
        const choice = choosePreferred(assignment, leadership, context)
        if (choice.to === undefined || this.#interrupted.has(choice.to)) continue
        const key = `${topic.id}-${index}`
        const start = this.#since.get(key) ?? now
        if (!this.#since.has(key)) this.#progressedAt.set(choice.to, now)
        const hasSettled = now - Math.max(start, this.#progressedAt.get(choice.to) ?? start) >= graceMs
        const due = (hasSettled || now - start >= gracesMax * graceMs) && handOvers.length < handOversMax
        since.set(key, due ? now : start)
        if (due) {
          handOvers.push({
            topicId: topic.id,
            partition: index as PartitionIndex,
            from: leadership!.leader,
            to: choice.to
          })
        }
      }
    }
    this.#since = since
    if (since.size === 0) this.#progressedAt.clear()
    this.#interrupted.clear()
    return handOvers
  }
}
