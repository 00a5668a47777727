/**
 * The unfinished records of one share group in one partition, without their bodies. Each has a slot, and slots ascend
 * by offset. An offset below {@link Window.end} without a slot is finished or parked, so the span of offsets costs
 * nothing.
 *
 * ```
 *  offsets   3   4   9   10  11  12       a finished slot (x) stays until the columns are full
 *  states    x   L   x   L   .   .        L: locked, .: undelivered
 *                ^ start     ^ progressEnd    ^ end
 * ```
 * Slots that come from a saved state have no keys. They are *unscanned*, and not offered until the scan has found them.
 * Slot numbers are valid until slots are added or parked, or the window shrinks.
 */
import { assert } from '../../../base/assert.ts'
import type { Chunk } from './chunk.ts'
import { KeyChains, noKey } from './key-chains.ts'
import { ParkedKeys, type ParkedRange } from './parking/parked-keys.ts'
import { finished, isOwnLock, isRetry, isStuck, type RecordState, undelivered } from './record-state.ts'
import { lowerBound, noSlot, SlotSet } from './slots.ts'

const capacityMin = 64
/** The size of a slot in all columns, those of the chains included. */
const slotBytes = 40
const parkedKeyBytes = 220

/** Leaves at least a third of the slots free, so that the cost of compacting them is constant per record. */
const capacityFor = (count: number): number => Math.max(capacityMin, 2 ** Math.ceil(Math.log2(1.5 * count + 1)))

export class Window {
  /** The first offset that has never been scanned. */
  end = 0
  /** The number of unfinished slots, and of the scanned ones among them. */
  count = 0
  scannedCount = 0
  readonly parked = new ParkedKeys()
  /** The slots in use, of which the first is unfinished. */
  firstSlot = 0
  slotEnd = 0
  /** From this slot on, no record has changed its state, and none is parked. */
  touchedEnd = 0
  /** Whether there is progress that no save contains. */
  isUnsaved = false
  /** The {@link progressEnd} at the last {@link trackChanges}, or -1 if {@link changed} has since been lost. */
  trackedEnd = -1
  changed!: SlotSet
  /** The records below this offset are not offered, because they wait for the archive. */
  withheldEnd = 0
  /** The heads that are not locked, backing off or withheld. */
  available!: SlotSet
  /** The available slots that have been delivered before, and the retries that this leader has locked. */
  retries!: SlotSet
  lockedRetries!: SlotSet
  chains!: KeyChains
  /** The columns, which only this class writes. Hot loops read them directly. */
  offsets!: Float64Array
  states!: RecordState[]
  #unscannedSlot = 0

  /** @param records  the unfinished records below `end`, by ascending offset */
  constructor (end: number, records: ReadonlyMap<number, RecordState>, parked: readonly ParkedRange[] = []) {
    this.end = end
    for (const range of parked) this.parked.add(range)
    this.parked.settle()
    this.#allocate(capacityFor(records.size))
    for (const [offset, state] of records) this.#append(offset, state)
    this.touchedEnd = this.slotEnd
  }

  /** The lowest offset that may be unfinished. */
  get start (): number {
    return Math.min(this.slotStart, this.parked.start)
  }

  get slotStart (): number {
    return this.offsetAt(this.firstSlot)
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
    const unfinished = this.count - (this.slotEnd - this.touchedEnd) + this.parked.count
    return Math.max(0, this.progressEnd - this.start - unfinished)
  }

