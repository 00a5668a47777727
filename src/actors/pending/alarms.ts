/**
 * Registers pending messages (rows of the store) with the thread's timing wheel, which notifies the leader when they
 * are due. The wheel holds only those that are due soon. A periodic scan of the store registers the later ones as their
 * time approaches.
 *
 * ```
 *           now              next scan           until
 *  time  ----|--------------------|----------------|------------------------->
 *            |   rows here are in the wheel        |  rows here are only in the store
 * ```
 * The scan is an ordinary entry of the wheel, so it runs on time even if the wall clock jumps.
 */
import type { ActorId } from '../../base/ids.ts'
import { RowState, type Rows } from '../../pending/rows.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { WheelAdd, WheelForget, WheelWatch } from '../timing-wheel/messages.ts'

/** Pending messages are registered with the timing wheel only once they are due within this time. */
const aheadMs = 600_000
/** The timing wheel item that triggers a scan for messages that are due soon. All other items are row numbers. */
const scanItem = 2 ** 32 - 1
/** The timing wheel is rebuilt when its obsolete entries outnumber the pending messages by more than this. */
const staleMax = 65_536
/** The timeout of the request that is kept open at the timing wheel to detect its crash. It is then sent again. */
const watchMs = 600_000

/** Whether a stored row in this state needs an entry in the timing wheel. Schedules have a timer of their own. */
const isTimed = (state: number): boolean =>
  state !== 0 && state !== RowState.inDoubt && state !== RowState.open && state !== RowState.signal &&
  state !== RowState.schedule

export class Alarms {
  readonly #wheel: ActorId
  readonly #rows: () => Rows
  /** All messages that are due up to this time (inclusive) are registered with the timing wheel. */
  #until = -Infinity
  /** Whether the timing wheel has the entry that triggers the next scan for messages that are due soon. */
  #isScanScheduled = false
  /** The row numbers and due times of the messages that {@link flush} has yet to send to the timing wheel. */
  #items: number[] = []
  #dueTimes: number[] = []
  /** The approximate number of stale timing wheel entries, whose messages have ended or were rescheduled. */
  #stale = 0
  /** The id of a request that the timing wheel never answers, so that its failure reveals a crash; 0 if none. */
  #watch = 0

  constructor (wheel: ActorId, rows: () => Rows) {
    this.#wheel = wheel
    this.#rows = rows
  }

  /** Registers all messages anew, after clearing the timing wheel of entries from an earlier term or actor instance. */
  begin (out: Outbox): void {
    if (this.#watch === 0) this.watch(out)
    this.forget(out)
    this.#stale = 0
    this.#scheduleScan(0)
  }

  /** Registers a message with the timing wheel if it is due soon, and otherwise leaves it to a later scan. */
  set (row: number): void {
    if (!isTimed(this.#rows().state(row))) return
    const due = this.#rows().due(row)
    if (due <= this.#until) this.#add(row, due)
    else if (!this.#isScanScheduled) this.#scheduleNextScan()
  }

  /** Counts a timer whose message has ended or changed. With too many such timers, all are registered anew. */
  outdated (): void {
    this.#stale++
  }

  /**
   * Handles the timing wheel's due items. One of them may be the trigger to scan the store for messages due soon.
   * @returns false if no scan had run since {@link begin}. The caller must then discard these and all earlier items,
   *   because the scan registers their rows again.
   */
  rang (items: readonly number[], nowMs: number): boolean {
    const hasScanned = this.#until !== -Infinity
    if (items.includes(scanItem)) this.#scan(nowMs)
    return hasScanned
  }

  /** Sends the due times that were collected since the last call to the timing wheel. */
  flush (out: Outbox): void {
    // Entries of cancelled messages stay in the timing wheel. If there are too many, clear and refill it.
    if (this.#stale > this.#rows().count + staleMax) this.begin(out)
    if (this.#items.length === 0) return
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
    this.#isScanScheduled = false
  }

  /** Detects a crash of the timing wheel: the wheel never answers this request, but the request fails if it crashes. */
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

  #add (item: number, due: number): void {
    this.#items.push(item)
    this.#dueTimes.push(due)
  }

  #scheduleScan (dueMs: number): void {
    this.#isScanScheduled = true
    this.#add(scanItem, dueMs)
  }

  /** Scans the store, and registers the messages that are now due within {@link aheadMs} with the timing wheel. */
  #scan (nowMs: number): void {
    this.#isScanScheduled = false
    const rows = this.#rows()
    const scheduledUntil = this.#until
    // Messages due by `#until` are already in the wheel. Never lower it, even if the wall clock was set back, or a
    // later scan would add them again.
    const until = this.#until = Math.max(scheduledUntil, nowMs + aheadMs)
    let isMore = false
    for (let row = 0; row < rows.end; row++) {
      const due = rows.due(row)
      if (due <= scheduledUntil || !isTimed(rows.state(row))) continue
      if (due <= until) this.#add(row, due)
      else isMore = true
    }
    if (isMore) this.#scheduleNextScan()
  }

  /**
   * Schedules the next scan for half of {@link aheadMs} after the previous one. It is no sooner, because each scan
   * visits all rows.
   */
  #scheduleNextScan (): void {
    this.#scheduleScan(Math.max(0, this.#until - aheadMs / 2))
  }
}
