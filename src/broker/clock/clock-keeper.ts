/**
 * Decides which dates the {@link GuardedClock} shows, from the machine's clock and those of the other brokers. Each
 * broker has one, on thread 0. Every date here is an offset from the monotonic time, which only a jump changes.
 *
 * Once a broker follows its peers' clocks, its own must come within half a minute to count again, so that it cannot
 * waver at the tolerance. Without peers, the broker keeps the correction until its clock jumps again or comes close, or
 * it restarts.
 */
import type { ClockResponse, ComparedClock } from '../../actors/controller/clock-exchange.ts'
import { assert } from '../../base/assert.ts'
import type { Clock } from '../../base/clock.ts'
import type { MemberId } from '../../base/ids.ts'
import { clockToleranceMs, deliveryWaitMs } from '../../base/timing/dates.ts'
import { type Agreement, agreementOf, agrees } from './agreement.ts'
import type { LastRun } from './clock-file.ts'
import { DateGaps } from './date-gaps.ts'
import { DeletionWaits } from './deletion-waits.ts'
import { Floor } from './floor.ts'
import { ClockMode, ClockWord, isControlledByTest } from './guarded-clock.ts'
import { PeerClocks } from './peer-clocks.ts'

/** After a start or a jump, the date stays as it was for this many ticks, unless the peers respond sooner. */
const patienceTicks = 5
/** A difference is reported once it has lasted this many ticks, because clocks that jump together do so in turn. */
const differenceTicks = 5
/** How long a starting broker waits for a majority's clocks before it reports ready. */
const readyMsMax = 1000
/** For this long after a backward jump, deliveries follow a forward jump that undoes it without waiting. */
const returnMsMax = 3_600_000

export interface ClockKeeperOptions {
  readonly machine: Clock
  readonly words: SharedArrayBuffer
  readonly deletionWaitMs: number
  /** Whether the broker may have peers. The controller then names them soon after the start. */
  readonly isClustered: boolean
  readonly lastRun: LastRun | undefined
  /** A clock that shows an earlier date is wrong, once a later one is known. By default, any date is possible. */
  readonly earliestMs?: number
}

export class ClockKeeper implements ComparedClock {
  readonly #machine: Clock
  readonly #words: Float64Array
  readonly #waits: DeletionWaits
  readonly #floor: Floor
  readonly #gaps: DateGaps
  readonly #peerClocks = new PeerClocks()
  /** The brokers with which clocks are compared, or undefined until they are known. */
  #peers: readonly MemberId[] | undefined
  #comparingSince = Infinity
  #agreement: Agreement | undefined
  /** The machine's clock at the last decision. */
  #own: number
  /** The date that a majority has last agreed on. */
  #confirmed: number | undefined
  /** The date by which the last run deleted, in milliseconds since 1970. */
  readonly #passedMs: number
  /** That date plus the time since the start. */
  readonly #resumed: number
  /** The date by which a majority has deleted. It outlasts that majority, so one peer can tell a returning broker. */
  #majorityExpiry = -Infinity
  #wall: number
  #due: number
  /** The monotonic time at which deliveries follow a forward jump, or Infinity if there is none. */
  #jumpEndsAt = Infinity
  #beforeBackwardJump = { due: 0, at: -Infinity }
  /** Whether the date follows other clocks. That lasts while the peers are silent, unless the own clock jumps again. */
  #isCorrected = false
  /** Whether the date has yet to be compared since the start. Until then it is the one at which the last run ended. */
  #isStarting = true
  #isEstimate = false
  #wasTrusted = false
  #patienceLeft = patienceTicks
  #differenceTicks = 0
  #tickedAt: number

