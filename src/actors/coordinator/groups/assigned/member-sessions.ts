/** The deadlines of one group's members. They are not logged, so a new coordinator starts all of them again. */
import { assert } from '../../../../base/assert.ts'
import { Deadline, type Deadlines } from '../../../../runtime/deadlines.ts'
import type { RosterMember } from './entries.ts'

interface Session {
  readonly heartbeat: Deadline
  /** Set while the member is revoking, or a classic member has to join or sync. Heartbeats do not extend it. */
  readonly rebalance: Deadline
}

export class MemberSessions {
  readonly #groupId: string
  readonly #deadlines: Deadlines
  readonly #sessions = new Map<string, Session>()

  constructor (groupId: string, deadlines: Deadlines) {
    this.#groupId = groupId
    this.#deadlines = deadlines
  }

  renew (member: RosterMember, timeoutMs: number, now: number): void {
    const { memberId, revoking, classic } = member
    const session = this.#sessions.get(memberId) ?? { heartbeat: this.#deadline(), rebalance: this.#deadline() }
    this.#sessions.set(memberId, session)
    this.#deadlines.set(session.heartbeat, now + timeoutMs)
    if (revoking.length > 0) this.startRebalance(member, now)
    else if (classic === undefined) this.#deadlines.clear(session.rebalance)
  }

  /** Starts the member's rebalance timeout, unless it is running. */
  startRebalance ({ memberId, rebalanceTimeoutMs }: RosterMember, now: number): void {
    if (this.isRebalancing(memberId)) return
    this.#deadlines.set(this.#sessions.get(memberId)!.rebalance, now + rebalanceTimeoutMs)
  }

  isRebalancing (memberId: string): boolean {
    return this.#sessions.get(memberId)!.rebalance.dueMs !== Infinity
  }

  end (memberId: string): void {
    const { heartbeat, rebalance } = this.#sessions.get(memberId)!
    this.#deadlines.clear(heartbeat)
    this.#deadlines.clear(rebalance)
    this.#sessions.delete(memberId)
  }

  /** Extends all deadlines by a time in which heartbeats had to wait, and sets those again that passed meanwhile. */
  postpone (delayMs: number): void {
    for (const { heartbeat, rebalance } of this.#sessions.values()) {
      this.#deadlines.set(heartbeat, heartbeat.dueMs + delayMs)
      if (rebalance.dueMs !== Infinity) this.#deadlines.set(rebalance, rebalance.dueMs + delayMs)
    }
  }

  /** Returns the ids of the members that have missed a deadline. */
  overdue (now: number): string[] {
    return [...this.#sessions]
      .filter(([, { heartbeat, rebalance }]) => Math.min(heartbeat.dueMs, rebalance.dueMs) <= now)
      .map(([memberId]) => memberId)
  }

  /** @param isBusy  whether the group waits for a commit, so that its deadlines may be suspended */
  checkInvariants (members: ReadonlyMap<string, RosterMember>, isBusy: boolean): void {
    assert(this.#sessions.size === members.size, 'only members have sessions')
    for (const { memberId, revoking, classic } of members.values()) {
      const session = this.#sessions.get(memberId)
      assert(session !== undefined && (isBusy || session.heartbeat.place >= 0), 'a member has a running session')
      if (classic !== undefined && revoking.length === 0) continue
      assert((revoking.length > 0) === this.isRebalancing(memberId), 'a revocation has a deadline')
    }
  }

  /** The deadline needs no callback, because the coordinator removes all overdue members of a group together. */
  #deadline (): Deadline {
    return new Deadline(this.#groupId, () => {})
  }
}
