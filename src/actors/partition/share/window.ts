/**
 * The unfinished records of one share group in one partition, without their bodies. Each has a row, and rows ascend by
 * offset. An offset below {@link Window.end} without a row is finished or parked, so the span of offsets costs nothing.
 *
 * ```
 *  offsets   3   4   9   10  11  12       a finished row (x) stays until the columns are full
 *  states    x   L   x   L   .   .        L: locked, .: undelivered
 *                ^ start     ^ progressEnd    ^ end
 * ```
 * Rows that come from a saved state have no keys. They are *unscanned*, and not offered until the scan has found them.
 * Row numbers are valid until rows are added or parked, or the window shrinks.
 */
import { assert } from '../../../base/assert.ts'
import type { Chunk } from './chunk.ts'
import { KeyChains, noKey } from './key-chains.ts'
import { ParkedKeys, type ParkedRange } from './parking/parked-keys.ts'
import { finished, isOwnLock, isRetry, isStuck, type RecordState, undelivered } from './record-state.ts'
import { lowerBound, noRow, RowSet } from './rows.ts'

const capacityMin = 64
/** The size of a row in all columns, those of the chains included. */
const rowBytes = 40
const parkedKeyBytes = 220

/** Leaves at least a third of the rows free, so that the cost of compacting them is constant per record. */
const capacityFor = (count: number): number => Math.max(capacityMin, 2 ** Math.ceil(Math.log2(1.5 * count + 1)))

export class Window {
  /** The first offset that has never been scanned. */
  end = 0
  /** The number of unfinished rows, and of the scanned ones among them. */
  count = 0
  scannedCount = 0
  readonly parked = new ParkedKeys()
  /** The rows in use, of which the first is unfinished. */
  firstRow = 0
  rowEnd = 0
  /** From this row on, no record has changed its state, and none is parked. */
  touchedEnd = 0
  /** Whether there is progress that no save contains. */
  isUnsaved = false
  /** The {@link progressEnd} at the last {@link trackChanges}, or -1 if {@link changed} has since been lost. */
  trackedEnd = -1
  changed!: RowSet
  /** The records below this offset are not offered, because they wait for the archive. */
  withheldEnd = 0
  /** The heads that are not locked, backing off or withheld. */
  available!: RowSet
  /** The available rows that have been delivered before, and the retries that this leader has locked. */
  retries!: RowSet
  lockedRetries!: RowSet
  chains!: KeyChains
  /** The columns, which only this class writes. Hot loops read them directly. */
  offsets!: Float64Array
  states!: RecordState[]
  #unscannedRow = 0

  /** @param records  the unfinished records below `end`, by ascending offset */
  constructor (end: number, records: ReadonlyMap<number, RecordState>, parked: readonly ParkedRange[] = []) {
    this.end = end
    for (const range of parked) this.parked.add(range)
    this.parked.settle()
    this.#allocate(capacityFor(records.size))
    for (const [offset, state] of records) this.#append(offset, state)
    this.touchedEnd = this.rowEnd
  }

  /** The lowest offset that may be unfinished. */
  get start (): number {
    return Math.min(this.rowStart, this.parked.start)
  }

  get rowStart (): number {
    return this.offsetAt(this.firstRow)
  }

  /** The number of available first attempts. */
  get firstCount (): number {
    return this.available.count - this.retries.count
  }

  get parkedCount (): number {
    return this.parked.count
  }

  /** The end of what a save must describe. A new leader finds all later records by scanning. */
  get progressEnd (): number {
    return this.offsetAt(this.touchedEnd)
  }

  /** The number of finished offsets from {@link start} to {@link progressEnd}. */
  get finishedCount (): number {
    const unfinished = this.count - (this.rowEnd - this.touchedEnd) + this.parked.count
    return Math.max(0, this.progressEnd - this.start - unfinished)
  }

