/**
 * Lets the leader of a fast stream send fewer and larger messages to the followers that a commit does not wait for.
 * Waking a follower costs more than the batches in a small message, and a group of three needs only one follower's
 * acknowledgement. See docs/internals/decisions/0027-fewer-wake-ups.md.
 *
 * ```
 *   quickest follower   | a | b | c | d | e | f |      gets each batch at once, and commits it
 *   other follower              | a b c |       | d e f |      when enough bytes or time have gathered
 * ```
 * Raft sees only a message that leaves later, so safety does not depend on anything here. If the quickest follower
 * slows down or dies, the other overtakes it with its next message, and the two change places.
 */
import type { MemberId, Offset } from '../base/ids.ts'
import type { Message } from '../base/effect.ts'
import { isJoint, noMember } from '../raft/configuration.ts'
import type { Raft } from '../raft/raft.ts'
import type { Outbox } from '../runtime/actor.ts'

/** When to combine messages to a follower. Simulations lower these thresholds so that light traffic triggers it. */
export const gatheringPace = {
  /** Below this write rate, combining appends saves little, so every follower gets each batch at once. */
  bytesPerMsMin: 2048,
  /**
   * Batches that were held back for a follower are sent once they total this many bytes. The limit leaves room for one
   * more batch within a single socket read or a single message between threads.
   */
  bytesMax: 192 * 1024,
  /** The longest delay for batches to slower followers. If the fastest follower stalls, commits wait this long. */
  waitMsMax: 20
}

export interface GatheringDue extends Message {
  readonly kind: 'gathering-due'
}
const gatheringDue: GatheringDue = { kind: 'gathering-due' }

interface Follower {
  readonly member: MemberId
  acknowledged: Offset
  /** The value of `#appendedBytes` when this follower had last been sent everything. -Infinity forces a send. */
  sentBytes: number
}

export class Gathering {
  /** The value of `min.insync.replicas`, which matters if a write needs more copies than a majority. */
  copiesMin = 0
  /** The followers, quickest first. It is empty at low write rates, when each gets every batch at once. */
  #followers: Follower[] = []
  #term = 0
  #version = 0
  #appendedBytes = 0
  #bytesAtTick = 0
  #isTimerSet = false

  appended (bytes: number): void {
    this.#appendedBytes += bytes
  }

  /** Measures the write rate since the last tick. While it is high, slower followers get fewer, larger messages. */
  tick (raft: Raft, tickMs: number): void {
    const { current, version } = raft.configurations
    const isFast = this.#appendedBytes - this.#bytesAtTick >= gatheringPace.bytesPerMsMin * tickMs
    this.#bytesAtTick = this.#appendedBytes
    if (!isFast || isJoint(current)) this.#followers.length = 0
    else if (this.#followers.length === 0 || !this.#isCurrent(raft)) {
      this.#term = raft.term
      this.#version = version
      this.#followers = current.voters.filter(member => member !== raft.self)
        .map(member => ({ member, acknowledged: 0 as Offset, sentBytes: -Infinity }))
    }
  }

  /** Whether to delay this follower's batches, to send several together. {@link GatheringDue} ends the delay. */
  holds (member: MemberId, raft: Raft, out: Outbox): boolean {
    const rank = this.#rankOf(member)
    const followersNeeded = Math.max(raft.configurations.current.voters.length >> 1, this.copiesMin - 1)
    if (rank < followersNeeded || !this.#isCurrent(raft)) return false
    if (raft.leading!.transferee !== noMember) return false
    const newBytes = this.#appendedBytes - this.#followers[rank]!.sentBytes
    // If nothing new was appended, this is the resend of a lost message, which must not be delayed.
    if (newBytes === 0 || newBytes >= gatheringPace.bytesMax) return false
    // Use `out.tick`, whose timers all fire together, so that the thread's partitions can share one socket write.
    if (!this.#isTimerSet) out.tick(gatheringPace.waitMsMax, gatheringDue)
    this.#isTimerSet = true
    return true
  }

  /** Stops holding batches back. Each follower gets its waiting batches as soon as its in-flight limit allows. */
  due (raft: Raft): void {
    this.#isTimerSet = false
    for (const follower of this.#followers) {
      if (follower.sentBytes < this.#appendedBytes) follower.sentBytes = -Infinity
    }
    raft.leading?.replicate()
  }

  /** Notes that a follower has been sent the whole log. */
  sentAll (member: MemberId): void {
    const rank = this.#rankOf(member)
    if (rank >= 0) this.#followers[rank]!.sentBytes = this.#appendedBytes
  }

  /** Records a follower's acknowledged offset, and keeps `#followers` sorted by it, highest first. */
  acknowledged (member: MemberId, end: Offset): void {
    const followers = this.#followers
    let rank = this.#rankOf(member)
    if (rank < 0 || end <= followers[rank]!.acknowledged) return
    const follower = followers[rank]!
    follower.acknowledged = end
    for (; rank > 0 && followers[rank - 1]!.acknowledged < end; rank--) followers[rank] = followers[rank - 1]!
    followers[rank] = follower
  }

  #rankOf (member: MemberId): number {
    for (let rank = 0; rank < this.#followers.length; rank++) if (this.#followers[rank]!.member === member) return rank
    return -1
  }

  #isCurrent (raft: Raft): boolean {
    return raft.term === this.#term && raft.configurations.version === this.#version
  }
}
