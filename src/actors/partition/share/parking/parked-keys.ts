/**
 * The keys of a window whose later records have no slots. Every record in a parked key's range that has the key's hash
 * is unfinished and has never been delivered. All slots of the key lie before that range.
 *
 * The parked keys divide half of the window equally, and none gets more than a tenth. Each gets a slot for its head
 * even if the window is full.
 */
import { assert } from '../../../../base/assert.ts'
import type { KeyChains } from '../key-chains.ts'
import { shareLimits } from '../limits.ts'

export interface ParkedRange {
  readonly hash: number
  first: number
  /** The offset after the key's last scanned record. */
  end: number
  /** The records in the range. Retention and compaction make it inexact, so it serves only for reports. */
  count: number
  /** Set once the log start has entered the range. */
  deletion?: Deletion | undefined
}

/** Deleted records cannot be read. Without a mark, a range that keeps growing would count them forever. */
export interface Deletion {
  /** The part of the range's count that was reported as lost. */
  reported: number
  /** An earlier end of the range, and the part of the count that is dropped when the log start reaches it. */
  mark: number
  marked: number
}

export interface ParkedKey extends ParkedRange {
  /** The number of the key's scanned slots. */
  slots: number
  /** Whether its head has failed or was postponed, so that further slots would be of no use. */
  isFailing: boolean
  isChanged: boolean
  /** The last of the second scan's turns that the key was given. */
  turn: number
  /** When the key last got or finished a head, and a moving average of the binary logarithm of the time for a head. */
  headSince: number
  logRecordMs: number
  /** Whether it waits for slower keys to catch up before the log is read for it. */
  isAhead: boolean
}

/** A key with at most this many slots needs more. Reading no earlier keeps the batches cached until their delivery. */
export const lowSlots = 8

/** Returns how many slots each of some parked keys may have, so that together they use at most half of the window. */
export const slotsPerKey = (windowMax: number, keyCount: number): number =>
  Math.max(1, Math.floor(windowMax / Math.max(10, 2 * keyCount)))

export const parkedKeysMax = (windowMax: number): number => Math.min(shareLimits.parkedKeysMax, windowMax >> 1)

/** Takes a range's oldest records off its count. */
export function uncount (range: ParkedRange, count: number): void {
  range.count -= count
  if (range.deletion !== undefined) range.deletion.marked = Math.max(0, range.deletion.marked - count)
}

function uncountDeleted (range: ParkedRange, count: number): void {
  uncount(range, count)
  if (range.deletion !== undefined) range.deletion.reported = Math.max(0, range.deletion.reported - count)
}

export class ParkedKeys {
  size = 0
  /** The largest size since no key was parked. */
  peakSize = 0
  /** The number of all parked records. */
  count = 0
  /** The lowest offset that may be parked. */
  start = Infinity
  /** Whether a key may have come to need slots since the second scan last found none. */
  mayNeedSlots = true
  /** The time of the event that is being handled. */
  now = 0
  readonly #keys = new Map<number, ParkedKey>()

  get (hash: number): ParkedKey | undefined {
    return this.#keys.get(hash)
  }

  values (): MapIterator<ParkedKey> {
    return this.#keys.values()
  }

  holds (offset: number, hash: number): boolean {
    const key = this.#keys.get(hash)
    return key !== undefined && key.first <= offset && offset < key.end
  }

  mayHold (offset: number): boolean {
    return this.values().some(key => this.holds(offset, key.hash))
  }

  /** Parks records that lie before those that their key has parked already. Call {@link settle} afterwards. */
  add ({ hash, first, end, count, deletion }: ParkedRange): void {
    const key = this.#keys.get(hash)
    if (key !== undefined) Object.assign(key, { first, count: key.count + count })
    else {
      this.#keys.set(hash, {
        hash,
        first,
        end,
        count,
        slots: 0,
        isFailing: false,
        isChanged: false,
        deletion,
        turn: 0,
        headSince: this.now,
        logRecordMs: 0,
        isAhead: false
      })
    }
  }

  /** Counts a record that the first scan has found. Returns false if its key is not parked. */
  append (hash: number, offset: number): boolean {
    const key = this.#keys.get(hash)
    if (key === undefined) return false
    key.end = offset + 1
    key.count++
    key.isChanged = true
    this.count++
    return true
  }

  slotAdded (hash: number): void {
    const key = this.#keys.get(hash)
    if (key !== undefined) key.slots++
  }

  headStuck (hash: number): void {
    const key = this.#keys.get(hash)
    if (key !== undefined) key.isFailing = true
  }

  slotRemoved (hash: number): void {
    const key = this.#keys.get(hash)
    if (key === undefined) return
    key.logRecordMs += (Math.log2(1 + this.now - key.headSince) - key.logRecordMs) / 16
    key.headSince = this.now
    key.isFailing = false
    if (--key.slots <= lowSlots) this.mayNeedSlots = true
  }

  /**
   * Moves the ranges up to the log start. Call {@link settle} afterwards.
   * @returns how many records are lost. For a part of a range that is an estimate, because they cannot be read any more
   */
  dropBelow (logStart: number): number {
    let total = 0
    for (const key of this.values()) {
      if (key.first >= logStart) continue
      const deletion = key.deletion ??= { reported: 0, mark: 0, marked: 0 }
      const part = Math.min(1, (logStart - key.first) / (key.end - key.first))
      const lost = Math.max(1, Math.round(part * (key.count - deletion.reported)))
      Object.assign(key, { first: logStart, isChanged: true })
      deletion.reported += lost
      total += lost
      if (logStart < deletion.mark) continue
      uncountDeleted(key, deletion.marked)
      Object.assign(deletion, { mark: key.end, marked: key.count })
    }
    return total
  }

  /** Forgets the keys whose ranges have become empty, and updates the totals. */
  settle (): void {
    this.count = 0
    this.start = Infinity
    for (const key of this.values()) {
      if (key.first >= key.end) {
        this.#keys.delete(key.hash)
        continue
      }
      const count = Math.min(Math.max(1, key.count), key.end - key.first)
      if (count < key.count) uncountDeleted(key, key.count - count)
      this.count += key.count = count
      this.start = Math.min(this.start, key.first)
    }
    this.size = this.#keys.size
    this.peakSize = this.size === 0 ? 0 : Math.max(this.peakSize, this.size)
    this.mayNeedSlots = true
  }

  /** @param scanned  the window's unfinished slots whose keys are known */
  checkInvariants (window: { chains: KeyChains, offsets: Float64Array, progressEnd: number }, scanned: number[]): void {
    const slotCounts = new Map<ParkedKey, number>()
    for (const slot of this.#keys.size > 0 ? scanned : []) {
      const key = this.#keys.get(window.chains.keyAt(slot))
      if (key === undefined) continue
      assert(window.offsets[slot]! < key.first, 'all rows of a parked key lie before its range')
      slotCounts.set(key, (slotCounts.get(key) ?? 0) + 1)
    }
    let count = 0
    let start = Infinity
    for (const key of this.values()) {
      assert(key.count >= 1 && key.count <= key.end - key.first, 'a parked range has records, and room for them')
      assert(key.end <= window.progressEnd, 'a save describes every parked range')
      assert(key.slots === (slotCounts.get(key) ?? 0), 'a parked key counts its rows')
      assert(key.slots > 0 || !key.isFailing, 'only a key with a head is failing')
      count += key.count
      start = Math.min(start, key.first)
    }
    assert(this.size === this.#keys.size && this.count === count, 'the totals match the parked keys')
    assert(this.start === start, 'the parked records start with the lowest range')
  }
}
