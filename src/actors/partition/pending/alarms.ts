/**
 * Sets timers for pending messages in the thread's timing wheel, which notifies the leader when they are due. Only
 * messages that are due soon get a timer. The others stay in the store, one slot each, until a periodic scan finds that
 * their time is near.
 *
 * ```
 *           now              next scan           until
 *  time  ----|--------------------|----------------|------------------------->
 *            |   slots here are in the wheel       |  slots here are only in the store
 * ```
 * The scan is started by a timer in the same wheel, so it runs on time even if the wall clock jumps.
 *
 * A due message takes several times the memory of its slot. If memory is short, a scan therefore times only a *portion*
 * of the earliest messages, and the next scan follows when those are due and their delivery keeps up.
 */
import type { ActorId } from '../../../base/ids.ts'
import { dueRankOf } from '../../../storage/pending/conditions.ts'
import { SlotState, type PendingSlots } from '../../../storage/pending/slots.ts'
import { type Outbox, reportProgressAt } from '../../../runtime/actor.ts'
import type { WheelAdd, WheelForget, WheelWatch } from '../../timing-wheel/messages.ts'

/** Pending messages are registered with the timing wheel only once they are due within this time. */
const aheadMs = 600_000
/** The id of the timer that starts the next scan. Every other timer's id is its message's index in the store. */
const scanItem = 2 ** 32 - 1
/** All timers are cleared and set again once the obsolete ones outnumber the pending messages by more than this. */
const staleMax = 65_536
/** The timeout of the request that is kept open at the timing wheel to detect its crash. It is then sent again. */
const watchMs = 600_000
/** A portion is this fraction of the store, but not smaller than the minimum, because each takes a whole scan. */
export const [portions, portionMin] = [128, 256]
/** A portion's end is estimated from one in this many messages. */
const sampleEvery = 61

/** The last message of a portion, in the order of delivery. */
interface PortionEnd {
  readonly due: number
  readonly id: number
  /** The median priority of the backlog. It stays the same for all portions, or equal messages could change places. */
  readonly priority: number
}

/** Whether a stored item in this state needs a timer in the timing wheel. Schedules use a separate timer. */
const isTimed = (state: number): boolean =>
  state !== 0 && state !== SlotState.inDoubt && state !== SlotState.open && state !== SlotState.condition &&
  state !== SlotState.schedule

export class Alarms {
  readonly #wheel: ActorId
  readonly #slots: () => PendingSlots
  readonly #isCrowded: () => boolean
  readonly #dueOf: (slot: number) => number
  /** All messages that are due up to this time (inclusive) are in the timing wheel, unless they are deferred. */
  #until = -Infinity
  #portionEnd: PortionEnd | undefined
  /** Whether the next portion waits for deliveries. It has no timer meanwhile, because the clock may be set back. */
  #awaitsDeliveries = false
  /** The timers that {@link set} has added since the memory was last checked. */
  #unchecked = 0
  #isScanScheduled = false
  /** The timers that {@link flush} has yet to send to the wheel: each message's store index and due time. */
  #items: number[] = []
  #dueTimes: number[] = []
  /** Roughly how many timers are obsolete, because their message is gone or was rescheduled. */
  #stale = 0
  /** The id of a request that the timing wheel never answers, so that its failure reveals a crash; 0 if none. */
  #watch = 0
  #hasEnded = false

  /** @param dueOf  returns a slot's due time by the wheel's date. If that changes unasked, call {@link begin}. */
  constructor (
    wheel: ActorId,
    slots: () => PendingSlots,
    isCrowded = (): boolean => false,
    dueOf = (slot: number): number => slots().due(slot)
  ) {
    this.#dueOf = dueOf
    this.#isCrowded = isCrowded
    this.#wheel = wheel
    this.#slots = slots
  }