  constructor ({ machine, words, deletionWaitMs, isClustered, lastRun, earliestMs = -Infinity }: ClockKeeperOptions) {
    const now = this.#tickedAt = machine.monotonicMs()
    this.#machine = machine
    this.#words = new Float64Array(words)
    this.#waits = new DeletionWaits(deletionWaitMs, lastRun?.waits ?? [])
    this.#peers = isClustered ? undefined : []
    this.#own = machine.wallMs() - now
    this.#wall = this.#due = lastRun === undefined ? this.#own : lastRun.dateMs - now
    this.#passedMs = (lastRun?.dateMs ?? -Infinity) - this.#waits.lagMs
    this.#resumed = this.#passedMs - now
    // An operator who is sure of the clock starts the broker without a wait, which also lowers the floor.
    const isSure = deletionWaitMs === 0 || isControlledByTest(machine)
    if (isControlledByTest(machine)) earliestMs = -Infinity
    this.#floor = new Floor(isSure ? 0 : this.#passedMs, earliestMs, lastRun?.dateMs)
    this.#words[ClockWord.unsetBeforeMs] = this.#floor.unsetBeforeMs
    this.#words[ClockWord.machineOffset] = Infinity
    this.#gaps = new DateGaps(lastRun?.gaps ?? [])
    this.#decide()
  }

