/**
 * Has the thread's timing wheel tell the leader when rows are due. The wheel knows only of those that are due soon: of the others nothing is kept
 * but the store's own columns, and now and then a look through them finds what has come closer.
 *
 * ```
 *           now              look again          until
 *  time  ----|--------------------|----------------|------------------------->
 *            |   rows here are in the wheel        |  rows here are in the store alone
 * ```
 * The look is an entry of the wheel like any other: so it comes in time also when the date is moved.
 */
import type { ActorId } from '../../base/domain/ids.ts'
import { RowState, type Rows } from '../../pending/rows.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { WheelAdd, WheelForget, WheelWatch } from '../timing-wheel/messages.ts'

/** What is due within this time is told to the wheel. */
const aheadMs = 600_000
/** Stands for the look, where others are numbers of rows. */
const scanItem = 2 ** 32 - 1
/** Wrong entries that the wheel may have besides as many as there are rows. */
const staleMax = 65_536
/** How long the wheel is watched by one question. */
const watchMs = 600_000

export class Alarms {
  readonly #wheel: ActorId
  readonly #rows: () => Rows
  /** The wheel was told of rows that are due by then; inclusive. */
  #until = -Infinity
  /** The wheel knows of a look. */
  #isScanScheduled = false
  /** For the wheel, gathered in a turn: rows, and when they are due. */
  #items: number[] = []
  #dueTimes: number[] = []
  /** Rows that the wheel will tell of in vain, about: they ended, or have another time. */
  #stale = 0
  /** The question that watches the wheel; 0: there is none. */
  #watch = 0

  constructor (wheel: ActorId, rows: () => Rows) {
    this.#wheel = wheel
    this.#rows = rows
  }

  /** Tells the wheel of all rows anew: it may know others, of an earlier lead or an earlier life of this actor. */
  begin (out: Outbox): void {
    if (this.#watch === 0) this.watch(out)
    this.forget(out)
    this.#stale = 0
    this.#scheduleScan(0)
  }

  /** The row has this time now. */
  set (row: number): void {
    const due = this.#rows().due(row)
    if (due <= this.#until) this.#add(row, due)
    else if (!this.#isScanScheduled) this.#scheduleNextScan()
  }

  /** The wheel may tell of one more row in vain. */
  outdated (): void {
    this.#stale++
  }

  /**
   * The wheel says that these are due.
   * @returns false: these and all earlier ones date from before {@link begin}; the wheel will name the due ones again
   */
  rang (items: readonly number[], nowMs: number): boolean {
    const hasScanned = this.#until !== -Infinity
    if (items.includes(scanItem)) this.#scan(nowMs)
    return hasScanned
  }

  /** Tells the wheel what was gathered. */
  flush (out: Outbox): void {
    // Cancelled rows must not fill the wheel: what is still right is told anew.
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

  /** Asks what is never answered: so this hears of a crash of the wheel, which loses all that it was told. */
  watch (out: Outbox): void {
    this.#watch = out.ask<WheelWatch>(this.#wheel, { kind: 'wheel-watch' }, watchMs)
  }

  /** @returns whether that was the question that watches the wheel; now there is none */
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

  /** Tells of the rows that have come closer. */
  #scan (nowMs: number): void {
    this.#isScanScheduled = false
    const rows = this.#rows()
    const scheduledUntil = this.#until
    // The clock may have been put back.
    const until = this.#until = Math.max(scheduledUntil, nowMs + aheadMs)
    let isMore = false
    for (let row = 0; row < rows.end; row++) {
      const due = rows.due(row)
      const state = rows.state(row)
      if (due <= scheduledUntil || state === 0 || state === RowState.inDoubt || state === RowState.open) continue
      if (due <= until) this.#add(row, due)
      else isMore = true
    }
    if (isMore) this.#scheduleNextScan()
  }

  /** Not at once, if the last look was a moment ago: each goes through all rows. */
  #scheduleNextScan (): void {
    this.#scheduleScan(Math.max(0, this.#until - aheadMs / 2))
  }
}
