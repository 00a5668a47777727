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

/** Simulations lower these, so that little traffic reaches every case. */
export const gatheringPace = {
  /** A slower partition saves little, so all its followers compete for the lowest latency. */
  bytesPerMsMin: 2048,
  /** A message with one more batch still fits into one read of a socket, and into one frame of a ring. */
  bytesMax: 192 * 1024,
  /** A commit takes this much longer, once, when the quickest follower stalls. */
  waitMsMax: 20
}

export interface GatheringDue extends Message {
  readonly kind: 'gathering-due'
}
const gatheringDue: GatheringDue = { kind: 'gathering-due' }

interface Follower {
  readonly member: MemberId
  acknowledged: Offset
  /** The value of `#appendedBytes` when the follower was last sent the end of the log; -Infinity if it is due. */
  sentBytes: number
}

export class Gathering {
  /** The copies that an acknowledgement needs, if they are more than a majority: `min.insync.replicas`. */
  copiesMin = 0
  /** The followers in the order in which they acknowledged the newest entries. Empty unless the stream is fast. */
  #followers: Follower[] = []
  #term = 0
  #version = 0
  #appendedBytes = 0
  #bytesAtTick = 0
  #isTimerSet = false

  appended (bytes: number): void {
    this.#appendedBytes += bytes
  }

  /** Starts or stops gathering, by the rate since the previous tick. */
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

  /** Returns whether the follower's batches should wait. If so, {@link GatheringDue} will end the wait. */
  holds (member: MemberId, raft: Raft, out: Outbox): boolean {
    const rank = this.#rankOf(member)
    const followersNeeded = Math.max(raft.configurations.current.voters.length >> 1, this.copiesMin - 1)
    if (rank < followersNeeded || !this.#isCurrent(raft)) return false
    if (raft.leading!.transferee !== noMember) return false
    const newBytes = this.#appendedBytes - this.#followers[rank]!.sentBytes
    // Without new bytes, the leader is repeating a message that was lost.
    if (newBytes === 0 || newBytes >= gatheringPace.bytesMax) return false
    // Ticks coincide, so the messages of all the thread's partitions share one write.
    if (!this.#isTimerSet) out.tick(gatheringPace.waitMsMax, gatheringDue)
    this.#isTimerSet = true
    return true
  }

  /** Sends what has gathered, or as soon as the follower has room for another message in flight. */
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