  /** What the next start must know. */
  get lastRun (): LastRun {
    const now = this.#machine.monotonicMs()
    const dateMs = now + this.#due
    // The time of an estimate is saved as a jump that still waits. Otherwise each restart would raise the floor.
    const mayBeRight = this.#floor.isStale && now + this.#own >= this.#floor.unsetBeforeMs
    const keepsFloor = mayBeRight && this.#isEstimate && this.#confirmed === undefined
    return { dateMs, waits: this.#waits.atLeast(keepsFloor ? dateMs - this.#floor.passedMs : 0), gaps: this.#gaps.all }
  }

  /** Whether the broker goes on from its last date, because all clocks that it knows of are behind that. */
  get isEstimate (): boolean {
    return this.#isEstimate
  }

  /** Whether deliveries or deletions wait for a jump. */
  get isWaiting (): boolean {
    return this.#jumpEndsAt !== Infinity || this.#waits.lagMs > 0
  }

  /** How far the machine's clock is ahead of the clocks that contradict it, or 0 if none has done so for long. */
  get differenceMs (): number {
    return this.#differenceTicks < differenceTicks ? 0 : this.#presentDifferenceMs
  }

  get #presentDifferenceMs (): number {
    if (this.#isEstimate) return this.#own - Math.max(this.#wall, this.#floor.earliestMs - this.#tickedAt)
    return this.#own - (this.#isCorrected ? this.#wall : this.#agreement?.dispute?.farthest ?? this.#own)
  }

  get isWrong (): boolean {
    return this.#isCorrected && !this.#isEstimate && this.differenceMs !== 0
  }

  get isCompared (): boolean {
    if (this.#hasMajority || this.#comparingSince === Infinity) return true
    return this.#machine.monotonicMs() - this.#comparingSince >= readyMsMax
  }

  get waitsForJump (): boolean {
    return !this.#hasMajority || this.#isCorrected || !this.read().isConfirmed
  }

  get #expiry (): number {
    return Math.min(this.#due - this.#waits.lagMs, this.#agreement?.dispute?.forDeletions ?? Infinity)
  }

  get #brokers (): number {
    return 1 + (this.#peers?.length ?? Infinity)
  }

  get #hearsMajority (): boolean {
    return 2 * (1 + this.#peerClocks.all.length) > this.#brokers
  }

  get #hasMajority (): boolean {
    return this.#agreement !== undefined && this.#agreement.dispute === undefined
  }

  read (): Pick<ClockResponse, 'wallMs' | 'isConfirmed'> {
    const wallMs = this.#machine.wallMs()
    const own = wallMs - this.#machine.monotonicMs()
    return { wallMs, isConfirmed: agrees(own, this.#confirmed ?? Infinity) && agrees(own, this.#due) }
  }

  readDates (): Pick<ClockResponse, 'expiryMs' | 'majorityExpiryMs' | 'estimateMs'> {
    const now = this.#machine.monotonicMs()
    // Peers deliver by an estimate at once, so it must not hold a jump for which this broker still waits.
    const estimate = this.#floor.isStale && { estimateMs: now + this.#due }
    return { expiryMs: now + this.#expiry, majorityExpiryMs: Math.max(0, now + this.#majorityExpiry), ...estimate }
  }

  compareWith (peers: readonly MemberId[]): void {
    if (peers.length > 0) this.#comparingSince = Math.min(this.#comparingSince, this.#machine.monotonicMs())
    this.#peers = peers
    this.#decide()
  }

  heard (member: MemberId, response: ClockResponse): void {
    if (this.#peers?.includes(member) !== true) return
    this.#peerClocks.record(member, response, this.#machine.monotonicMs())
    this.#decide()
  }

  /** Call it once a second. */
  tick (): void {
    const now = this.#machine.monotonicMs()
    // Time without a clock proves no jump right.
    if (!this.#isEstimate) this.#waits.pass(now - this.#tickedAt)
    this.#tickedAt = now
    this.#peerClocks.tick(this.#peers ?? [])
    this.#patienceLeft--
    this.#decide()
    // Without a majority nothing is stamped, and a gap would keep what the others have stored with the true date.
    if (this.#awaitsDate(now + this.#wall) && this.#hearsMajority) this.#gaps.open(now + this.#wall)
    this.#differenceTicks = this.#presentDifferenceMs === 0 ? 0 : this.#differenceTicks + 1
  }

  checkInvariants (): void {
    const [wall, due, expiry] = this.#words.subarray(ClockWord.wallOffset, ClockWord.expiryOffset + 1)
    assert(expiry! <= due! && due! <= wall!, 'deletions follow deliveries, and those follow timestamps')
    assert(this.#majorityExpiry <= expiry!, 'a broker vouches only for a date by which it deletes itself')
    assert(!this.#isEstimate || !this.#hasMajority, 'no majority confirms an estimate')
    const mayWait = this.#jumpEndsAt !== Infinity || this.#agreement?.dispute !== undefined
    assert(wall === due || mayWait, 'deliveries wait only for a jump, or while clocks disagree')
  }

  #decide (): void {
    const now = this.#machine.monotonicMs()
    this.#readOwn(now)
    const [own, peers, brokers, passed] = [this.#own, this.#peerClocks.all, this.#brokers, this.#passedMs - now]
    const known = { confirmed: this.#confirmed, passed, isCorrected: this.#isCorrected }
    const isTrusted = isControlledByTest(this.#machine)
    const voters = this.#floor.judge(peers, { now, own, ...known })
    // A date in 1970 was confirmed only for want of a later one.
    if (now + (this.#confirmed ?? Infinity) < this.#floor.earliestMs) known.confirmed = this.#confirmed = undefined
    const estimate = this.#floor.isStale && !isTrusted ? this.#wall : undefined
    // An estimate is no correction by other brokers, so it does not outlast its reason.
    if (this.#isEstimate && estimate === undefined) known.isCorrected = this.#isCorrected = false
    const unset = { before: this.#floor.earliestMs - now, standIn: this.#resumed }
    const agreement = this.#agreement = agreementOf({ own, peers, voters, estimate, brokers, unset, ...known })
    if (agreement !== undefined) this.#isCorrected = agreement.chosen !== own
    const stays = this.#isCorrected || (this.#patienceLeft > 0 && !agrees(own, this.#wall))
    const wall = agreement?.chosen ?? (stays ? this.#wall : own)
    const isUndecided = agreement === undefined && stays
    if (!isUndecided) this.#isEstimate = agreement?.isEstimate === true
    if (!isUndecided && !this.#awaitsDate(now + wall)) {
      this.#gaps.close(now + this.#wall, now + wall)
      if (this.#hasMajority) this.#gaps.endBy(now + wall)
    }
    // The true date may also arrive as the estimate of a peer that has heard it first.
    if (this.#isEstimate && !agrees(wall, this.#wall)) this.#gaps.close(now + this.#wall, now + wall)
    // A further jump gets a wait of its own.
    if (!agrees(wall, this.#wall)) this.#jumpEndsAt = Infinity
    this.#wall = wall
    if (this.#hasMajority || agrees(wall, this.#confirmed ?? Infinity)) this.#confirmed = wall
    // The jump from a test's fake date back to the real one counts at once too.
    if (isTrusted || this.#wasTrusted) this.#due = this.#wall
    this.#wasTrusted = isTrusted
    // After a start, a later date usually means that the broker was down, so due messages must not wait.
    const isDowntime = this.#isStarting && this.#hearsMajority
    if (isDowntime && (this.#hasMajority || this.#patienceLeft <= 0)) this.#isStarting = false
    // A dispute holds deliveries back without putting their date back, or its end would count as a jump.
    const target = Math.max(agreement?.dispute?.forDeliveries ?? wall, Math.min(this.#due, wall))
    // They need not wait for a date that the peers deliver by. A successor would find this broker's due times overdue.
    const alike = peers.filter(({ offsetMs }) => agrees(offsetMs, target))
    const isInUse = this.#isEstimate || (alike.length > 0 && alike.every(({ isConfirmed }) => isConfirmed))
    this.#moveDue(target, now, isDowntime || isInUse)
    this.#followDeletions(brokers)
    this.#share(isTrusted, brokers)
    const restsOnLastRun = (this.#isEstimate || isUndecided) && this.#confirmed === undefined
    const machine = restsOnLastRun ? this.#floor.likeliest(peers, { now, own }, wall) : Infinity
    // A clock that is set beyond the estimate goes on as it was, until deliveries follow the jump.
    const isJumping = this.#jumpEndsAt !== Infinity || (machine > wall && machine !== Infinity)
    if (!isJumping) this.#words[ClockWord.machineOffset] = machine
  }

  #awaitsDate (wallMs: number): boolean {
    return this.#isEstimate || wallMs < this.#floor.unsetBeforeMs
  }

  #readOwn (now: number): void {
    const own = this.#machine.wallMs() - now
    if (agrees(own, this.#wall, clockToleranceMs / 2)) this.#isCorrected = false
    if (!agrees(own, this.#own)) {
      this.#peerClocks.reset(now)
      this.#isCorrected = false
      this.#patienceLeft = patienceTicks
    }
    this.#own = own
  }

  /** Lets the date of deliveries move to `target`, unless a forward jump must wait. */
  #moveDue (target: number, now: number, isCertain: boolean): void {
    const ms = target - this.#due
    if (ms < -clockToleranceMs) this.#beforeBackwardJump = { due: this.#due, at: now }
    const isReturn = now - this.#beforeBackwardJump.at <= returnMsMax &&
      agrees(target, this.#beforeBackwardJump.due)
    if (ms > clockToleranceMs && !isCertain && !isReturn && now < this.#jumpEndsAt) {
      this.#jumpEndsAt = Math.min(this.#jumpEndsAt, now + deliveryWaitMs)
      return
    }
    this.#jumpEndsAt = Infinity
    this.#due = target
    this.#waits.moved(ms)
  }

  /** A wait saves nothing that a majority has deleted, and would fill the disk of a broker that catches up. */
  #followDeletions (brokers: number): void {
    const date = Math.max(this.#majorityExpiry, this.#peerClocks.majorityExpiry(this.#expiry, brokers))
    this.#waits.limit(this.#due - date)
    this.#majorityExpiry = Math.min(date, this.#expiry)
  }

  #share (isTrusted: boolean, brokers: number): void {
    const words = this.#words
    this.#gaps.share(words.subarray(ClockWord.gaps))
    words[ClockWord.estimatedFromMs] = this.#gaps.openedMs
    words[ClockWord.earliestMs] = this.#floor.earliestMs
    words[ClockWord.expiryOffset] = this.#expiry
    const dispute = this.#agreement?.dispute
    // A dispute that holds deliveries back can end at any moment, so a new delay must count from the later date.
    const isHeld = dispute !== undefined && !agrees(dispute.forDeliveries, this.#wall)
    words[ClockWord.jumpEndsAt] = isHeld ? -Infinity : this.#jumpEndsAt
    words[ClockWord.dueOffset] = Math.min(this.#due, dispute?.forDeliveries ?? Infinity)
    words[ClockWord.wallOffset] = this.#wall
    const mode = this.#isCorrected ? ClockMode.corrected : brokers === 1 ? ClockMode.alone : ClockMode.compared
    words[ClockWord.mode] = isTrusted ? ClockMode.trusted : this.#isEstimate ? ClockMode.estimated : mode
  }
}