  /** The offset that the scan must look at next. */
  get scanOffset (): number {
    return this.offsetAt(this.#unscannedRow)
  }

  get bytes (): number {
    return this.offsets.length * rowBytes + this.parked.size * parkedKeyBytes
  }

  offsetAt (row: number): number {
    return row < this.rowEnd ? this.offsets[row]! : this.end
  }

  stateAt (row: number): RecordState {
    return this.states[row]!
  }

  /** Returns the state in an offset's row, or {@link finished} if it has no row. */
  stateOf (offset: number): RecordState {
    const row = this.rowFrom(offset)
    return row < this.rowEnd && this.offsets[row] === offset ? this.states[row]! : finished
  }

  /** Returns the first row whose offset is at least `offset`, or {@link rowEnd}. */
  rowFrom (offset: number): number {
    return lowerBound(this.offsets, offset, this.firstRow, this.rowEnd)
  }

  /** As {@link rowFrom}, for an offset beyond that of `row`. Their distance bounds the search. */
  rowAfter (row: number, offset: number): number {
    const { offsets } = this
    return lowerBound(offsets, offset, row + 1, Math.min(this.rowEnd, row + 1 + offset - offsets[row]!) | 0)
  }

  isHead (row: number): boolean {
    return row < this.#unscannedRow && this.states[row] !== finished && this.chains.isHead(row)
  }

  /** Returns how many records wait behind a head. */
  countBehind (head: number): number {
    return this.chains.countBehind(head) + (this.parked.get(this.chains.keyAt(head))?.count ?? 0)
  }

  /** Adds the record that the scan found at {@link scanOffset}. */
  add (key: number): void {
    if (this.#unscannedRow === this.rowEnd) {
      if (this.parked.size > 0 && this.parked.append(key, this.end)) {
        this.end++
        this.touchedEnd = this.rowEnd
        return
      }
      if (this.rowEnd === this.offsets.length) this.#compact(Math.max(this.rowEnd, capacityFor(this.count)))
      this.#append(this.end++, undelivered)
    }
    const row = this.#unscannedRow
    this.#unscannedRow = this.#unfinishedFrom(row + 1)
    this.scannedCount++
    this.#link(row, key)
  }

  /**
   * Does what {@link add} would for a chunk's records from `first` on, while their offsets follow {@link end} and the
   * columns have room. Returns the index at which it stopped, which is `first` if keys are parked or rows unscanned.
   */
  addRun (chunk: Chunk, first: number, endMax: number, isOrdered: boolean): number {
    if (this.parked.size > 0 || this.#unscannedRow < this.rowEnd) return first
    const { offsets, states, chains, available, rowEnd, end } = this
    const countMax = Math.min(endMax - first, offsets.length - rowEnd)
    let count = 0
    for (; count < countMax && chunk.offsetAt(first + count) === end + count; count++) {
      const row = rowEnd + count
      offsets[row] = end + count
      states[row] = undelivered
      chains.add(row, isOrdered ? chunk.keyAt(first + count) : noKey)
      if (chains.isHead(row)) available.put(row, true)
    }
    this.#unscannedRow = this.rowEnd += count
    this.end += count
    this.count += count
    this.scannedCount += count
    return first + count
  }

  /** Parks each of these rows with the rest of its chain. All rows must have been scanned. */
  park (firstRows: readonly number[]): void {
    const { chains, offsets, states } = this
    for (let row of firstRows) {
      const range = { hash: chains.keyAt(row), first: offsets[row]!, end: 0, count: 0 }
      for (; row !== noRow; row = chains.rowBehind(row, 1)) {
        states[row] = finished
        range.end = offsets[row]! + 1
        range.count++
      }
      this.scannedCount -= range.count
      this.parked.add(range)
    }
    this.#settleParked()
    this.#compact(offsets.length)
  }

  /**
   * Inserts rows for the records that have just left their parked ranges. All rows must have been scanned.
   * @param keys  the records' keys by offset
   */
  unpark (keys: ReadonlyMap<number, number>): void {
    if (keys.size === 0) return this.#settleParked()
    const capacity = this.offsets.length
    if (this.rowEnd + keys.size > capacity) this.#compact(Math.max(capacity, capacityFor(this.count + keys.size)))
    const { chains, offsets, states, firstRow } = this
    const added = Float64Array.from(keys.keys()).sort()
    for (let left = added.length, from = this.rowEnd - 1; left > 0;) {
      const row = from + left
      const isNew = from < firstRow || offsets[from]! < added[left - 1]!
      offsets[row] = isNew ? added[--left]! : offsets[from]!
      states[row] = isNew ? undelivered : states[from]!
      chains.setKey(row, isNew ? keys.get(offsets[row])! : chains.keyAt(from--))
    }
    this.rowEnd += added.length
    this.scannedCount += added.length
    this.#settleParked()
    this.#compact(offsets.length)
  }

  /** Finishes the parked records below an offset, and returns about how many there were. */
  dropParked (end: number): number {
    if (this.parked.start >= end) return 0
    const count = this.parked.dropBelow(end)
    this.#settleParked()
    return count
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

  withhold (end: number): void {
    this.withheldEnd = end
    for (let row = this.firstRow; row < this.#unscannedRow; row++) if (this.states[row] !== finished) this.#offer(row)
  }

  /** Starts to collect the rows that change from now on. */
  trackChanges (): void {
    this.changed.clear()
    if (this.parked.size > 0) { for (const key of this.parked.values()) key.isChanged = false }
    this.trackedEnd = this.progressEnd
  }

  /** Frees the memory that an earlier backlog needed. */
  shrink (): void {
    const capacity = capacityFor(this.count)
    if (4 * capacity <= this.offsets.length) this.#compact(capacity)
  }

  checkInvariants (): void {
    const { firstRow, rowEnd, touchedEnd, offsets, states } = this
    const scanned: number[] = []
    let count = 0
    for (let row = firstRow; row < rowEnd; row++) {
      assert(offsets[row]! < this.offsetAt(row + 1), 'the rows of a window ascend, and lie below its end')
      assert(row < touchedEnd || states[row] === undelivered, 'the rows behind the progress are undelivered')
      if (states[row] === finished) continue
      count++
      if (row < this.#unscannedRow) scanned.push(row)
    }
    assert(this.count === count && this.scannedCount === scanned.length, 'a window counts its unfinished rows')
    for (const row of [firstRow, this.#unscannedRow]) {
      assert(row === rowEnd || (row < rowEnd && states[row] !== finished), 'a window points to unfinished rows')
    }
    assert(firstRow <= touchedEnd && touchedEnd <= rowEnd, 'the progress ends within the rows')
    assert(rowEnd <= offsets.length, 'the rows fit into the columns')
    assert(this.trackedEnd <= this.progressEnd, 'the progress does not go back')
    this.chains.checkInvariants(scanned)
    this.parked.checkInvariants(this, scanned)
    const available = scanned.filter(row => states[row]!.until === 0 && this.chains.isHead(row))
      .filter(row => offsets[row]! >= this.withheldEnd)
    assert(this.available.equals(available), 'the available rows are the heads without a lock or a back-off')
    const retries = available.filter(row => isRetry(states[row]!))
    assert(this.retries.equals(retries), 'the retries are the available rows that have been delivered')
    const lockedRetries = scanned.filter(row => isOwnLock(states[row]!) && isRetry(states[row]!))
    assert(this.lockedRetries.equals(lockedRetries), 'the locked retries are those that this leader has granted')
  }

  #append (offset: number, state: RecordState): void {
    this.offsets[this.rowEnd] = offset
    this.states[this.rowEnd++] = state
    this.count++
  }

  #settleParked (): void {
    const { size } = this.parked
    this.parked.settle()
    // A save of changes cannot say that a key is no longer parked.
    if (this.parked.size < size) this.trackedEnd = -1
    this.touchedEnd = this.rowEnd
    this.isUnsaved = true
  }

  #link (row: number, key: number): void {
    this.chains.add(row, key)
    if (this.parked.size > 0) this.parked.rowAdded(key)
    this.#offer(row)
  }

  #offer (row: number): void {
    const state = this.states[row]!
    const isAvailable = state.until === 0 && this.chains.isHead(row) && this.offsets[row]! >= this.withheldEnd
    this.available.put(row, isAvailable)
    if (!isRetry(state)) return
    if (isStuck(state) && this.chains.isHead(row)) this.parked.headStuck(this.chains.keyAt(row))
    this.retries.put(row, isAvailable)
    this.lockedRetries.put(row, isOwnLock(state))
  }

  #remove (row: number): void {
    this.count--
    if (row === this.firstRow) this.firstRow = this.#unfinishedFrom(row + 1)
    if (row === this.#unscannedRow) this.#unscannedRow = this.#unfinishedFrom(row + 1)
    else if (row < this.#unscannedRow) {
      this.scannedCount--
      this.available.put(row, false)
      if (this.retries.count > 0) this.retries.put(row, false)
      if (this.lockedRetries.count > 0) this.lockedRetries.put(row, false)
      if (this.parked.size > 0) this.parked.rowRemoved(this.chains.keyAt(row))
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
    this.retries = new RowSet(capacity)
    this.lockedRetries = new RowSet(capacity)
    this.changed = new RowSet(capacity)
  }

  /** Drops the finished rows, in place unless the capacity changes. */
  #compact (capacity: number): void {
    const { firstRow, rowEnd, touchedEnd, chains, offsets, states } = this
    if (capacity !== offsets.length) this.#allocate(capacity)
    this.chains.clear()
    this.available.clear()
    this.retries.clear()
    this.lockedRetries.clear()
    for (const key of this.parked.values()) key.rows = 0
    this.firstRow = this.rowEnd = this.count = 0
    for (let from = firstRow; from < rowEnd; from++) {
      if (states[from] === finished) continue
      const row = this.rowEnd
      this.#append(offsets[from]!, states[from]!)
      if (row < this.scannedCount) this.#link(row, chains.keyAt(from))
    }
    this.#unscannedRow = this.scannedCount
    this.touchedEnd = this.rowEnd - (rowEnd - touchedEnd)
    this.trackedEnd = -1
  }
}
