/**
 * Grants, renews and ends the locks on a window's records, and decides what becomes of a record that has failed.
 *
 * A lock *expires* if it ends without an acknowledgement. If every member needs longer than the lock, each accept
 * would find that another member has had the record. So after {@link slowExpiries} expiries, a refused accept keeps the
 * record for its latest holder, for one duration per delivery, up to 32.
 *
 * In an ordered group, a member whose lock has expired is *barred* from that record for a while, because its late
 * acknowledgement would end its next lock. One bar for each record is enough, because it ends before the next holder's
 * lock could expire. Locks of an earlier session cause none: Java and franz-go drop that session's acknowledgements,
 * and the SDK confirms a repeated delivery with a renewal.
 *
 * A renewal does not extend inherited locks or those of an earlier session, whose acknowledgements clients drop.
 */
import { assert } from '../../../base/assert.ts'
import { backOffMs } from '../../../base/back-off.ts'
import { AcknowledgeType, renews } from '../../../protocol/record/acknowledge-type.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { ShareSettings } from '../../../protocol/domain/group-settings.ts'
import { isSkipHolder } from '../../../protocol/domain/share-skip.ts'
import type { HolderNews } from './holder-news.ts'
import { shareLimits } from './limits.ts'
import { LockDurations } from './lock-durations.ts'
import { lockDurationsMax, type OffsetRanges, type ShareAcquired } from './messages.ts'
import { TakenLocks } from './operator/taken-locks.ts'
import type { ShareClock, ShareEvents, ShareServices } from './io.ts'
import {
  barredMemberOf,
  deliveryCountMax,
  isOwnLock,
  lastHolderOf,
  unbarred,
  finished,
  givenBack,
  type RecordState,
  remainingMsOf,
  shared,
  type Transition,
  unlocked
} from './record-state.ts'
import { noSlot } from './slots.ts'
import { accompanied, isolated, lockExpired, survived } from './turns/suspects.ts'
import type { Window } from './window.ts'

/** Ending locks and back-offs takes a walk over the window, which happens at most this often. */
const sweepMs = 10
/** From this many lock expiries on, a refused accept shows that the work takes longer than a lock for any member. */
const slowExpiries = 2

/** Whether a member may acknowledge a range, may have lost a lock in it, or asks for something it never could. */
const Validity = { valid: 0, lost: 1, wrong: 2 } as const

const finishes = (type: number): boolean =>
  type === AcknowledgeType.accept || type === AcknowledgeType.reject || type === AcknowledgeType.gap

/** What the coordinator last said about the group. */
export interface GroupFacts {
  readonly groupId: string
  readonly settings: ShareSettings
  readonly members: number
  readonly holders: HolderNews
}

export class Locks {
  /** The locks that this leader has granted. Inherited ones do not count, because clients may have dropped them. */
  count = 0
  /** When {@link expire} has work next, or earlier. */
  dueAt = 0
  /** Whether no record may be locked, because the leader is about to change. */
  isDraining = false
  /** The highest offset that has become the head of its key because the record before it failed for good. */
  afterFailureOffset = -1
  /** When a sweep last found a record that waits for longer than any back-off of the group. */
  longWaitAt = -Infinity
  readonly #window: Window
  readonly #group: GroupFacts
  readonly #events: ShareEvents
  readonly #clock: ShareClock
  readonly #countByMember = new Map<string, number>()
  readonly #durations = new LockDurations()
  readonly #taken = new TakenLocks()
  /** The members that were barred from a record at the last sweep. */
  readonly #barred = new Set<string>()
  #holderCheckAt = 0
  #waitsSavedUntil = 0
  /** No back-off has an earlier date. */
  #dueDateMs = Infinity
  #sweptAt = 0

  constructor (window: Window, group: GroupFacts, { events, clock }: ShareServices) {
    this.#window = window
    this.#group = group
    this.#events = events
    this.#clock = clock
    // A window that has moved here from another thread has locks of this leader.
    for (let slot = window.firstSlot; slot < window.touchedEnd; slot++) {
      if (isOwnLock(window.stateAt(slot))) this.#add(window.stateAt(slot).memberId!, 1)
    }
  }