  /** The offset that the scan must look at next. */
  get scanOffset (): number {
    return this.offsetAt(this.#unscannedSlot)
  }

  get bytes (): number {
    return this.offsets.length * slotBytes + this.parked.size * parkedKeyBytes
  }

  offsetAt (slot: number): number {
    return slot < this.slotEnd ? this.offsets[slot]! : this.end
  }

  stateAt (slot: number): RecordState {
    return this.states[slot]!
  }

  /** Returns the state in an offset's slot, or {@link finished} if it has no slot. */
  stateOf (offset: number): RecordState {
    const slot = this.slotFrom(offset)
    return slot < this.slotEnd && this.offsets[slot] === offset ? this.states[slot]! : finished
  }

  /** Returns the first slot whose offset is at least `offset`, or {@link slotEnd}. */
  slotFrom (offset: number): number {
    return lowerBound(this.offsets, offset, this.firstSlot, this.slotEnd)
  }

  /** As {@link slotFrom}, for an offset beyond that of `slot`. Their distance bounds the search. */
  slotAfter (slot: number, offset: number): number {
    const { offsets } = this
    return lowerBound(offsets, offset, slot + 1, Math.min(this.slotEnd, slot + 1 + offset - offsets[slot]!) | 0)
  }

  isHead (slot: number): boolean {
    return slot < this.#unscannedSlot && this.states[slot] !== finished && this.chains.isHead(slot)
  }

  /** Returns how many records wait behind a head. */
  countBehind (head: number): number {
    return this.chains.countBehind(head) + (this.parked.get(this.chains.keyAt(head))?.count ?? 0)
  }

  /** Adds the record that the scan found at {@link scanOffset}. */
  add (key: number): void {
    if (this.#unscannedSlot === this.slotEnd) {
      if (this.parked.size > 0 && this.parked.append(key, this.end)) {
        this.end++
        this.touchedEnd = this.slotEnd
        return
      }
      if (this.slotEnd === this.offsets.length) this.#compact(Math.max(this.slotEnd, capacityFor(this.count)))
      this.#append(this.end++, undelivered)
    }
    const slot = this.#unscannedSlot
    this.#unscannedSlot = this.#unfinishedFrom(slot + 1)
    this.scannedCount++
    this.#link(slot, key)
  }

  /**
   * Does what {@link add} would for a chunk's records from `first` on, while their offsets follow {@link end} and the
   * columns have room. Returns the index at which it stopped, which is `first` if keys are parked or slots unscanned.
   */
  addRun (chunk: Chunk, first: number, endMax: number, isOrdered: boolean): number {
    if (this.parked.size > 0 || this.#unscannedSlot < this.slotEnd) return first
    const { offsets, states, chains, available, slotEnd, end } = this
    const countMax = Math.min(endMax - first, offsets.length - slotEnd)
    let count = 0
    for (; count < countMax && chunk.offsetAt(first + count) === end + count; count++) {
      const slot = slotEnd + count
      offsets[slot] = end + count
      states[slot] = undelivered
      chains.add(slot, isOrdered ? chunk.keyAt(first + count) : noKey)
      if (chains.isHead(slot)) available.put(slot, true)
    }
    this.#unscannedSlot = this.slotEnd += count
    this.end += count
    this.count += count
    this.scannedCount += count
    return first + count
  }

  /** Parks each of these slots with the rest of its chain. All slots must have been scanned. */
  park (firstSlots: readonly number[]): void {
    const { chains, offsets, states } = this
    for (let slot of firstSlots) {
      const range = { hash: chains.keyAt(slot), first: offsets[slot]!, end: 0, count: 0 }
      for (; slot !== noSlot; slot = chains.slotBehind(slot, 1)) {
        states[slot] = finished
        range.end = offsets[slot]! + 1
        range.count++
      }
      this.scannedCount -= range.count
      this.parked.add(range)
    }
    this.#settleParked()
    this.#compact(offsets.length)
  }

  /**
   * Inserts slots for the records that have just left their parked ranges. All slots must have been scanned.
   * @param keys  the records' keys by offset
   */
  unpark (keys: ReadonlyMap<number, number>): void {
    if (keys.size === 0) return this.#settleParked()
    const capacity = this.offsets.length
    if (this.slotEnd + keys.size > capacity) this.#compact(Math.max(capacity, capacityFor(this.count + keys.size)))
    const { chains, offsets, states, firstSlot } = this
    const added = Float64Array.from(keys.keys()).sort()
    for (let left = added.length, from = this.slotEnd - 1; left > 0;) {
      const slot = from + left
      const isNew = from < firstSlot || offsets[from]! < added[left - 1]!
      offsets[slot] = isNew ? added[--left]! : offsets[from]!
      states[slot] = isNew ? undelivered : states[from]!
      chains.setKey(slot, isNew ? keys.get(offsets[slot])! : chains.keyAt(from--))
    }
    this.slotEnd += added.length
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
    if (this.touchedEnd === this.slotEnd) this.isUnsaved = true
  }

  /** Changes the state of an unfinished record. */
  set (slot: number, state: RecordState): void {
    this.states[slot] = state
    this.changed.put(slot, true)
    this.isUnsaved = true
    if (slot >= this.touchedEnd) this.touchedEnd = slot + 1
    if (state === finished) this.#remove(slot)
    else if (slot < this.#unscannedSlot) this.#offer(slot)
  }

  withhold (end: number): void {
    this.withheldEnd = end
    for (let slot = this.firstSlot; slot < this.#unscannedSlot; slot++) {
      if (this.states[slot] !== finished) this.#offer(slot)
    }
  }

  /** Starts to collect the slots that change from now on. */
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
    const { firstSlot, slotEnd, touchedEnd, offsets, states } = this
    const scanned: number[] = []
    let count = 0
    for (let slot = firstSlot; slot < slotEnd; slot++) {
      assert(offsets[slot]! < this.offsetAt(slot + 1), 'the rows of a window ascend, and lie below its end')
      assert(slot < touchedEnd || states[slot] === undelivered, 'the rows behind the progress are undelivered')
      if (states[slot] === finished) continue
      count++
      if (slot < this.#unscannedSlot) scanned.push(slot)
    }
    assert(this.count === count && this.scannedCount === scanned.length, 'a window counts its unfinished rows')
    for (const slot of [firstSlot, this.#unscannedSlot]) {
      assert(slot === slotEnd || (slot < slotEnd && states[slot] !== finished), 'a window points to unfinished rows')
    }
    assert(firstSlot <= touchedEnd && touchedEnd <= slotEnd, 'the progress ends within the rows')
    assert(slotEnd <= offsets.length, 'the rows fit into the columns')
    assert(this.trackedEnd <= this.progressEnd, 'the progress does not go back')
    this.chains.checkInvariants(scanned)
    this.parked.checkInvariants(this, scanned)
    const available = scanned.filter(slot => states[slot]!.until === 0 && this.chains.isHead(slot))
      .filter(slot => offsets[slot]! >= this.withheldEnd)
    assert(this.available.equals(available), 'the available rows are the heads without a lock or a back-off')
    const retries = available.filter(slot => isRetry(states[slot]!))
    assert(this.retries.equals(retries), 'the retries are the available rows that have been delivered')
    const lockedRetries = scanned.filter(slot => isOwnLock(states[slot]!) && isRetry(states[slot]!))
    assert(this.lockedRetries.equals(lockedRetries), 'the locked retries are those that this leader has granted')
  }

  #append (offset: number, state: RecordState): void {
    this.offsets[this.slotEnd] = offset
    this.states[this.slotEnd++] = state
    this.count++
  }

  #settleParked (): void {
    const { size } = this.parked
    this.parked.settle()
    // A save of changes cannot say that a key is no longer parked.
    if (this.parked.size < size) this.trackedEnd = -1
    this.touchedEnd = this.slotEnd
    this.isUnsaved = true
  }

  #link (slot: number, key: number): void {
    this.chains.add(slot, key)
    if (this.parked.size > 0) this.parked.slotAdded(key)
    this.#offer(slot)
  }

  #offer (slot: number): void {
    const state = this.states[slot]!
    const isAvailable = state.until === 0 && this.chains.isHead(slot) && this.offsets[slot]! >= this.withheldEnd
    this.available.put(slot, isAvailable)
    if (!isRetry(state)) return
    if (isStuck(state) && this.chains.isHead(slot)) this.parked.headStuck(this.chains.keyAt(slot))
    this.retries.put(slot, isAvailable)
    this.lockedRetries.put(slot, isOwnLock(state))
  }

