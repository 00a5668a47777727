/** Chooses the records that a member gets from an open share state, and scans the log only as far as that needs. */
import type { Outbox } from '../../runtime/actor.ts'
import { ChunkReader } from './chunk-reader.ts'
import type { Chunk } from './chunk.ts'
import { shareLimits } from './limits.ts'
import { type GroupFacts, Locks } from './locks.ts'
import type { ShareAcquire } from './messages.ts'
import type { SharePorts } from './ports.ts'
import { barredMemberOf, finished } from './record-state.ts'
import { noRow } from './rows.ts'
import { Scan } from './scan.ts'
import { Selection } from './selection.ts'
import type { Window } from './window.ts'

export class Dispatcher {
  readonly window: Window
  readonly reader: ChunkReader
  readonly scan: Scan
  readonly locks: Locks
  /** Until this time, free records are kept for the members below their share. Infinity while none are free. */
  reservedUntil = Infinity
  readonly #group: GroupFacts

  constructor (window: Window, group: GroupFacts, ports: SharePorts) {
    this.window = window
    this.reader = new ChunkReader(ports, group.settings)
    this.scan = new Scan(window, this.reader, group.settings.isOrdered, ports)
    this.locks = new Locks(window, group, ports.events)
    this.#group = group
  }

  /** Returns how many records could be acquired, and notes since when there have been some. */
  countFree (now: number): number {
    const count = Math.min(this.window.available.count, this.locks.freeCount)
    this.reservedUntil = count === 0 ? Infinity : Math.min(this.reservedUntil, now + shareLimits.reservedMs)
    return count
  }

  /**
   * Returns how many records a member may acquire. In an ordered group that is its share of the heads, or one consumer
   * would take every key. Its locks count against the share, because some clients fetch ahead, but only while the other
   * members take what is left for them.
   */
  allowance (memberId: string, now: number): number {
    const { settings, members } = this.#group
    const free = this.countFree(now)
    if (!settings.isOrdered) return free
    const share = Math.ceil((free + this.locks.count) / Math.max(1, members))
    const open = this.window.available.count - this.locks.barredCount(memberId)
    return Math.max(0, Math.min(free, open, now < this.reservedUntil ? share - this.locks.countOf(memberId) : share))
  }

  /** Whether the member's acknowledgements may be what keeps other records from being delivered. */
  isAwaited (memberId: string): boolean {
    const { locks } = this
    if (locks.countOf(memberId) === 0) return false
    return locks.freeCount === 0 || this.scan.isFull ||
      (this.#group.settings.isOrdered && this.window.count > locks.count)
  }

  /** Scans until a record is available, and returns whether one could be delivered now. */
  prepare (out: Outbox, now: number): boolean {
    const { window, reader, scan } = this
    while (!this.locks.hasUnbarred && scan.canContinue) if (!scan.step(out, now)) break
    if (this.countFree(now) === 0) return false
    return now >= reader.retryAt || reader.find(window.offsetAt(window.available.next(window.firstRow))) !== undefined
  }

  /**
   * Returns the records for a request, not yet locked, or undefined if it must wait for a read.
   * @param readEnd  the reader's count of reads from which the request makes do with the records that it has
   */
  select (request: ShareAcquire, readEnd: number, out: Outbox, now: number): Selection | undefined {
    const { reader, scan } = this
    const bytesMax = Math.min(request.bytesMax, shareLimits.responseBytesMax)
    while (reader.readCount < readEnd && this.#needsMore(request, bytesMax) && scan.canContinue) {
      if (scan.step(out, now)) continue
      if (now >= reader.retryAt) return undefined
      break
    }
    const selection = new Selection(bytesMax)
    const countMax = Math.min(request.recordsMax, this.allowance(request.memberId, now))
    let isReading = false
    this.#fill(selection, request.memberId, countMax, offset => {
      const cached = reader.find(offset)
      if (cached !== undefined || (reader.readCount >= readEnd && selection.rows.length > 0)) return cached
      const loaded = reader.load(offset, shareLimits.rereadBytes, out, now)
      isReading = loaded === undefined && now >= reader.retryAt
      return loaded
    })
    return isReading ? undefined : selection
  }

  #needsMore ({ memberId, recordsMax }: ShareAcquire, bytesMax: number): boolean {
    const { settings, members } = this.#group
    const own = Math.min(recordsMax, Math.ceil(Math.max(1, bytesMax) / this.scan.recordBytes))
    // A member's share reaches what it asks for only if the window has as many heads for each of the others.
    const wanted = settings.isOrdered ? Math.max(own, own * members - this.locks.count) : own
    return this.window.available.count - this.locks.barredCount(memberId) < Math.min(wanted, this.locks.freeCount)
  }

  /** Selects the available records with the lowest offsets, up to the first one for which there is no chunk. */
  #fill (
    selection: Selection,
    memberId: string,
    countMax: number,
    chunkAt: (offset: number) => Chunk | undefined
  ): void {
    const { window, locks } = this
    const { available, firstRow } = window
    const { rows } = selection
    const hasBars = locks.barredCount(memberId) > 0
    let chunk: Chunk | undefined
    let index = 0
    for (let row = available.next(firstRow); row !== noRow && rows.length < countMax; row = available.next(row + 1)) {
      if (hasBars && barredMemberOf(window.stateAt(row)) === memberId) continue
      const offset = window.offsets[row]!
      const isAlone = locks.isDeliveredAlone(window.stateAt(row))
      if (isAlone && rows.length > 0) return
      if (chunk === undefined || offset >= chunk.end) chunk = chunkAt(offset)
      if (chunk === undefined) return
      if (++index >= chunk.count || chunk.offsetAt(index) !== offset) index = chunk.indexFrom(offset)
      // Compaction may have removed the record since the scan.
      if (index === chunk.count || chunk.offsetAt(index) !== offset) window.set(row, finished)
      else if (!selection.add(row, chunk, index) || isAlone) return
    }
  }
}