  /** The number of leaders that the duration of a lock allows for. */
  get leaders (): number {
    return this.#durations.leaders
  }

  /** How many more records may be locked. */
  get freeCount (): number {
    return this.isDraining ? 0 : Math.max(0, this.#group.settings.locksMax - this.count)
  }

  countOf (memberId: string): number {
    return this.#countByMember.get(memberId) ?? 0
  }

  remainingMs (state: RecordState, now: number): number {
    return remainingMsOf(state, now, state.dueDateMs && this.#clock.dueMs())
  }

  /** Counts the available records that the member must not get. */
  barredCount (memberId: string): number {
    if (this.#barred.size === 0 || !this.#barred.has(memberId)) return 0
    const { available, firstSlot, touchedEnd, states } = this.#window
    let count = 0
    for (let slot = available.next(firstSlot); slot !== noSlot && slot < touchedEnd; slot = available.next(slot + 1)) {
      if (barredMemberOf(states[slot]!) === memberId) count++
    }
    return count
  }

  /** Locks available slots, which must ascend. */
  grant (
    memberId: string,
    slots: readonly number[],
    now: number,
    openResponses?: number
  ): Pick<ShareAcquired, 'ranges' | 'lapses' | 'postponements'> {
    const window = this.#window
    const { lockMs, isOrdered } = this.#group.settings
    let until = this.#deadline(now + lockMs)
    let firmUntil = 0
    if (isOrdered && openResponses !== undefined) {
      firmUntil = until
      // A client that has reconnected still works on the records of its earlier session.
      until = now + lockMs * this.#durations.countFor(openResponses || Math.sign(this.countOf(memberId)))
    }
    const lock = shared(state => ({
      ...state,
      deliveryCount: Math.min(deliveryCountMax, state.deliveryCount + 1),
      memberId,
      firmUntil,
      until
    }))
    const ranges: number[] = []
    const lapses: number[] = []
    let postponements: number[] | undefined
    let previous = finished
    for (const slot of slots) {
      const offset = window.offsets[slot]!
      const state = lock(window.stateAt(slot))
      window.set(slot, state)
      const isAlike = state.deliveryCount === previous.deliveryCount && state.lockExpiries === previous.lockExpiries &&
        state.postponements === previous.postponements
      if (isAlike && ranges[ranges.length - 2] === offset - 1) ranges[ranges.length - 2] = offset
      else {
        ranges.push(offset, offset, state.deliveryCount)
        if (state.postponements > 0) postponements ??= lapses.map(() => 0)
        postponements?.push(state.postponements)
        lapses.push(state.lockExpiries)
      }
      previous = state
    }
    this.#add(memberId, slots.length)
    this.#events.acquired(slots.length)
    return { ranges, lapses, postponements }
  }

  /**
   * Applies a member's acknowledgements, and returns the error code. If it has lost a lock, only those that finish a
   * record apply: the SDK repeats the others to find the failed one, and a repeated release could end a newer lock.
   * As in Kafka, nothing applies if the member names a record that it never had.
   */
  acknowledge (memberId: string, requested: OffsetRanges, now: number, waits?: readonly number[]): number {
    const ranges = this.#taken.omitFrom(requested, memberId, this.#window)
    const slotsByType: number[][] = []
    let worst: number = Validity.valid
    for (let at = 0; at < ranges.length; at += 3) {
      const type = ranges[at + 2] as AcknowledgeType
      worst = Math.max(worst, this.collect(memberId, ranges[at]!, ranges[at + 1]!, type, slotsByType[type] ??= [], now))
    }
    slotsByType.forEach((slots, type) => {
      if (worst > (finishes(type) ? Validity.lost : Validity.valid)) return
      this.#apply(memberId, slots, type as AcknowledgeType, shared(this.#transitionOf(type as AcknowledgeType, now)))
      if (type === AcknowledgeType.renew && this.#window.stateAt(slots[0]!).firmUntil !== 0) {
        this.#group.holders.renewing.add(memberId)
      }
      if (waits !== undefined && !renews(type)) this.#holdBack(slots, waits, type === AcknowledgeType.giveBack, now)
      this.#events.acknowledged(type as AcknowledgeType, slots.length)
    })
    return worst === Validity.valid ? ErrorCode.NONE : ErrorCode.INVALID_RECORD_STATE
  }

  /** Adds the slots that the member may acknowledge in a range behind `slots`, and returns its {@link Validity}. */
  collect (memberId: string, first: number, last: number, type: AcknowledgeType, slots: number[], now: number): number {
    const window = this.#window
    const before = slots.length
    let worst: number = last < window.end ? Validity.valid : Validity.wrong
    let held: RecordState | undefined
    let late: Transition | undefined
    let slot = before === 0 ? window.slotFrom(first) : window.slotAfter(slots[before - 1]!, first)
    for (; slot < window.slotEnd && window.offsets[slot]! <= last; slot++) {
      const state = window.stateAt(slot)
      // Comparing the states first saves a comparison of strings for most records.
      if (state === held || state.memberId === memberId) {
        held = state
        slots.push(slot)
      } else if (state === finished) continue
      else if (isSkipHolder(state.memberId)) worst ||= Validity.lost
      else if (state.expired === null && state.lockExpiries === 0) worst = Validity.wrong
      else if (!renews(type)) {
        if (lastHolderOf(state) === memberId) slots.push(slot)
        else worst ||= Validity.lost
        late ??= this.#lateTransition(memberId, type, now)
        if (late(state) !== state) window.set(slot, late(state))
      }
    }
    if (type === AcknowledgeType.giveBack) return Validity.valid
    if (renews(type) && !this.#group.settings.canRenew) return Validity.wrong
    // A finished record may be finished again, because clients repeat requests. A parked one passes, and stays parked.
    return finishes(type) || slots.length - before > last - first ? worst : Math.max(worst, Validity.lost)
  }

  /** Returns the effect that an acknowledgement of an expired lock has even if it is refused. */
  #lateTransition (memberId: string, type: AcknowledgeType, now: number): Transition {
    return shared(before => {
      const state = barredMemberOf(before) === memberId ? unbarred(before) : before
      if (!finishes(type) || state.lockExpiries < slowExpiries || (state.memberId ?? lastHolderOf(state)) === null) {
        return state
      }
      // Slow members would take the record from each other forever, so the latest one gets the time to finish it.
      const until = now + Math.min(lockDurationsMax, state.deliveryCount) * this.#group.settings.lockMs
      return until > state.until ? { ...state, until: this.#deadline(until) } : state
    })
  }

  /** Lifts a member's bars, also those that its present locks would cause. */
  sessionOpened (memberId: string): void {
    this.#changeAll(state => {
      if (barredMemberOf(state) === memberId) return unbarred(state)
      return state.memberId === memberId && !state.isOfOldSession ? { ...state, isOfOldSession: true } : state
    })
  }

  /** Ends all locks of a member that has closed its session. */
  releaseAll (memberId: string, now: number): void {
    const window = this.#window
    const slots: number[] = []
    for (let slot = window.firstSlot; slot < window.touchedEnd; slot++) {
      if (window.stateAt(slot).memberId === memberId) slots.push(slot)
    }
    this.#apply(memberId, slots, AcknowledgeType.release, shared(state => this.#failed(state, true, now)))
  }

  /** Sets a record's state for an operator, whichever member holds it. */
  replace (slot: number, state: RecordState): void {
    const before = this.#window.stateAt(slot)
    if (isOwnLock(before)) this.#add(before.memberId!, -1)
    if (isOwnLock(state)) this.#add(state.memberId!, 1)
    if (before.firmUntil !== 0) this.#taken.add(this.#window.offsetAt(slot), before.memberId!)
    // A skip's lock counts no delivery, so the window could take it for a first attempt and keep offering the retry.
    this.#window.retries.put(slot, false)
    this.dueAt = 0
    this.#window.set(slot, state)
  }

  /** Ends the locks, back-offs and bars whose time is over. */
  expire (now: number): void {
    this.#followGroup(now)
    if (this.#dueDateMs < Infinity && this.#dueDateMs <= this.#clock.dueMs()) this.#deadline(this.#sweptAt + sweepMs)
    if (now < this.dueAt) return
    const dateMs = this.#clock.dueMs()
    const window = this.#window
    const expired = new Map<string, number[]>()
    const overdue = new Set<string>()
    const age = shared(before => {
      const state = barredMemberOf(before) !== null && before.expired!.barredUntil <= now ? unbarred(before) : before
      const isDue = state.memberId === null && state.until !== 0 && remainingMsOf(state, now, dateMs) <= 0
      return isDue ? unlocked(state) : state
    })
    this.dueAt = this.#dueDateMs = Infinity
    this.#sweptAt = now
    this.#barred.clear()
    for (let slot = window.firstSlot; slot < window.touchedEnd; slot++) {
      const before = window.stateAt(slot)
      if (before.until === 0 && before.expired === null) continue
      const state = age(before)
      const { memberId, until, firmUntil, dueDateMs } = state
      if (state !== before) window.set(slot, state)
      if (dueDateMs !== 0) this.#dueDateMs = Math.min(this.#dueDateMs, dueDateMs)
      if (barredMemberOf(state) !== null) this.#bar(state.expired!.memberId, state.expired!.barredUntil)
      if (until > now) {
        this.#deadline(firmUntil > now ? firmUntil : until)
        if (firmUntil !== 0 && firmUntil <= now) overdue.add(memberId!)
        if (memberId === null && until - now > shareLimits.backoffMsMax) this.longWaitAt = now
      } else if (memberId === null) continue
      else if (expired.has(memberId)) expired.get(memberId)!.push(slot)
      else expired.set(memberId, [slot])
    }
    for (const [memberId, slots] of expired) {
      this.#apply(memberId, slots, AcknowledgeType.release, shared(state => this.#expired(state, memberId, now)))
      this.#events.expired(slots.length)
    }
    if (overdue.size > 0) this.#checkHolders(overdue, now)
    if (this.longWaitAt === now) this.#saveWaits(now)
    this.#deadline(now + this.#dueDateMs - dateMs)
    this.dueAt = Math.max(this.dueAt, now + sweepMs)
  }

  checkInvariants (): void {
    const window = this.#window
    const counts = new Map<string, number>()
    let count = 0
    for (let slot = window.firstSlot; slot < window.touchedEnd; slot++) {
      const state = window.stateAt(slot)
      const { memberId, until, firmUntil } = state
      const barred = barredMemberOf(state)
      assert(state.deliveryCount >= 0 && state.deliveryCount <= deliveryCountMax, 'a delivery count fits the protocol')
      assert((until === 0 && barred === null) || this.dueAt < Infinity, 'a sweep ends every lock, back-off and bar')
      assert(barred === null || this.#barred.has(barred) || this.dueAt === 0, 'every barred member is known')
      if (state.dueDateMs !== 0) {
        assert(memberId === null && until !== 0, 'only a back-off has a date')
        assert(this.#dueDateMs <= state.dueDateMs || this.dueAt === 0, 'a sweep follows the earliest date')
      }
      if (memberId === null) {
        const hasRemains = firmUntil !== 0 || state.isInherited || state.isRenewed || state.isOfOldSession
        assert(!hasRemains, 'nothing of a lock outlasts it')
      } else assert(until !== 0 && firmUntil <= until, 'a lock has an end, which does not precede its own duration')
      if (!isOwnLock(state)) continue
      assert(window.isHead(slot) || isSkipHolder(memberId), 'a member gets only the first record of a key')
      counts.set(memberId!, (counts.get(memberId!) ?? 0) + 1)
      count++
    }
    assert(this.count === count, 'the count of locks matches the window')
    assert(this.#countByMember.size === counts.size, 'only the members that hold locks have a count')
    for (const [memberId, count] of counts) assert(this.countOf(memberId) === count, "a member's locks are counted")
  }

  /** Replaces the back-off of records whose locks have just ended by the waits that their holder has chosen. */
  #holdBack (slots: readonly number[], pairs: readonly number[], postpones: boolean, now: number): void {
    const window = this.#window
    const waits = new Map<number, number>()
    for (let at = 0; at < pairs.length; at += 2) waits.set(pairs[at]!, Math.min(pairs[at + 1]!, shareLimits.waitMsMax))
    for (const slot of slots) {
      const waitMs = waits.get(window.offsetAt(slot))
      const state = window.stateAt(slot)
      if (waitMs === undefined || state === finished) continue
      const postponements = state.postponements + Number(postpones)
      window.set(slot, this.#waiting({ ...state, postponements }, waitMs, now))
      this.#deadline(now + sweepMs)
    }
  }

  /** Begins a back-off. It gets no date during a clock jump, because a correction would end it early. */
  #waiting (state: RecordState, waitMs: number, now: number): RecordState {
    const isDated = waitMs >= shareLimits.datedWaitMsMin && this.#clock.unconfirmedJump() === undefined
    const dueDateMs = isDated ? this.#clock.dueMs() + waitMs : 0
    if (isDated) this.#dueDateMs = Math.min(this.#dueDateMs, dueDateMs)
    return survived({ ...state, until: waitMs > 0 ? this.#deadline(now + waitMs) : 0, dueDateMs })
  }

  /** Keeps the saved remainder of long waits current, for a next leader that has no date or one that is too early. */
  #saveWaits (now: number): void {
    if (now >= this.#waitsSavedUntil) {
      this.#window.trackedEnd = -1
      this.#window.isUnsaved = true
      this.#waitsSavedUntil = now + shareLimits.backoffMsMax
    }
    this.#deadline(this.#waitsSavedUntil)
  }

  /** Adapts the locks of buffering clients to what the coordinator has reported. */
  #followGroup (now: number): void {
    const { holders, settings: { lockMs } } = this.#group
    // The news of a larger assignment may arrive only with the reply to the save that has granted a lock.
    const addedMs = lockMs * this.#durations.update(holders.leaders, lockMs, now)
    if (addedMs === 0 && holders.unread === undefined) return
    const [gone, renewing] = [new Set(holders.unread?.gone), new Set(holders.unread?.renewing)]
    holders.unread = undefined
    this.#changeAll(state => {
      const { memberId, until, firmUntil } = state
      if (firmUntil === 0) return state
      if (firmUntil <= now && gone.has(memberId!)) return { ...state, until: this.#deadline(now) }
      // A client cannot renew the records in its buffer, so their time stands still while it renews others.
      const waits = renewing.has(memberId!) && !state.isRenewed && !state.isInherited && !state.isOfOldSession
      const end = waits
        ? Math.max(until + shareLimits.holderCheckMs, now + this.#durations.countFor(1) * lockMs)
        : until
      const longer = Math.min(end + addedMs, firmUntil + (lockDurationsMax - 1) * lockMs)
      return longer > until ? { ...state, until: longer } : state
    })
  }

  /** Asks with a save, because a deposed coordinator, which may not know a new member, cannot commit one. */
  #checkHolders (overdue: ReadonlySet<string>, now: number): void {
    if (now >= this.#holderCheckAt) {
      for (const memberId of overdue) this.#group.holders.overdue.add(memberId)
      this.#window.isUnsaved = true
      this.#holderCheckAt = now + shareLimits.holderCheckMs
    }
    this.#deadline(this.#holderCheckAt)
  }

  #expired (state: RecordState, memberId: string, now: number): RecordState {
    const { isOrdered, lockMs } = this.#group.settings
    const failed = this.#failed(state, true, now)
    if (failed === finished) return finished
    const barredUntil = isOrdered && !state.isOfOldSession ? this.#bar(memberId, now + lockMs) : 0
    return { ...failed, expired: { memberId, deliveryCount: state.deliveryCount, barredUntil } }
  }

  #bar (memberId: string, until: number): number {
    this.#barred.add(memberId)
    return this.#deadline(until)
  }

  /** Applies a transition that ends no lock, and that returns its argument for the records that it does not concern. */
  #changeAll (transition: Transition): void {
    const window = this.#window
    const change = shared(transition)
    for (let slot = window.firstSlot; slot < window.touchedEnd; slot++) {
      const state = window.stateAt(slot)
      if (state !== finished && change(state) !== state) window.set(slot, change(state))
    }
  }

  #transitionOf (type: AcknowledgeType, now: number): Transition {
    switch (type) {
      case AcknowledgeType.release:
        return state => this.#failed(state.memberId === null ? { ...state, expired: null } : state, false, now)
      case AcknowledgeType.renew: {
        const end = now + this.#group.settings.lockMs
        return state => ({
          ...state,
          until: Math.max(state.until, end),
          firmUntil: state.firmUntil && Math.max(state.firmUntil, end),
          isRenewed: true
        })
      }
      case AcknowledgeType.isolate:
        return state => isolated(this.#transitionOf(AcknowledgeType.renew, now)(state))
      case AcknowledgeType.accompany:
        return state => accompanied(this.#transitionOf(AcknowledgeType.renew, now)(state))
      case AcknowledgeType.giveBack:
        // An expired lock stays counted, or a record that always outlasts its lock would never reach a limit.
        return state => state.memberId === null ? { ...unlocked(state), expired: null } : givenBack(state)
      case AcknowledgeType.accept:
      case AcknowledgeType.reject:
      case AcknowledgeType.gap:
        return () => finished
    }
  }

  /** @param hasExpired  whether the lock ended without an acknowledgement. Another member may then try at once */
  #failed (state: RecordState, hasExpired: boolean, now: number): RecordState {
    const { deliveryLimit, backoffMs } = this.#group.settings
    if (deliveryLimit > 0 && state.deliveryCount >= deliveryLimit) return finished
    const failed = { ...unlocked(state), failedAt: Math.min(state.failedAt, now) }
    if (hasExpired) return lockExpired(failed)
    const waitMs = backOffMs({ firstMs: backoffMs, msMax: shareLimits.backoffMsMax }, state.deliveryCount)
    return this.#waiting(failed, waitMs, now)
  }

  #apply (memberId: string, slots: readonly number[], type: AcknowledgeType, transition: Transition): void {
    const window = this.#window
    const reason = type === AcknowledgeType.reject ? 'rejected' : type === AcknowledgeType.release ? 'exhausted' : null
    let ended = 0
    for (const slot of slots) {
      const before = window.stateAt(slot)
      const after = transition(before)
      if (reason !== null && after === finished) this.#noteLastFailure(slot, reason)
      window.set(slot, after)
      if (before.memberId !== null && after.memberId === null && !before.isInherited) ended++
    }
    this.#add(memberId, -ended)
  }

  #noteLastFailure (slot: number, reason: 'rejected' | 'exhausted'): void {
    const window = this.#window
    const next = window.isHead(slot) ? window.chains.slotBehind(slot, 1) : noSlot
    if (next !== noSlot) this.afterFailureOffset = Math.max(this.afterFailureOffset, window.offsetAt(next))
    this.#events.skipped(this.#group.groupId, window.offsetAt(slot), reason)
  }

  #add (memberId: string, change: number): void {
    const count = this.countOf(memberId) + change
    this.count += change
    if (count === 0) this.#countByMember.delete(memberId)
    else this.#countByMember.set(memberId, count)
  }

  #deadline (until: number): number {
    this.dueAt = Math.min(this.dueAt, until)
    return until
  }
}
