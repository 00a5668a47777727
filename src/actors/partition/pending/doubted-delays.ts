/**
 * Keeps the length of the delays that began while the date was in doubt. Every replica notes their ends by its
 * monotonic clock, and the leader stores new due times when the doubt ends. This object exists from the first such row
 * until the doubt is over and none is left. docs/internals/controller.md lists the sequences of events.
 */
import { assert } from '../../../base/assert.ts'
import { PagedNumbers } from '../../../base/collections/paged-numbers.ts'
import { clockToleranceMs, earliestDateMs } from '../../../base/timing/dates.ts'
import { noDoubt } from '../../../storage/pending/deadlines.ts'
import { Changed, EntryWriter } from '../../../storage/pending/entries.ts'
import { type Rows, RowState } from '../../../storage/pending/rows.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { BusyRows } from './busy-rows.ts'
import type { PendingReplica } from './ports.ts'
import type { QueueTime } from './queue-time.ts'

/** Tests lower it. */
export const correctionLimits = { batchRowsMax: 8192 }
/** The date has moved if its offset changes by more than this. One offset for all rows keeps their order. */
const jitterMs = 1000

export const beganInDoubt = (rows: Rows, row: number): boolean => rows.optional.number(row, 'beganMs') !== 0

export class DoubtedDelays {
  readonly rows: Rows
  readonly #time: QueueTime
  /** The monotonic time at which each row is due. */
  readonly #ends = new PagedNumbers()
  /** How far the date for deliveries is ahead of the monotonic time. */
  #offsetMs = Infinity
  #isInDoubt = false
  /** The rows below this one are correct, or awaited. */
  #next = Infinity
  /** The number of locked rows that the next batch waits for. */
  #awaited = 0

  constructor (rows: Rows, time: QueueTime) {
    this.rows = rows
    this.#time = time
    this.#readOffset()
    for (let row = 0; row < rows.end; row++) this.set(row)
  }

  /** Call it whenever the time has been read. */
  followDate (): void {
    if (this.#readOffset()) this.#checkAll()
  }

  /** Notes when a new or changed row is due. */
  set (row: number): void {
    if (!beganInDoubt(this.rows, row)) return
    const delayMs = this.rows.due(row) - this.rows.optional.number(row, 'beganMs')
    this.#ends.set(row, Math.min(this.#beginningOf(row), this.#time.dueMs) + delayMs - this.#offsetMs)
    this.#check(row)
  }

  move (from: number, to: number): void {
    this.#ends.set(to, this.#ends.get(from))
    this.#check(to)
  }

  /** Returns by how much a row's stored due time is too early. */
  shiftOf (row: number): number {
    const { rows, rows: { optional } } = this
    if (!beganInDoubt(rows, row)) return 0
    // A jump within 1970 does not bring the true date. A test makes it to let time pass.
    if (this.#time.dueMs < earliestDateMs) return 0
    // What exceeds the doubted jump is a later one, such as a second sleep, and counts as time that has passed.
    const jumpMs = (optional.number(row, 'otherBeganMs') || Infinity) - optional.number(row, 'beganMs')
    return Math.min(this.#ends.get(row) + this.#offsetMs - rows.due(row), Math.max(0, jumpMs))
  }

  /** On the leader, writes the next batch of new due times. Calls `corrected` as the store applies each. */
  correct (replica: PendingReplica, busy: BusyRows, corrected: (row: number) => void, out: Outbox): void {
    if (this.#awaited > 0 || this.#next === Infinity || !replica.canAppend) return
    const [rows, time, entries] = [this.rows, this.#time, new EntryWriter(this.rows.jobs !== undefined)]
    while (this.#next < rows.end && this.#awaited < correctionLimits.batchRowsMax) {
      const row = this.#next++
      if (!this.#needsCorrection(row)) continue
      const [isFree, leftMs] = [!busy.has(row), rows.due(row) + this.shiftOf(row) - time.dueMs]
      if (isFree) entries.change(rows.id(row), Changed.due, time.after(leftMs, noDoubt))
      this.#awaited++
      busy.wait(row, () => {
        this.#awaited--
        if (isFree) corrected(row)
        else this.#check(row)
      })
    }
    if (this.#awaited === 0) this.#next = time.heldAtMs = Infinity
    if (entries.count === 0) return
    replica.append(entries.frame(0, { type: entries.type, offsets: 1, timestampMs: time.wallMs }), out)
  }

  /** Call it when the leader's locks are dropped. */
  stop (): void {
    this.#awaited = 0
    this.#checkAll()
  }

  checkInvariants (busy: BusyRows): void {
    for (let row = 0; row < this.rows.end; row++) {
      if (!this.#needsCorrection(row)) continue
      assert(row >= this.#next || busy.has(row), 'no wrong due time is forgotten')
      assert(this.shiftOf(row) <= 0 || this.rows.due(row) > this.#time.heldAtMs, 'no job is due before its correction')
    }
  }

  /** Returns whether the date has moved, or a doubt has begun or ended. The rounding makes nothing early. */
  #readOffset (): boolean {
    const { doubt, dueMs, now } = this.#time
    const offsetMs = doubt === undefined ? Math.ceil(dueMs + 1 - now) : Math.floor(doubt.offsetMs)
    if (this.#isInDoubt === (doubt !== undefined) && Math.abs(offsetMs - this.#offsetMs) <= jitterMs) return false
    this.#isInDoubt = doubt !== undefined
    this.#offsetMs = offsetMs
    return true
  }

  /** Returns when a delay began by the present date: the later of its two dates, if that has come. */
  #beginningOf (row: number): number {
    const { optional } = this.rows
    const [beganMs, otherMs] = [optional.number(row, 'beganMs'), optional.number(row, 'otherBeganMs')]
    // An estimated date says nothing once the right one is known, so the delay begins again.
    if (otherMs === 0) return this.#isInDoubt ? beganMs : Infinity
    const [earlierMs, laterMs] = [Math.min(beganMs, otherMs), Math.max(beganMs, otherMs)]
    const skewMs = Math.min(clockToleranceMs, (laterMs - earlierMs) / 2)
    return this.#time.dueMs + skewMs >= laterMs ? laterMs : earlierMs
  }

  /** Schedules correct themselves, and a transaction's rows are set again at its commit. */
  #needsCorrection (row: number): boolean {
    const state = this.rows.state(row)
    if (!beganInDoubt(this.rows, row) || state === RowState.schedule || state === RowState.open) return false
    return !this.#isInDoubt || this.shiftOf(row) > 0
  }

  #check (row: number): void {
    if (!this.#needsCorrection(row)) return
    this.#next = Math.min(this.#next, row)
    if (this.shiftOf(row) > 0) this.#time.heldAtMs = Math.min(this.#time.heldAtMs, this.rows.due(row) - 1)
  }

  #checkAll (): void {
    for (let row = 0; row < this.rows.end; row++) this.#check(row)
  }
}