  #remove (slot: number): void {
    this.count--
    if (slot === this.firstSlot) this.firstSlot = this.#unfinishedFrom(slot + 1)
    if (slot === this.#unscannedSlot) this.#unscannedSlot = this.#unfinishedFrom(slot + 1)
    else if (slot < this.#unscannedSlot) {
      this.scannedCount--
      this.available.put(slot, false)
      if (this.retries.count > 0) this.retries.put(slot, false)
      if (this.lockedRetries.count > 0) this.lockedRetries.put(slot, false)
      if (this.parked.size > 0) this.parked.slotRemoved(this.chains.keyAt(slot))
      const next = this.chains.remove(slot)
      if (next !== noSlot) this.#offer(next)
    }
  }

  #unfinishedFrom (slot: number): number {
    while (slot < this.slotEnd && this.states[slot] === finished) slot++
    return slot
  }

  #allocate (capacity: number): void {
    this.offsets = new Float64Array(capacity)
    this.states = new Array<RecordState>(capacity).fill(finished)
    this.chains = new KeyChains(capacity)
    this.available = new SlotSet(capacity)
    this.retries = new SlotSet(capacity)
    this.lockedRetries = new SlotSet(capacity)
    this.changed = new SlotSet(capacity)
  }

  /** Drops the finished slots, in place unless the capacity changes. */
  #compact (capacity: number): void {
    const { firstSlot, slotEnd, touchedEnd, chains, offsets, states } = this
    if (capacity !== offsets.length) this.#allocate(capacity)
    this.chains.clear()
    this.available.clear()
    this.retries.clear()
    this.lockedRetries.clear()
    for (const key of this.parked.values()) key.slots = 0
    this.firstSlot = this.slotEnd = this.count = 0
    for (let from = firstSlot; from < slotEnd; from++) {
      if (states[from] === finished) continue
      const slot = this.slotEnd
      this.#append(offsets[from]!, states[from]!)
      if (slot < this.scannedCount) this.#link(slot, chains.keyAt(from))
    }
    this.#unscannedSlot = this.scannedCount
    this.touchedEnd = this.slotEnd - (slotEnd - touchedEnd)
    this.trackedEnd = -1
  }
}
