/**
 * The keys of a window whose later records have no rows. Every record in a parked key's range that has the key's hash
 * is unfinished and has never been delivered. All rows of the key lie before that range.
 */
import { shareLimits } from '../limits.ts'

export interface ParkedRange {
  readonly hash: number
  first: number
  /** The offset after the key's last scanned record. */
  end: number
  /** The records in the range. Retention and compaction make it inexact, so it serves only for reports. */
  count: number
}

export interface ParkedKey extends ParkedRange {
  /** The number of the key's scanned rows. */
  rows: number
  /** Whether its head was seen to fail, so that further rows would be of no use. */
  isFailing: boolean
  isChanged: boolean
  /** The part of `count` that was reported as deleted. */
  deleted: number
  /** The last of the second scan's turns that the key was given. */
  turn: number
}

/** A key with at most this many rows needs more. Reading no earlier keeps the batches cached until their delivery. */
export const lowRows = 8

/** Returns how many rows each of some parked keys may have, so that together they use at most half of the window. */
export const rowsPerKey = (windowMax: number, keyCount: number): number =>
  Math.max(1, Math.floor(windowMax / Math.max(10, 2 * keyCount)))

export const parkedKeysMax = (windowMax: number): number => Math.min(shareLimits.parkedKeysMax, windowMax >> 1)

export class ParkedKeys {
  size = 0
  /** The number of all parked records. */
  count = 0
  /** The lowest offset that may be parked. */
  start = Infinity
  /** Whether a key may have come to need rows since the second scan last found none. */
  mayNeedRows = true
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
  add ({ hash, first, end, count }: ParkedRange): void {
    const key = this.#keys.get(hash)
    if (key !== undefined) Object.assign(key, { first, count: key.count + count })
    else {
      this.#keys.set(hash, {
        hash,
        first,
        end,
        count,
        rows: 0,
        isFailing: false,
        isChanged: false,
        deleted: 0,
        turn: 0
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

  rowAdded (hash: number, hasFailed: boolean): void {
    const key = this.#keys.get(hash)
    if (key !== undefined && key.rows++ === 0) key.isFailing = hasFailed
  }

  rowRemoved (hash: number): void {
    const key = this.#keys.get(hash)
    if (key === undefined) return
    key.isFailing = false
    if (--key.rows <= lowRows) this.mayNeedRows = true
  }

  /**
   * Moves the ranges up to the log start. Call {@link settle} afterwards.
   * @returns how many records are lost. For a part of a range that is an estimate, because they cannot be read any more
   */
  dropBelow (logStart: number): number {
    let total = 0
    for (const key of this.values()) {
      if (key.first >= logStart) continue
      const part = Math.min(1, (logStart - key.first) / (key.end - key.first))
      const lost = Math.max(1, Math.round(part * (key.count - key.deleted)))
      Object.assign(key, { first: logStart, deleted: key.deleted + lost, isChanged: true })
      total += lost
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
      key.deleted = Math.max(0, key.deleted - Math.max(0, key.count - count))
      this.count += key.count = count
      this.start = Math.min(this.start, key.first)
    }
    this.size = this.#keys.size
    this.mayNeedRows = true
  }
}
