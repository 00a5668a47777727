/**
 * Registers rows with the thread's timing wheel, which notifies the leader when they are due. The wheel holds only the
 * rows that are due soon. Later rows exist only in the store, and a periodic scan registers those that have come
 * closer.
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

/** Rows that are due within this time are registered with the wheel. */
const aheadMs = 600_000
/** The wheel item that triggers a scan. All other items are row numbers. */
const scanItem = 2 ** 32 - 1
/** The timing wheel is cleared and refilled when its stale entries outnumber the live rows by more than this. */
const staleMax = 65_536
/** The timeout of one watch request to the wheel. */
const watchMs = 600_000

/** Whether the wheel must report a row in this state at its due time. Schedules have a timer of their own. */
const isTimed = (state: number): boolean =>
  state !== 0 && state !== RowState.inDoubt && state !== RowState.open && state !== RowState.signal &&
  state !== RowState.schedule

export class Alarms {
  readonly #wheel: ActorId
  readonly #rows: () => Rows
  /** The wheel has all rows that are due up to this time (inclusive). */
  #until = -Infinity
  /** Whether the next scan is registered with the wheel. */
  #isScanScheduled = false
  /** The rows and due times that were collected in this turn and not yet sent to the wheel. */
  #items: number[] = []
  #dueTimes: number[] = []
  /** The approximate number of stale wheel entries, whose rows have ended or were rescheduled. */
  #stale = 0
  /** The correlation id of the watch request in flight, or 0 if there is none. */
  #watch = 0

  constructor (wheel: ActorId, rows: () => Rows) {
    this.#wheel = wheel
    this.#rows = rows
  }

  /**
   * Registers all rows again. The wheel may hold entries from an earlier term or an earlier incarnation of this actor.
   */
  begin (out: Outbox): void {
    if (this.#watch === 0) this.watch(out)
    this.forget(out)
    this.#stale = 0
    this.#scheduleScan(0)
  }

  /** Registers the row's current due time. */
  set (row: number): void {
    if (!isTimed(this.#rows().state(row))) return
    const due = this.#rows().due(row)
    if (due <= this.#until) this.#add(row, due)
    else if (!this.#isScanScheduled) this.#scheduleNextScan()
  }

  /** Counts one more wheel entry that may be stale. */
  outdated (): void {
    this.#stale++
  }

  /**
   * Handles the items that the timing wheel reports as due, and runs the scan if it is among them.
   * @returns false if no scan had run since {@link begin}. The caller must then discard these and all earlier items,
   *   because the scan registers their rows again.
   */
  rang (items: readonly number[], nowMs: number): boolean {
    const hasScanned = this.#until !== -Infinity
    if (items.includes(scanItem)) this.#scan(nowMs)
    return hasScanned
  }

  /** Sends the collected rows to the wheel. */
  flush (out: Outbox): void {
    // Cancelled rows must not fill the wheel, so clear it and register the live rows again.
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

  /** Sends a request that the wheel never replies to. The request fails if the wheel crashes and loses its entries. */
  watch (out: Outbox): void {
    this.#watch = out.ask<WheelWatch>(this.#wheel, { kind: 'wheel-watch' }, watchMs)
  }

  /** @returns whether the failed request was the watch request, in which case the wheel is no longer watched */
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

  /** Registers the rows that are now due within {@link aheadMs}. */
  #scan (nowMs: number): void {
    this.#isScanScheduled = false
    const rows = this.#rows()
    const scheduledUntil = this.#until
    // The wall clock may have been set back.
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
