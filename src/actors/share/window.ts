/**
 * The unfinished records of one share group in one partition, without their bodies. Each has a row, and rows ascend by
 * offset. An offset below {@link Window.end} without a row is finished, so the span of offsets costs nothing.
 *
 * ```
 *  offsets   3   4   9   10  11  12       a finished row (x) stays until the columns are full
 *  states    x   L   x   L   .   .        L: locked, .: undelivered
 *                ^ start     ^ progressEnd    ^ end
 * ```
 * Rows that come from a saved state have no keys. They are *unscanned*, and not offered until the scan has found them.
 * Row numbers are valid until the next {@link Window.add} or {@link Window.shrink}.
 */
import { KeyChains } from './key-chains.ts'
import { finished, type RecordState, undelivered } from './record-state.ts'
import { lowerBound, noRow, RowSet } from './rows.ts'

const capacityMin = 64
/** The size of a row in all columns, those of the chains included. */
const rowBytes = 36

/** Leaves at least a third of the rows free, so that the cost of compacting them is constant per record. */
const capacityFor = (count: number): number => Math.max(capacityMin, 2 ** Math.ceil(Math.log2(1.5 * count + 1)))

export class Window {
  /** The first offset that has never been scanned. */
  end = 0
  /** The number of unfinished records, and of the scanned ones among them. */
  count = 0
  scannedCount = 0
  /** The number of unfinished records below {@link end} that have no row. */
  parkedCount = 0
  /** The rows in use, of which the first is unfinished. */
  firstRow = 0
  rowEnd = 0
  /** From this row on, no record has changed its state. */
  touchedEnd = 0
  /** Whether there is progress that no save contains. */
  isUnsaved = false
  /** The {@link progressEnd} at the last {@link trackChanges}, or -1 if {@link changed} has since been lost. */
  trackedEnd = -1
  changed!: RowSet
  /** The heads that are neither locked nor backing off. */
  available!: RowSet
  chains!: KeyChains
  /** The columns, which only this class writes. Hot loops read them directly. */
  offsets!: Float64Array
  states!: RecordState[]
  #unscannedRow = 0

  /** @param records  the unfinished records below `end`, by ascending offset */
  constructor (end: number, records: ReadonlyMap<number, RecordState>) {
    this.end = end
    this.#allocate(capacityFor(records.size))
    for (const [offset, state] of records) this.#append(offset, state)
    this.touchedEnd = this.rowEnd
  }

  get start (): number {
    return this.offsetAt(this.firstRow)
  }

  /** The end of what a save must describe. A new leader finds all later records by scanning. */
  get progressEnd (): number {
    return this.offsetAt(this.touchedEnd)
  }

  /** The number of finished offsets from {@link start} to {@link progressEnd}. */
  get finishedCount (): number {
    return this.progressEnd - this.start - this.count + this.rowEnd - this.touchedEnd
  }

  /** The offset that the scan must look at next. */
  get scanOffset (): number {
    return this.offsetAt(this.#unscannedRow)
  }

  get bytes (): number {
    return this.offsets.length * rowBytes
  }

  offsetAt (row: number): number {
    return row < this.rowEnd ? this.offsets[row]! : this.end
  }

  stateAt (row: number): RecordState {
    return this.states[row]!
  }

  /** Returns the first row whose offset is at least `offset`, or {@link rowEnd}. */
  rowFrom (offset: number): number {
    return lowerBound(this.offsets, offset, this.firstRow, this.rowEnd)
  }

  isHead (row: number): boolean {
    return row < this.#unscannedRow && this.states[row] !== finished && this.chains.isHead(row)
  }

  /** Returns how many records wait behind a head. */
  countBehind (head: number): number {
    return this.chains.countBehind(head)
  }

  /** Adds the record that the scan found at {@link scanOffset}. */
  add (key: number): void {
    if (this.#unscannedRow === this.rowEnd) {
      if (this.rowEnd === this.offsets.length) this.#compact(Math.max(this.rowEnd, capacityFor(this.count)))
      this.#append(this.end++, undelivered)
    }
    const row = this.#unscannedRow
    this.#unscannedRow = this.#unfinishedFrom(row + 1)
    this.scannedCount++
    this.chains.add(row, key)
    this.#offer(row)
  }

  /** Moves {@link end} over offsets that have no record. */
  skipTo (end: number): void {
    if (end <= this.end) return
    this.end = end
    if (this.touchedEnd === this.rowEnd) this.isUnsaved = true
  }

  /** Changes the state of an unfinished record. */
  set (row: number, state: RecordState): void {
    this.states[row] = state
    this.changed.put(row, true)
    this.isUnsaved = true
    if (row >= this.touchedEnd) this.touchedEnd = row + 1
    if (state === finished) this.#remove(row)
    else if (row < this.#unscannedRow) this.#offer(row)
  }

  /** Starts to collect the rows that change from now on. */
  trackChanges (): void {
    this.changed.clear()
    this.trackedEnd = this.progressEnd
  }

  /** Frees the memory that an earlier backlog needed. */
  shrink (): void {
    const capacity = capacityFor(this.count)
    if (4 * capacity <= this.offsets.length) this.#compact(capacity)
  }

  #append (offset: number, state: RecordState): void {
    this.offsets[this.rowEnd] = offset
    this.states[this.rowEnd++] = state
    this.count++
  }

  #offer (row: number): void {
    this.available.put(row, this.states[row]!.until === 0 && this.chains.isHead(row))
  }

  #remove (row: number): void {
    this.count--
    if (row === this.firstRow) this.firstRow = this.#unfinishedFrom(row + 1)
    if (row === this.#unscannedRow) this.#unscannedRow = this.#unfinishedFrom(row + 1)
    else if (row < this.#unscannedRow) {
      this.scannedCount--
      this.available.put(row, false)
      const next = this.chains.remove(row)
      if (next !== noRow) this.#offer(next)
    }
  }

  #unfinishedFrom (row: number): number {
    while (row < this.rowEnd && this.states[row] === finished) row++
    return row
  }

  #allocate (capacity: number): void {
    this.offsets = new Float64Array(capacity)
    this.states = new Array<RecordState>(capacity).fill(finished)
    this.chains = new KeyChains(capacity)
    this.available = new RowSet(capacity)
    this.changed = new RowSet(capacity)
  }

  /** Drops the finished rows, in place unless the capacity changes. */
  #compact (capacity: number): void {
    const { firstRow, rowEnd, touchedEnd, chains, offsets, states } = this
    if (capacity !== offsets.length) this.#allocate(capacity)
    this.chains.clear()
    this.available.clear()
    this.firstRow = this.rowEnd = this.count = 0
    for (let from = firstRow; from < rowEnd; from++) {
      if (states[from] === finished) continue
      const row = this.rowEnd
      this.#append(offsets[from]!, states[from]!)
      if (row >= this.scannedCount) continue
      this.chains.add(row, chains.keyAt(from))
      this.#offer(row)
    }
    this.#unscannedRow = this.scannedCount
    this.touchedEnd = this.rowEnd - (rowEnd - touchedEnd)
    this.trackedEnd = -1
  }
}
