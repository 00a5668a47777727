/**
 * Defines the state of a replica. Elections and commits do not depend on it.
 *
 * | a follower is | if | which decides |
 * |---|---|---|
 * | caught up | it trails the leader by no more than its link and disk explain; see {@link Lag} | the rest |
 * | able to append | it does not ignore appends, as it does on a full disk | the rest |
 * | in sync | it is live, able to append, and was caught up lately | metadata, throttles, readiness |
 * | dependable | it is in sync, and its broker is fit | changes of membership, follower reads |
 *
 * ```
 *              holds all earlier terms     down, lost entries, cannot append, lagged too long
 *   inherited ------------------------> in --------------------------------------> out
 *       |                                ^                                         | ^
 *       |                                +-- holds what was committed at its ------+ |
 *       |                                    return, and is caught up                |
 *       +------------ down, stays behind, or an election timeout has passed ---------+
 * ```
 */
import type { MemberId, Offset } from '../../base/ids.ts'
import { Lag } from './lag.ts'

/** What a member knows about its group's in-sync set, in any role. */
export class InSyncSet {
  /** A follower leaves the set when it has not been caught up for this many ticks. */
  readonly lagTicksMax: number
  /** The set that a leader last announced, without the members that have been down since. A new leader inherits it. */
  announced: readonly MemberId[] = []
  /** Grows whenever the status of a follower changes, so that nothing has to compare sets at each tick. */
  version = 0

  constructor (lagTicksMax = Infinity) {
    this.lagTicksMax = lagTicksMax
  }

  wentDown (member: MemberId): void {
    if (this.announced.includes(member)) this.announced = this.announced.filter(other => other !== member)
  }
}

/** The parts of a member that a replica's state depends on. */
interface Judging {
  readonly self: MemberId
  readonly inSync: InSyncSet
  readonly highWatermark: Offset
  readonly log: { readonly endOffset: Offset, readonly writable: boolean }
  readonly io: { readonly isUnfit?: ((member: MemberId) => boolean) | undefined }
  readonly timing: { readonly heartbeatTicks: number, readonly electionTicks: number }
  isDown(member: MemberId): boolean
}

/** How far the leader has replicated its log to a follower; see {@link Progress}. */
interface Position {
  readonly member: MemberId
  readonly state: 'probe' | 'replicate' | 'reset'
  readonly match: Offset
  readonly next: Offset
  readonly isHeld?: boolean
}

/** Whether a follower is dependable, as far as it knows itself. It may have heard of no in-sync set yet. */
export function isDependable ({ self, inSync: { announced }, log, io }: Judging): boolean {
  return log.writable && (announced.length === 0 || announced.includes(self)) && io.isUnfit?.(self) !== true
}

/** Commits can no longer count on a follower that has been behind for this many election timeouts. */
const stalledTimeouts = 4
/** A follower cannot append if it has ignored this many probes, and stored nothing meanwhile. One may be lost. */
const ignoredProbesMax = 3

/** Whether one follower is in sync and keeps up, as the leader of one term judges it. */
export class SyncStatus {
  /** The ticks by which the follower trailed when it was last caught up, and all ticks since. */
  behindTicks = 0
  readonly #lag: Lag
  readonly #raft: Judging
  readonly #position: Position
  #state: 'inherited' | 'in' | 'out'
  /** The leader's log end when it began to track the follower. Earlier leaders committed nothing beyond it. */
  readonly #firstEnd: Offset
  /** What was committed when the follower returned; undefined while it is away. */
  #joinsAt: number | undefined
  #inheritedTicks: number
  #isStalled = false
  #ignoredProbes = 0

  constructor (raft: Judging, position: Position) {
    const { member } = position
    this.#raft = raft
    this.#position = position
    this.#lag = new Lag(raft.log.endOffset, raft.timing.heartbeatTicks)
    this.#firstEnd = raft.log.endOffset
    this.#inheritedTicks = raft.timing.electionTicks
    if (raft.isDown(member)) this.#state = 'out'
    else if (this.#firstEnd === 0) this.#state = 'in'
    else this.#state = raft.inSync.announced.includes(member) ? 'inherited' : 'out'
  }

  get isCaughtUp (): boolean {
    const { state, match } = this.#position
    // A follower that trails by more would leave the in-sync set between two acknowledgements.
    return state === 'replicate' && 2 * this.#lag.ticksAt(match) < this.#raft.inSync.lagTicksMax
  }

  get isInSync (): boolean {
    return this.#state !== 'out'
  }

  get isDependable (): boolean {
    return this.isInSync && this.#raft.io.isUnfit?.(this.#position.member) !== true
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
    if (isCaughtUp) this.#caughtUp()
    if (this.#state === 'inherited' && end >= this.#firstEnd) this.#state = 'in'
    // The response of a member that is reported down may come from a process that has ended since.
    if (this.#state !== 'out' || this.#raft.isDown(this.#position.member)) return
    this.#joinsAt ??= Math.max(this.#raft.highWatermark, this.#firstEnd)
    if (end < this.#joinsAt || !isCaughtUp) return
    this.#state = 'in'
    this.#raft.inSync.version++
  }

  /**
   * Takes note that the follower's log matches at most up to `end`. Under load, an election finds most followers a few
   * batches short, so one that lacks committed entries has two heartbeat intervals to get them. A distant one also
   * has two round trips, each as long as it took to say so.
   */
  endsAt (end: Offset): void {
    if (end >= this.#raft.highWatermark) return
    const { electionTicks, heartbeatTicks } = this.#raft.timing
    const roundTripTicks = electionTicks - this.#inheritedTicks
    this.#inheritedTicks = Math.min(this.#inheritedTicks, 2 * (heartbeatTicks + roundTripTicks))
  }

  /** Takes note that the follower has acknowledged more of the log. */
  advanced (): void {
    this.#ignoredProbes = 0
    this.#lag.acknowledged(this.#position.match, this.#position.next, this.#offeredEnd())
  }

  /**
   * Takes note that the follower has answered a heartbeat, but not the probe before it. A follower that cannot append
   * drops appends in silence, so this tells it from a distant one without a timeout.
   */
  ignoredProbe (): void {
    if (this.#ignoredProbes < ignoredProbesMax) this.#ignoredProbes++
    if (this.#ignoredProbes === ignoredProbesMax) this.leave()
  }

  slept (): void {
    this.#lag.slept()
  }

  /** Takes note that a heartbeat interval has passed. */
  passed (ticks: number): void {
    const { inSync, timing } = this.#raft
    if (this.isCaughtUp) this.#caughtUp()
    else this.behindTicks += ticks
    this.#lag.passed(ticks, this.#position.match, this.#offeredEnd())
    const { behindTicks } = this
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
    this.#lag.reset()
  }

  /** A follower does not trail by the batches that the leader holds back. */
  #offeredEnd (): Offset {
    return this.#position.isHeld === true ? this.#position.next : this.#raft.log.endOffset
  }

  #caughtUp (): void {
    this.#ignoredProbes = 0
    const ticks = this.#lag.ticksAt(this.#position.match)
    // A follower that sets the pace of the commits is caught up without steady rounds.
    this.behindTicks = ticks === Infinity ? 0 : ticks
  }
}
