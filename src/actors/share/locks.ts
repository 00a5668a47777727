/** Grants, renews and ends the locks on a window's records, and decides what becomes of a record that has failed. */
import { backOffMs } from '../../base/back-off.ts'
import { AcknowledgeType } from '../../record/acknowledge-type.ts'
import { ErrorCode } from '../../domain/error-code.ts'
import type { ShareSettings } from '../../domain/group-settings.ts'
import { shareLimits } from './limits.ts'
import type { OffsetRanges, ShareAcquired } from './messages.ts'
import type { ShareEvents } from './ports.ts'
import {
  deliveryCountMax,
  finished,
  givenBack,
  lapsesMax,
  type RecordState,
  shared,
  type Transition,
  unlocked
} from './record-state.ts'
import type { Window } from './window.ts'

/** Ending locks and back-offs takes a walk over the window, which happens at most this often. */
const sweepMs = 10

/** What the coordinator last said about the group. */
export interface GroupFacts {
  readonly groupId: string
  readonly settings: ShareSettings
  readonly members: number
}

export class Locks {
  /** The locks that this leader has granted. Inherited ones do not count, because clients may have dropped them. */
  count = 0
  /** When {@link expire} has work next, or earlier. */
  dueAt = 0
  /** Whether no record may be locked, because the leader is about to change. */
  isDraining = false
  readonly #window: Window
  readonly #group: GroupFacts
  readonly #events: ShareEvents
  readonly #countByMember = new Map<string, number>()

  constructor (window: Window, group: GroupFacts, events: ShareEvents) {
    this.#window = window
    this.#group = group
    this.#events = events
  }

