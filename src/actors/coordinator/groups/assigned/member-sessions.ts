/** The deadlines of one group's members. They are not logged, so a new coordinator starts all of them again. */
import { assert } from '../../../../base/assert.ts'
import { Deadline, type Deadlines } from '../../../../runtime/deadlines.ts'
import type { RosterMember } from './entries.ts'

interface Session {
  readonly heartbeat: Deadline
  /** Set while the member is revoking partitions. Heartbeats do not extend it. */
  readonly revocation: Deadline
}

export class MemberSessions {
  readonly #groupId: string
  readonly #deadlines: Deadlines
  readonly #sessions = new Map<string, Session>()

  constructor (groupId: string, deadlines: Deadlines) {
    this.#groupId = groupId
    this.#deadlines = deadlines
  }

  renew ({ memberId, revoking, rebalanceTimeoutMs }: RosterMember, timeoutMs: number, now: number): void {
    const session = this.#sessions.get(memberId) ?? { heartbeat: this.#deadline(), revocation: this.#deadline() }
    this.#sessions.set(memberId, session)
    this.#deadlines.set(session.heartbeat, now + timeoutMs)
    if (revoking.length === 0) this.#deadlines.clear(session.revocation)
    else if (session.revocation.dueMs === Infinity) this.#deadlines.set(session.revocation, now + rebalanceTimeoutMs)
  }

  end (memberId: string): void {
    const { heartbeat, revocation } = this.#sessions.get(memberId)!
    this.#deadlines.clear(heartbeat)
    this.#deadlines.clear(revocation)
    this.#sessions.delete(memberId)
  }

  /** Extends all deadlines by a time in which heartbeats had to wait, and sets those again that passed meanwhile. */
  postpone (delayMs: number): void {
    for (const { heartbeat, revocation } of this.#sessions.values()) {
      this.#deadlines.set(heartbeat, heartbeat.dueMs + delayMs)
      if (revocation.dueMs !== Infinity) this.#deadlines.set(revocation, revocation.dueMs + delayMs)
    }
  }

  /** Returns the ids of the members that have missed a deadline. */
  overdue (now: number): string[] {
    return [...this.#sessions]
      .filter(([, { heartbeat, revocation }]) => Math.min(heartbeat.dueMs, revocation.dueMs) <= now)
      .map(([memberId]) => memberId)
  }

  /** @param isBusy  whether the group waits for a commit, so that its deadlines may be suspended */
  checkInvariants (members: ReadonlyMap<string, RosterMember>, isBusy: boolean): void {
    assert(this.#sessions.size === members.size, 'only members have sessions')
    for (const { memberId, revoking } of members.values()) {
      const session = this.#sessions.get(memberId)
      assert(session !== undefined && (isBusy || session.heartbeat.place >= 0), 'a member has a running session')
      assert((revoking.length > 0) === (session.revocation.dueMs !== Infinity), 'a revocation has a deadline')
    }
  }

  /** The deadline needs no callback, because the coordinator removes all overdue members of a group together. */
  #deadline (): Deadline {
    return new Deadline(this.#groupId, () => {})
  }
}
