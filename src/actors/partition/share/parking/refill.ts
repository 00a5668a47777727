/**
 * The second scan, which gives parked keys new slots. It reads where one key needs them, and serves every key whose
 * range starts in that chunk, so keys that advance together share their reads.
 */
import type { Outbox } from '../../../../runtime/actor.ts'
import type { ChunkReader } from '../chunk-reader.ts'
import type { Chunk } from '../chunk.ts'
import { noKey } from '../key-chains.ts'
import { shareLimits } from '../limits.ts'
import type { Window } from '../window.ts'
import { formScanGroups } from './scan-groups.ts'
import type { ScanThrottle } from './scan-throttle.ts'
import { lowSlots, type ParkedKey, slotsPerKey, uncount } from './parked-keys.ts'

/** The chunks of one round, of which at most the first is read. */
const chunksMax = 16
/** Inserting slots renumbers the window, so the pause after a round grows by a millisecond for this many slots. */
const slotsPerMs = 4000
/** After a failed read, other reads come first for this long. */
const yieldMs = 100
/** How often the keys that wait for their scan group check whether it has stopped. */
const scanGroupCheckMs = 20

export class Refill {
  readonly #window: Window
  readonly #reader: ChunkReader
  readonly #throttle: ScanThrottle
  readonly #isOrdered: boolean
  /** The hash of the key for which a chunk is being read. */
  #awaited = noKey
  #turn = 0
  /** The offsets that a scan group may span, by the size of the last chunk's records. */
  #scanGroupSpan = Infinity
  #scanGroupCheckAt = Infinity
  /** The slots that this round may add, and that one key may have. */
  #room = 0
  #slotsMax = 0
  /** The hashes of this round's new slots, by offset. */
  readonly #found = new Map<number, number>()

  constructor (window: Window, reader: ChunkReader, throttle: ScanThrottle, isOrdered: boolean) {
    this.#window = window
    this.#reader = reader
    this.#throttle = throttle
    this.#isOrdered = isOrdered
  }

  /** Returns when {@link advance} has work next, apart from the end of a read. */
  dueAt (now: number): number {
    if (this.#reader.isReading) return Infinity
    return this.#mayHaveWork ? Math.max(this.#throttle.resumeAt, now + 1) : this.#scanGroupCheckAt
  }

  /** A key's earlier records could be among the slots that a new leader has not scanned yet. */
  get #mayHaveWork (): boolean {
    const { parked, count, scannedCount } = this.#window
    return parked.size > 0 && parked.mayNeedSlots && scannedCount === count
  }

  advance (windowMax: number, out: Outbox, now: number): void {
    const window = this.#window
    const { parked } = window
    // Without order, slots have no keys, so any finished record makes room for any key.
    if (!this.#isOrdered || window.end > this.#reader.readableEnd()) parked.mayNeedSlots = true
    if (now >= this.#scanGroupCheckAt) parked.mayNeedSlots = true
    if (!this.#mayHaveWork || now < this.#throttle.resumeAt) return
    this.#room = windowMax - window.count
    this.#slotsMax = this.#isOrdered ? slotsPerKey(windowMax, parked.size) : Infinity
    const key = parked.get(this.#awaited) ?? this.#nextKey(now)
    if (key !== undefined) this.#runRound(key, out, now)
    else if (window.end > this.#reader.readableEnd()) this.#throttle.pauseUntil(now + yieldMs)
    else parked.mayNeedSlots = false
  }

  #runRound (key: ParkedKey, out: Outbox, now: number): void {
    const reader = this.#reader
    const cached = reader.find(key.first)
    const chunk = cached ?? reader.load(key.first, shareLimits.scanBytes, out, now)
    const wasRead = cached === undefined || this.#awaited === key.hash
    this.#awaited = noKey
    if (chunk === undefined) {
      if (now < reader.retryAt) this.#throttle.pauseUntil(reader.retryAt + yieldMs)
      else this.#awaited = key.hash
      return
    }
    const found = this.#found
    if (chunk.count > 0) {
      this.#scanGroupSpan = shareLimits.scanGroupBytes * (chunk.end - chunk.start) / chunk.bytes
    }
    this.#collect(chunk)
    if (wasRead) this.#throttle.pass(chunk.bytes * (1 - found.size / Math.max(1, chunk.count)), now)
    this.#collectCached()
    this.#window.unpark(found)
    this.#throttle.pauseUntil(now + 1 + (found.size > 0 ? this.#window.count / slotsPerMs : 0))
    found.clear()
  }

  #collectCached (): void {
    let left = chunksMax - 1
    for (const key of this.#window.parked.values()) {
      for (let chunk; this.#needsSlots(key) && (chunk = this.#reader.find(key.first)) !== undefined;) {
        this.#collect(chunk)
        if (--left === 0) return
      }
    }
  }

  /**
   * Every other turn goes to the key that is furthest behind, which decides when the backlog ends. The rest go to the
   * key that has waited longest.
   */
  #nextKey (now: number): ParkedKey | undefined {
    const by = this.#turn % 2 === 0 ? 'first' : 'turn'
    const readableEnd = this.#reader.readableEnd()
    if (this.#isOrdered) formScanGroups(this.#window.parked, this.#scanGroupSpan, now)
    this.#scanGroupCheckAt = Infinity
    let next: ParkedKey | undefined
    for (const key of this.#window.parked.values()) {
      if (!this.#needsSlots(key) || key.first >= readableEnd) continue
      if (key.isAhead) this.#scanGroupCheckAt = now + scanGroupCheckMs
      else if (next === undefined || key[by] < next[by]) next = key
    }
    if (next !== undefined) next.turn = ++this.#turn
    return next
  }

  #needsSlots (key: ParkedKey): boolean {
    return key.first < key.end && key.slots <= Math.min(lowSlots, this.#slotsMax / 2) && this.#takesSlot(key)
  }

  /** A key gets its head even in a full window, whose other slots may never finish. */
  #takesSlot ({ slots, isFailing, first, end, count }: ParkedKey): boolean {
    if (slots === 0 && this.#isOrdered) return true
    // Slots that lie further apart would lose their cached batches before their delivery.
    const isNear = slots <= lowSlots || (slots - lowSlots) * (end - first) < this.#scanGroupSpan * count
    return this.#room > 0 && slots < this.#slotsMax && !isFailing && isNear
  }

  /** Moves each range that starts in the chunk up to the first record that gets no slot. */
  #collect (chunk: Chunk): void {
    const served = new Map<number, ParkedKey>()
    let first = chunk.end
    for (const key of this.#window.parked.values()) {
      if (key.first < chunk.start || key.first >= chunk.end || !this.#takesSlot(key)) continue
      served.set(key.hash, key)
      first = Math.min(first, key.first)
      key.isChanged = true
    }
    // The first scan parks nothing beyond an opaque batch, unless it passed over that batch as aborted.
    const count = chunk.isOpaque ? 0 : chunk.count
    for (let index = chunk.indexFrom(first); index < count && served.size > 0; index++) {
      const key = served.get(chunk.keyAt(index))
      const offset = chunk.offsetAt(index)
      if (key === undefined || offset < key.first) continue
      if (offset < key.end && this.#takesSlot(key)) this.#take(key, offset)
      else {
        key.first = offset
        served.delete(key.hash)
      }
    }
    for (const key of served.values()) key.first = chunk.end
  }

  #take (key: ParkedKey, offset: number): void {
    this.#found.set(offset, this.#isOrdered ? key.hash : noKey)
    this.#room--
    if (key.slots++ === 0) key.headSince = this.#window.parked.now
    uncount(key, 1)
  }
}