  /** Clears all timers, even any left by an earlier term or actor instance, and schedules a scan to set new ones. */
  begin (out: Outbox): void {
    if (this.#watch === 0) this.watch(out)
    this.forget(out)
    this.#stale = 0
    this.#scheduleScan(0)
  }

  /** Registers a message with the timing wheel if it is due soon, and otherwise leaves it to a later scan. */
  set (slot: number): void {
    if (!isTimed(this.#slots().state(slot)) || this.#isDeferred(slot, this.#portionEnd)) return
    const due = this.#dueOf(slot)
    if (due <= this.#until) {
      this.#add(slot, due)
      this.#unchecked++
    } else if (!this.#isScanScheduled) this.#scheduleNextScan()
  }

  /** Counts a timer whose message has ended or changed. With too many such timers, all are registered anew. */
  outdated (): void {
    this.#stale++
  }

  /**
   * Called with the timers that have fired. If the scan's timer is among them, looks for messages that are due soon.
   * @param queued  how many due messages wait for their delivery
   * @returns false if no scan had run since {@link begin}. The caller must then ignore all timers that have fired so
   *   far, because the scan sets new timers for those messages.
   */
  rang (items: readonly number[], nowMs: number, out: Outbox, queued = 0): boolean {
    const hasScanned = this.#until !== -Infinity
    if (!items.includes(scanItem)) return hasScanned
    this.#awaitsDeliveries = this.#portionEnd !== undefined && queued + items.length > this.#portion
    if (!this.#awaitsDeliveries) this.#scan(nowMs, out)
    return hasScanned
  }

  /**
   * Sends the due times that were collected since the last call to the timing wheel.
   * @param queued  see {@link rang}
   */
  flush (out: Outbox, queued = 0): void {
    if (this.#awaitsDeliveries && queued + 1 <= this.#portion) {
      this.#awaitsDeliveries = false
      this.#scheduleScan(this.#portionEnd!.due)
    }
    // Entries of cancelled messages stay in the timing wheel. If there are too many, clear and refill it.
    if (this.#stale > this.#slots().count + staleMax) this.begin(out)
    if (this.#unchecked > 4 * this.#portion) {
      this.#unchecked = 0
      if (this.#isCrowded()) this.begin(out)
    }
    if (this.#items.length === 0 || this.#hasEnded) return
    out.tell<WheelAdd>(this.#wheel, {
      kind: 'wheel-add',
      owner: out.self,
      items: this.#items,
      dueTimes: this.#dueTimes
    })
    this.#items = []
    this.#dueTimes = []
  }

  forget (out: Outbox): void {
    out.tell<WheelForget>(this.#wheel, { kind: 'wheel-forget', owner: out.self })
    this.#items = []
    this.#dueTimes = []
    this.#until = -Infinity
    this.#portionEnd = undefined
    this.#awaitsDeliveries = false
    this.#isScanScheduled = false
  }

  /** Clears the timers for good. What the wheel reported to a moving partition would follow it to its next store. */
  end (out: Outbox): void {
    this.#hasEnded = true
    this.forget(out)
  }

  /** Sends the timing wheel a request that is never answered. If the wheel crashes, the request's failure shows it. */
  watch (out: Outbox): void {
    this.#watch = out.ask<WheelWatch>(this.#wheel, { kind: 'wheel-watch' }, watchMs)
  }

  /** Returns whether the failed request is the one that {@link watch} sent to detect a crash of the timing wheel. */
  onUndeliverable (correlation: number): boolean {
    if (correlation !== this.#watch) return false
    this.#watch = 0
    return true
  }

  get isWatching (): boolean {
    return this.#watch !== 0
  }

  get #portion (): number {
    return Math.max(portionMin, this.#slots().count / portions)
  }

  /** Whether a message is left to a later portion. More urgent ones never are, because they overtake the backlog. */
  #isDeferred (slot: number, end: PortionEnd | undefined): boolean {
    return end !== undefined && (this.#dueOf(slot) - end.due || this.#slots().id(slot) - end.id) > 0 &&
      dueRankOf(this.#slots(), slot) >= end.priority
  }

  #add (item: number, due: number): void {
    this.#items.push(item)
    this.#dueTimes.push(due)
  }

  #scheduleScan (dueMs: number): void {
    this.#isScanScheduled = true
    this.#add(scanItem, dueMs)
  }

  /** Scans the store, and registers the messages that are now due within {@link aheadMs} with the timing wheel. */
  #scan (nowMs: number, out: Outbox): void {
    this.#isScanScheduled = false
    const slots = this.#slots()
    const [scheduledUntil, scheduledEnd] = [this.#until, this.#portionEnd]
    // Messages due by `#until` are already in the wheel. Never lower it, even if the wall clock was set back, or a
    // later scan would add them again.
    const until = this.#until = Math.max(scheduledUntil, nowMs + aheadMs)
    const lacksTimer = (slot: number): boolean =>
      isTimed(slots.state(slot)) && (this.#dueOf(slot) > scheduledUntil || this.#isDeferred(slot, scheduledEnd))
    const end = this.#portionEnd = this.#endOfPortion(lacksTimer, out)
    let isMore = false
    for (let slot = 0; slot < slots.end; slot++) {
      reportProgressAt(slot, out)
      if (!lacksTimer(slot) || this.#isDeferred(slot, end)) continue
      if (this.#dueOf(slot) <= until) this.#add(slot, this.#dueOf(slot))
      else isMore = true
    }
    if (end !== undefined) this.#scheduleScan(end.due)
    else if (isMore) this.#scheduleNextScan()
  }

  /** Returns undefined if all messages up to `#until` can get a timer. */
  #endOfPortion (lacksTimer: (slot: number) => boolean, out: Outbox): PortionEnd | undefined {
    const slots = this.#slots()
    if (slots.count <= portionMin) return undefined
    const sample: number[] = []
    for (let slot = 0, count = 0; slot < slots.end; slot++) {
      reportProgressAt(slot, out)
      if (this.#dueOf(slot) <= this.#until && lacksTimer(slot) && ++count % sampleEvery === 0) sample.push(slot)
    }
    const place = Math.floor(this.#portion / sampleEvery)
    if (place >= sample.length || !this.#isCrowded()) return undefined
    const last = sample.sort((a, b) => this.#dueOf(a) - this.#dueOf(b) || slots.id(a) - slots.id(b))[place]!
    const priority = this.#portionEnd?.priority ??
      Float64Array.from(sample, slot => dueRankOf(slots, slot)).sort()[sample.length >> 1]!
    return { due: this.#dueOf(last), id: slots.id(last), priority }
  }

  /** Schedules the next scan. Scans are half of {@link aheadMs} apart, because each must read the whole store. */
  #scheduleNextScan (): void {
    this.#scheduleScan(Math.max(0, this.#until - aheadMs / 2))
  }
}