  /** How many more records may be locked. */
  get freeCount (): number {
    return this.isDraining ? 0 : Math.max(0, this.#group.settings.locksMax - this.count)
  }

  countOf (memberId: string): number {
    return this.#countByMember.get(memberId) ?? 0
  }

  /** Whether a record is delivered without others, so that it cannot use up their attempts by killing its consumer. */
  isDeliveredAlone ({ deliveryCount, lapses }: RecordState): boolean {
    if (deliveryCount === 0) return false
    const { deliveryLimit } = this.#group.settings
    return lapses >= lapsesMax || (deliveryLimit > 0 && deliveryCount >= deliveryLimit - 2)
  }

  /** Locks available rows, which must ascend. */
  grant (memberId: string, rows: readonly number[], now: number): Pick<ShareAcquired, 'ranges' | 'lapses'> {
    const window = this.#window
    const until = this.#deadline(now + this.#group.settings.lockMs)
    const lock = shared(state => ({
      ...state,
      deliveryCount: Math.min(deliveryCountMax, state.deliveryCount + 1),
      memberId,
      until
    }))
    const ranges: number[] = []
    const lapses: number[] = []
    let previous = finished
    for (const row of rows) {
      const offset = window.offsets[row]!
      const state = lock(window.stateAt(row))
      window.set(row, state)
      const isAlike = state.deliveryCount === previous.deliveryCount && state.lapses === previous.lapses
      if (isAlike && ranges[ranges.length - 2] === offset - 1) ranges[ranges.length - 2] = offset
      else {
        ranges.push(offset, offset, state.deliveryCount)
        lapses.push(state.lapses)
      }
      previous = state
    }
    this.#add(memberId, rows.length)
    this.#events.acquired(rows.length)
    return { ranges, lapses }
  }

  /** Applies all of a member's acknowledgements or none, and returns the error code. */
  acknowledge (memberId: string, ranges: OffsetRanges, now: number): number {
    const rowsByType: number[][] = []
    for (let at = 0; at < ranges.length; at += 3) {
      const type = ranges[at + 2] as AcknowledgeType
      const isValid = this.collect(memberId, ranges[at]!, ranges[at + 1]!, type, rowsByType[type] ??= [])
      if (!isValid) return ErrorCode.INVALID_RECORD_STATE
    }
    rowsByType.forEach((rows, type) => {
      this.#apply(memberId, rows, type as AcknowledgeType, shared(this.#transitionOf(type as AcknowledgeType, now)))
      this.#events.acknowledged(type as AcknowledgeType, rows.length)
    })
    return ErrorCode.NONE
  }

  /** Adds the rows of a range that the member holds to `rows`, and returns whether it may acknowledge the range. */
  collect (memberId: string, first: number, last: number, type: AcknowledgeType, rows: number[]): boolean {
    const window = this.#window
    const before = rows.length
    let lacksLock = last >= window.end
    let held: RecordState | undefined
    for (let row = window.rowFrom(first); row < window.rowEnd && window.offsets[row]! <= last; row++) {
      const state = window.stateAt(row)
      // Comparing the states first saves a comparison of strings for most records.
      if (state === held || state.memberId === memberId) {
        held = state
        rows.push(row)
      } else if (state !== finished) lacksLock = true
    }
    const holdsAll = rows.length - before > last - first
    if (type === AcknowledgeType.renew) return holdsAll && this.#group.settings.canRenew
    if (type === AcknowledgeType.release) return holdsAll
    // A finished record may be finished again, because clients repeat a request whose response was lost.
    return type === AcknowledgeType.giveBack || !lacksLock
  }

  /** Ends all locks of a member that has closed its session. */
  releaseAll (memberId: string, now: number): void {
    const window = this.#window
    const rows: number[] = []
    for (let row = window.firstRow; row < window.touchedEnd; row++) {
      if (window.stateAt(row).memberId === memberId) rows.push(row)
    }
    this.#apply(memberId, rows, AcknowledgeType.release, shared(state => this.#failed(state, true, now)))
  }

  /** Sets a record's state for an operator, whichever member holds it. */
  replace (row: number, state: RecordState): void {
    const before = this.#window.stateAt(row)
    if (before.memberId !== null && !before.isInherited) this.#add(before.memberId, -1)
    if (state.memberId !== null && !state.isInherited) this.#add(state.memberId, 1)
    if (state.until > 0) this.#deadline(state.until)
    this.#window.set(row, state)
  }

  /** Ends the locks and back-offs whose time is over. */
  expire (now: number): void {
    if (now < this.dueAt) return
    const window = this.#window
    const end = shared(state => state.memberId === null ? unlocked(state) : this.#failed(state, true, now))
    const expired = new Map<string, number[]>()
    let dueAt = Infinity
    for (let row = window.firstRow; row < window.touchedEnd; row++) {
      const state = window.stateAt(row)
      if (state.until === 0) continue
      if (state.until > now) dueAt = Math.min(dueAt, state.until)
      else if (state.memberId === null) window.set(row, end(state))
      else if (expired.has(state.memberId)) expired.get(state.memberId)!.push(row)
      else expired.set(state.memberId, [row])
    }
    this.dueAt = Math.max(dueAt, now + sweepMs)
    for (const [memberId, rows] of expired) {
      this.#apply(memberId, rows, AcknowledgeType.release, end)
      this.#events.expired(rows.length)
    }
  }

  #transitionOf (type: AcknowledgeType, now: number): Transition {
    switch (type) {
      case AcknowledgeType.release:
        return state => this.#failed(state, false, now)
      case AcknowledgeType.renew:
        return state => ({ ...state, until: Math.max(state.until, now + this.#group.settings.lockMs), isRenewed: true })
      case AcknowledgeType.giveBack:
        return givenBack
      case AcknowledgeType.accept:
      case AcknowledgeType.reject:
      case AcknowledgeType.gap:
        return () => finished
    }
  }

  /** @param hasLapsed  whether the lock ended without an acknowledgement. Another member may then try at once */
  #failed (state: RecordState, hasLapsed: boolean, now: number): RecordState {
    const { deliveryLimit, backoffMs } = this.#group.settings
    if (deliveryLimit > 0 && state.deliveryCount >= deliveryLimit) return finished
    const failed = { ...unlocked(state), failedAt: Math.min(state.failedAt, now) }
    if (hasLapsed) return { ...failed, lapses: Math.min(lapsesMax, state.lapses + 1) }
    const waitMs = backOffMs({ firstMs: backoffMs, msMax: shareLimits.backoffMsMax }, state.deliveryCount)
    return waitMs === 0 ? failed : { ...failed, until: this.#deadline(now + waitMs) }
  }

  #apply (memberId: string, rows: readonly number[], type: AcknowledgeType, transition: Transition): void {
    const window = this.#window
    const reason = type === AcknowledgeType.reject ? 'rejected' : type === AcknowledgeType.release ? 'exhausted' : null
    let ended = 0
    for (const row of rows) {
      const before = window.stateAt(row)
      const after = transition(before)
      window.set(row, after)
      if (after.memberId === null && !before.isInherited) ended++
      if (reason !== null && after === finished) this.#events.skipped(this.#group.groupId, window.offsetAt(row), reason)
    }
    this.#add(memberId, -ended)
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
