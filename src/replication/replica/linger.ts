/**
 * Lets a leader send fewer and larger messages to the followers that a commit does not wait for. Waking a follower and
 * syncing its disk cost more than the batches in a small message, and a group of three needs only one follower's
 * acknowledgement. See decision 27 in docs/internals/decisions/README.md.
 *
 * ```
 *   quick follower   | a | b | c | d | e | f |      gets each batch at once, and commits it
 *   other follower           | a b c |       | d e f |      after enough bytes or time, or if a commit is late
 * ```
 * Raft sees only a message that leaves later, so safety does not depend on anything here.
 *
 * A broker loses its place if it makes a commit late, stops, or is clearly slower than one whose batches are held.
 * Holding batches for 20 ms merges nothing under an ordinary load, and 500 ms saves little. Allowing one message in
 * flight instead of two gave no gain.
 */
import { assert } from '../../base/assert.ts'
import type { Effect, EffectSink, Message, Post } from '../../base/effect.ts'
import type { MemberId } from '../../base/ids.ts'
import { isJoint, noMember } from '../raft/configuration.ts'
import type { Leader } from '../raft/leader.ts'
import type { Progress } from '../raft/progress.ts'
import type { Raft } from '../raft/raft.ts'
import type { ReplicaOptions } from './options.ts'
import { type BrokerSpeed, lingerTuning } from './pacing/broker-speed.ts'
import type { Holder } from './pacing/thread-linger.ts'

export interface LingerDue extends Message {
  readonly kind: 'gathering-due'
}
const lingerDue: LingerDue = { kind: 'gathering-due' }

/** One voter's copy of the log. */
interface Copy {
  /** Undefined for the leader's own. */
  readonly progress: Progress | undefined
  readonly speed: BrokerSpeed
  /** The batches below this offset are not held, whether they were sent and lost or still wait for the link. */
  dueEnd: number
  /** The end of the batches that are being timed, or Infinity, and when they were sent. */
  timedEnd: number
  timedAt: number
}

const endOf = ({ progress }: Copy, raft: Raft): number => progress?.match ?? raft.log.durableEnd

/** Whether a follower has nothing to do but store the newest batches. */
const isSteady = ({ state, whole, match, syncStatus }: Progress, { leading, configurations }: Raft): boolean =>
  state === 'replicate' && whole && syncStatus.isInSync && syncStatus.isCaughtUp &&
  match > Math.max(leading!.termStart, configurations.offset)

export class Linger implements Holder, Effect {
  /** The value of `min.insync.replicas`, which matters if a write needs more copies than a majority. */
  copiesMin = 0
  lateAt = Infinity
  dueAt = Infinity
  /** The high watermark that is due by {@link lateAt}. */
  #watchedEnd = 0
  readonly #options: ReplicaOptions
  /** The leader's copy comes first. They belong to the leader and the configuration below. */
  #copies: Copy[] = []
  #leader: Leader | undefined
  #version = 0
  /** Whether batches were held since the last release. */
  #isHolding = false
  /** The same since the last call of {@link takeCalm}. */
  #hasHeld = false
  #post: Post | undefined

  constructor (options: ReplicaOptions) {
    this.#options = options
  }

