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

/** The thresholds for combining appends to a follower. Simulations lower them, to get by with little traffic. */
export const gatheringPace = {
  /** Below this write rate, combining appends saves little, so every follower gets each batch at once. */
  bytesPerMsMin: 2048,
  /** Waiting batches are sent at this size. With one more batch, they still fit one socket read or ring frame. */
  bytesMax: 192 * 1024,
  /** The longest that batches wait. If the quickest follower stalls, one commit is delayed by this much. */
  waitMsMax: 20
}

export interface GatheringDue extends Message {
  readonly kind: 'gathering-due'
}
const gatheringDue: GatheringDue = { kind: 'gathering-due' }

interface Follower {
  readonly member: MemberId
  acknowledged: Offset
  /** The value of `#appendedBytes` when the follower was last sent the log's end; -Infinity to send at once. */
  sentBytes: number
}

export class Gathering {
  /** The copies that an acknowledgement needs, if they are more than a majority: `min.insync.replicas`. */
  copiesMin = 0
  /** The followers, the quickest to acknowledge first. It is empty while the write rate is too low to delay any. */
  #followers: Follower[] = []
  #term = 0
  #version = 0
  #appendedBytes = 0
  #bytesAtTick = 0
  #isTimerSet = false

  appended (bytes: number): void {
    this.#appendedBytes += bytes
  }

  /** Starts or stops combining the appends to slower followers, by the write rate since the previous tick. */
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

  /** Whether to delay this follower's batches for a larger message. If so, {@link GatheringDue} ends the delay. */
  holds (member: MemberId, raft: Raft, out: Outbox): boolean {
    const rank = this.#rankOf(member)
    const followersNeeded = Math.max(raft.configurations.current.voters.length >> 1, this.copiesMin - 1)
    if (rank < followersNeeded || !this.#isCurrent(raft)) return false
    if (raft.leading!.transferee !== noMember) return false
    const newBytes = this.#appendedBytes - this.#followers[rank]!.sentBytes
    // Without new bytes, the leader is repeating a message that was lost.
    if (newBytes === 0 || newBytes >= gatheringPace.bytesMax) return false
    // `out.tick` timers fire together, so the messages of all the thread's partitions share one socket write.
    if (!this.#isTimerSet) out.tick(gatheringPace.waitMsMax, gatheringDue)
    this.#isTimerSet = true
    return true
  }

  /** Ends the delay: each follower is sent its waiting batches as soon as its in-flight limit allows. */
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

  /** Moves a follower ahead of those that have acknowledged less. */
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
