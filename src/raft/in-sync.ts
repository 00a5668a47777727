/**
 * Decides whether a follower is in sync, which means that it has the data. Metadata, the choice of leaders, throttles,
 * `min.insync.replicas` and the readiness probe all go by this. Elections and commits do not.
 *
 * ```
 *              holds all earlier terms         down, lost entries, lagged too long
 *   inherited ------------------------> in --------------------------------------> out
 *       |                                ^                                         | ^
 *       |                                +-- holds what was committed at its ------+ |
 *       |                                    return, and is caught up                |
 *       +------------ down, stays behind, or an election timeout has passed ---------+
 * ```
 */
import type { MemberId, Offset } from '../base/ids.ts'

/** What a member knows about its group's in-sync set, in any role. */
export class InSyncSet {
  /** A follower leaves the set when it has not been caught up for this many ticks. */
  readonly lagTicksMax: number
  /** The set that a leader last announced, without the members that have been down since. A new leader inherits it. */
  announced: readonly MemberId[] = []
  /** Grows whenever the standing of a follower changes, so that nothing has to compare sets at each tick. */
  version = 0

  constructor (lagTicksMax = Infinity) {
    this.lagTicksMax = lagTicksMax
  }

  wentDown (member: MemberId): void {
    if (this.announced.includes(member)) this.announced = this.announced.filter(other => other !== member)
  }
}

/** The parts of the leading member that a follower's standing depends on. */
interface Leading {
  readonly inSync: InSyncSet
  readonly highWatermark: Offset
  readonly log: { readonly endOffset: Offset }
  readonly timing: { readonly heartbeatTicks: number, readonly electionTicks: number }
  isDown(member: MemberId): boolean
}

/** Commits can no longer count on a follower that has been behind for this many election timeouts. */
const stalledTimeouts = 4

/** Where one follower stands with the leader of one term. */
export class Standing {
  readonly #raft: Leading
  readonly #member: MemberId
  #state: 'inherited' | 'in' | 'out'
  /** The leader's log end when it began to track the follower. Earlier leaders committed nothing beyond it. */
  readonly #firstEnd: Offset
  /** What was committed when the follower returned; undefined while it is away. */
  #joinsAt: number | undefined
  #inheritedTicks: number
  #isStalled = false

  constructor (raft: Leading, member: MemberId) {
    this.#raft = raft
    this.#member = member
    this.#firstEnd = raft.log.endOffset
    this.#inheritedTicks = raft.timing.electionTicks
    if (raft.isDown(member)) this.#state = 'out'
    else if (this.#firstEnd === 0) this.#state = 'in'
    else this.#state = raft.inSync.announced.includes(member) ? 'inherited' : 'out'
  }

  get isInSync (): boolean {
    return this.#state !== 'out'
  }

  /** Whether commits can count on the follower. One whose disk has stalled stays in sync for much longer. */
  get keepsUp (): boolean {
    return this.isInSync && !this.#isStalled
  }

  /**
   * Takes note of a response which shows that the follower holds the log up to `end`. Only a response lets it join,
   * because it may have lost what it acknowledged before it went away.
   */
  holds (end: Offset, isCaughtUp: boolean): void {
    if (this.#state === 'inherited' && end >= this.#firstEnd) this.#state = 'in'
    // The response of a member that is reported down may come from a process that has ended since.
    if (this.#state !== 'out' || this.#raft.isDown(this.#member)) return
    this.#joinsAt ??= Math.max(this.#raft.highWatermark, this.#firstEnd)
    if (end < this.#joinsAt || !isCaughtUp) return
    this.#state = 'in'
    this.#raft.inSync.version++
  }

  /**
   * Takes note that the follower's log matches at most up to `end`. Under load, an election finds most followers a few
   * batches short, so one that lacks committed entries has two heartbeat intervals to get them.
   */
  endsAt (end: Offset): void {
    if (end >= this.#raft.highWatermark) return
    this.#inheritedTicks = Math.min(this.#inheritedTicks, 2 * this.#raft.timing.heartbeatTicks)
  }

  passed (ticks: number, behindTicks: number): void {
    const { inSync, timing } = this.#raft
    const isStalled = behindTicks >= stalledTimeouts * timing.electionTicks
    if (isStalled !== this.#isStalled) inSync.version++
    this.#isStalled = isStalled
    if (this.#state === 'inherited' && (this.#inheritedTicks -= ticks) <= 0) this.leave()
    if (this.isInSync && behindTicks >= inSync.lagTicksMax) this.leave()
  }

  leave (): void {
    if (this.isInSync) this.#raft.inSync.version++
    this.#state = 'out'
    this.#joinsAt = undefined
  }
}