  /** Implements {@link RaftIo.holds}. */
  holds (member: MemberId, raft: Raft, out: EffectSink): boolean {
    if (!this.#mayHold(raft)) return false
    const thread = this.#options.linger!
    const now = thread.clock.monotonicMs()
    const progress = raft.leading!.progress.get(member)!
    const copy = this.#copyOf(progress, raft)
    const { endOffset } = raft.log
    this.#time(this.#copies[0]!, raft, now)
    // A follower's consumers would wait, and in a log that is not synced at once, each copy makes a loss less likely.
    const isUrgent = raft.io.links!.hasFollowerReads || this.#options.log.config.flush !== 'always'
    const { backlogBytes } = progress.inflights
    const mayWait = progress.next >= copy.dueEnd && backlogBytes < lingerTuning.bytesMax &&
      (!isUrgent || backlogBytes >= lingerTuning.urgentBytesMin) && isSteady(progress, raft)
    const limitMs = mayWait ? this.#commitMsWithout(copy, raft, now) : Infinity
    if (limitMs === Infinity) {
      copy.dueEnd = endOffset
      this.#time(copy, raft, now)
      return false
    }
    if (raft.highWatermark < endOffset && now + limitMs < this.lateAt) {
      this.lateAt = now + limitMs
      this.#watchedEnd = endOffset
    }
    if (isUrgent) this.dueAt = Math.min(this.dueAt, now + lingerTuning.urgentWaitMsMax)
    if (this.#post === undefined) out.effect(this)
    else thread.hold(this, now)
    this.#isHolding = this.#hasHeld = true
    return true
  }

  /** The first hold is an effect, because only an effect learns how to post to the actor. */
  run (post: Post): void {
    const thread = this.#options.linger!
    this.#post = post
    thread.hold(this, thread.clock.monotonicMs())
  }

  release (): void {
    this.#post!<LingerDue>(lingerDue)
  }

  /** Sends the held batches, as soon as each follower's in-flight limit allows. */
  flush (raft: Raft): void {
    if (!this.#isHolding) return
    const now = this.#options.linger!.clock.monotonicMs()
    for (const copy of this.#copies) {
      const isToBlame = now >= this.lateAt && copy.progress?.isHeld !== true && endOf(copy, raft) < this.#watchedEnd
      if (isToBlame) copy.speed.failed(now)
      copy.dueEnd = raft.log.endOffset
    }
    this.#isHolding = false
    this.lateAt = this.dueAt = Infinity
    raft.leading?.replicate()
  }

  /** Returns whether batches were held since the last call, and no member has a fault that the leader must time. */
  takeCalm (raft: Raft): boolean {
    if (!this.#hasHeld) return false
    this.#hasHeld = false
    return this.#leader !== undefined && this.#mayHold(raft) && raft.io.isUnfit?.(raft.self) !== true &&
      this.#copies.every(({ progress }) => progress === undefined || isSteady(progress, raft))
  }

  /** Ceases to rely on a member whose broker is down or stopping. */
  avoid (member: MemberId): void {
    const { linger: thread, self } = this.#options
    thread?.speedOf(member, self).failed(thread.clock.monotonicMs())
    thread?.releaseAll()
  }

  /** Runs after every event, and so sees each acknowledgement, commit and change of the group. */
  settle (raft: Raft): void {
    if (this.#leader === undefined) return
    for (const copy of this.#copies) {
      if (endOf(copy, raft) < copy.timedEnd) continue
      copy.timedEnd = Infinity
      copy.speed.stored(copy.timedAt, this.#options.linger!.clock.monotonicMs())
    }
    if (!this.#isCurrent(raft)) {
      this.#leader = undefined
      this.#copies = []
      this.flush(raft)
    } else if (this.#isHolding && !this.#mayHold(raft)) this.flush(raft)
    else if (this.lateAt < Infinity && raft.highWatermark >= this.#watchedEnd) {
      this.lateAt = Infinity
      // This asks `holds` again, which then watches the later batches.
      if (raft.highWatermark < raft.log.endOffset) raft.leading!.replicate()
    }
  }

  checkInvariants (leader: Leader | undefined): void {
    const isHeld = leader?.progress.values().some(progress => progress.isHeld) === true
    assert(!isHeld || this.#isHolding, 'held batches will be released')
    assert(this.#isHolding || this.lateAt === Infinity, 'commits are watched only while batches are held')
  }

  /** Nothing is held in a group with its own short timers, or while the group changes. */
  #mayHold ({ leading, io, configurations: { current } }: Raft): boolean {
    return this.#options.linger !== undefined && io.links !== undefined &&
      current.voters.length > Math.max(2, this.copiesMin) && current.learners.length === 0 && !isJoint(current) &&
      leading!.transferee === noMember && current.voters.includes(this.#options.self)
  }

  /** Returns the time within which the copies that come before `spare` should commit, or Infinity if too few do. */
  #commitMsWithout (spare: Copy, raft: Raft, now: number): number {
    let missing = Math.max((this.#copies.length >> 1) + 1, this.copiesMin)
    let limitMs = 0
    for (const { progress, speed } of this.#copies) {
      if (progress !== undefined && !speed.precedes(spare.speed)) continue
      if (speed.isSlowerThan(spare.speed)) {
        if (spare.speed.isPrompt(now) && now >= spare.speed.demotedAt + lingerTuning.barMs) speed.demotedAt = now
      } else if (
        speed.isPrompt(now) &&
        (progress === undefined || (isSteady(progress, raft) && progress.syncStatus.isDependable))
      ) {
        missing--
        limitMs = Math.max(limitMs, speed.limitMs)
      }
    }
    return missing > 0 ? Infinity : limitMs
  }

  #time (copy: Copy, raft: Raft, now: number): void {
    if (copy.timedEnd < Infinity || endOf(copy, raft) === raft.log.endOffset) return
    // The time of a follower that catches up says nothing about its broker.
    if (copy.progress?.syncStatus.isInSync === false) return
    copy.timedEnd = raft.log.endOffset
    copy.timedAt = now
  }

  #copyOf (progress: Progress, raft: Raft): Copy {
    if (!this.#isCurrent(raft)) {
      const { self, leading, configurations } = raft
      this.#leader = leading
      this.#version = configurations.version
      this.#copies = [undefined, ...leading!.progress.values()].map(one => ({
        progress: one,
        speed: this.#options.linger!.speedOf(one?.member ?? self, self),
        dueEnd: 0,
        timedEnd: Infinity,
        timedAt: 0
      }))
    }
    let index = 1
    while (this.#copies[index]!.progress !== progress) index++
    return this.#copies[index]!
  }

  #isCurrent (raft: Raft): boolean {
    return raft.leading === this.#leader && raft.configurations.version === this.#version
  }
}
