/**
 * Chooses the heartbeat interval of one group's members. A short interval speeds up a rebalance, but librdkafka also
 * uses it as the timeout of its next heartbeat, so it must exceed the time that a response takes.
 *
 * The connection's handshake gives a first estimate of that time. Later, a slow response makes the next heartbeat late,
 * because a client sends none while it waits.
 */
import { assert } from '../../../../base/assert.ts'
import type { MemberHeartbeat } from './messages.ts'

const rebalanceIntervalMs = 500
/** Shorter delays are the normal imprecision of timers. */
const delayMsMin = 50
/** A heartbeat can wait for the commit in progress and then for its own. The third part is a margin. */
const delayFactor = 3
/** An interval that is long enough hides the delay, so a delay is remembered for this long. */
const memoryMs = 60_000

/** The longest recent delay. */
class Delay {
  #ms = 0
  #untilMs = 0

  at (now: number): number {
    return now < this.#untilMs ? this.#ms : 0
  }

  note (ms: number, now: number): void {
    if (ms < Math.max(delayMsMin, this.at(now))) return
    this.#ms = ms
    this.#untilMs = now + memoryMs
  }
}

export class HeartbeatIntervals {
  readonly #commits = new Delay()
  readonly #members = new Map<string, { dueMs: number, readonly lateness: Delay }>()

  noteCommit (durationMs: number, now: number): void {
    this.#commits.note(durationMs, now)
  }

  forget (memberId: string): void {
    this.#members.delete(memberId)
  }

  /** Notes a member's heartbeat, and returns the time until its next one, which is at most the group's setting. */
  nextIntervalMs (request: MemberHeartbeat, settingMs: number, isStable: boolean, now: number): number {
    const { memberId, intervalMsMin = 0 } = request
    if (!this.#members.has(memberId)) this.#members.set(memberId, { dueMs: now, lateness: new Delay() })
    const member = this.#members.get(memberId)!
    member.lateness.note(now - member.dueMs, now)
    const delayMs = Math.ceil(Math.max(member.lateness.at(now), this.#commits.at(now)))
    const safeMs = Math.max(intervalMsMin, rebalanceIntervalMs + delayFactor * delayMs)
    const intervalMs = isStable ? settingMs : Math.min(settingMs, safeMs)
    member.dueMs = now + intervalMs
    return intervalMs
  }

  checkInvariants (members: ReadonlyMap<string, unknown>): void {
    assert(this.#members.keys().every(memberId => members.has(memberId)), 'only the delays of members are tracked')
  }
}
