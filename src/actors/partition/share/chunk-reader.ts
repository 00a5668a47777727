/** Reads the log for one share state, one read at a time, and caches the chunks that its window still needs. */
import { assert } from '../../../base/assert.ts'
import { backOffMs } from '../../../base/back-off.ts'
import type { Offset } from '../../../base/ids.ts'
import type { ShareSettings } from '../../../protocol/domain/group-settings.ts'
import { stalePosition } from '../../../storage/log/reading/stale-plans.ts'
import type { Message, Outbox } from '../../../runtime/actor.ts'
import { Chunk } from './chunk.ts'
import type { ShareIo } from './io.ts'
import { Selection } from './selection.ts'
import { noSlot } from './slots.ts'

const retry = { firstMs: 10, msMax: 1000 }
/** How often a member is told that the log cannot be read. */
const reportMs = 5000
/** Reads from the page cache end at once, so a long scan would block the thread without this limit. */
const readsPerTurnMax = 32
/** A part of a chunk aims at this share of its limit, because records differ in size, and buffers are rounded up. */
const partShare = 0.75

interface Found {
  /** Undefined if the read failed, and empty if it found only hidden and aborted batches up to `end`. */
  readonly batches: Uint8Array | undefined
  readonly offset: number
  readonly end: number
  /** Whether the log has changed under the read or has no part in it, so that a failure is no sign of damage. */
  readonly isStale: boolean
}

export interface ChunkRead extends Message, Found {
  readonly kind: 'share-read'
  readonly reader: ChunkReader
}

export class ChunkReader {
  /** The number of reads that have ended. */
  readCount = 0
  /** After a failed read, no other starts before this time. */
  retryAt = 0
  /** When to continue after the reads of one event loop turn are used up. */
  resumeAt = 0
  /** The offset at which a read has failed, until a member has been told. */
  unreadableOffset: number | undefined
  /** The offset at which the last read had to wait for the archive, and since when reads have done so. */
  awaited: { readonly offset: number, readonly since: number } | undefined
  /** No read starts below this offset, so that the archive cannot make the reads of local records pause. */
  withheldEnd = 0
  hashesKeys: boolean
  readonly #hasWideHashes: boolean
  readonly #io: ShareIo
  readonly #settings: Pick<ShareSettings, 'committedOnly'>
  readonly #nextOffset: () => number
  /** Ascending by offset. */
  readonly #chunks: Chunk[] = []
  #failures = 0
  #reportAt = 0
  #turnAt = 0
  #turnReads = 0
  #status: 'idle' | 'reading' | 'closed' = 'idle'

  /** @param nextOffset  returns the offset that the group will probably need next */
  constructor (io: ShareIo, settings: ShareSettings, hasWideHashes = true, nextOffset = (): number => 0) {
    this.#nextOffset = nextOffset
    this.#hasWideHashes = hasWideHashes
    this.#io = io
    this.#settings = settings
    this.hashesKeys = settings.isOrdered
  }

  get isReading (): boolean {
    return this.#status === 'reading'
  }

  /** Returns the end of what the group may read. */
  readableEnd (): number {
    const { visible } = this.#io
    return this.#settings.committedOnly ? visible.visibleLastStableOffset : visible.visibleEnd
  }

  /** Returns the cached chunk that covers `offset`. */
  find (offset: number): Chunk | undefined {
    const chunk = this.#chunks[this.#indexFrom(offset)]
    if (chunk === undefined || chunk.start > offset) return undefined
    this.#io.memory.use(chunk, this)
    return chunk
  }

  /** Starts to read an uncached offset below {@link readableEnd}. Returns its chunk if no file is needed. */
  load (offset: number, wantedBytes: number, out: Outbox, now: number): Chunk | undefined {
    if (this.#status !== 'idle' || now < this.retryAt || offset < this.withheldEnd || !this.#fitsTurn(now)) {
      return undefined
    }
    const { replica, visible, read, memory: { buffers, readBytesMax } } = this.#io
    const bytesMax = Math.min(wantedBytes, readBytesMax)
    const readableEnd = this.readableEnd()
    const end = Math.min(readableEnd, this.#chunks[this.#indexFrom(offset)]?.start ?? Infinity)
    const first = replica.log.skipHidden(Math.max(offset, visible.logStart))
    if (first > offset) return new Chunk(offset, Math.min(first, end), buffers)
    const plan = visible.plan({ offset, bytesMax, committedOnly: this.#settings.committedOnly }, readableEnd)
    this.awaited = plan === undefined ? { offset, since: this.awaited?.since ?? now } : undefined
    // Both kinds of read copy their bytes, because the log and the segment reader reuse their buffers.
    if (plan === undefined || plan.memory !== undefined) {
      return this.receive({ offset, end, batches: plan && buffers.copy(plan.memory!), isStale: true }, out, now)
    }
    this.#status = 'reading'
    out.effect({
      run: post => read(plan, bytesMax, (_error, lease, position) => {
        const batches = lease && (lease.passed === undefined ? buffers.copy(lease.bytes) : new Uint8Array(0))
        const found = { offset, end: Math.min(end, lease?.passed?.end ?? end), batches }
        lease?.release()
        const isStale = position === stalePosition || plan.isCold === true
        post<ChunkRead>({ kind: 'share-read', reader: this, ...found, isStale })
      })
    })
    return undefined
  }

  /** Caches what a read has found. A read that found nothing proves no gap, and is repeated later. */
  receive ({ offset, end, batches, isStale }: Found, out: Outbox, now: number): Chunk | undefined {
    if (this.#status === 'closed') return undefined
    this.#status = 'idle'
    if (this.readCount++ === 0) this.#io.memory.readerCount++
    const chunk = batches && this.#open(offset, end, batches)
    if (chunk === undefined || chunk.end <= offset) {
      this.retryAt = now + backOffMs(retry, ++this.#failures)
      if (!isStale) this.#report(offset, out, now)
      return undefined
    }
    this.#failures = 0
    this.#io.visible.reached?.(chunk.end)
    this.#chunks.splice(this.#indexFrom(offset), 0, chunk)
    this.#io.memory.use(chunk, this)
    return chunk
  }

  /** Ends a pause for a download from the archive. A busy cache would evict the file before a late retry. */
  downloaded (): void {
    if (this.awaited !== undefined) this.retryAt = 0
  }

  withhold (end: number): void {
    this.withheldEnd = end
    this.awaited = undefined
    this.retryAt = 0
  }

  evict (chunk: Chunk, keptBytesMax = 0): void {
    const [at, offset] = [this.#chunks.indexOf(chunk), this.#nextOffset()]
    const isNext = at === this.#indexFrom(offset) && chunk.start <= offset
    if (isNext && chunk.bytes <= keptBytesMax) return
    const part = isNext ? this.#partOf(chunk, offset, keptBytesMax) : undefined
    this.#io.memory.forget(chunk)
    if (part === undefined) this.#chunks.splice(at, 1)
    else this.#io.memory.keep(this.#chunks[at] = part, this)
  }

  evictBelow (offset: number): void {
    const count = this.#indexFrom(offset)
    if (count > 0) { for (const chunk of this.#chunks.splice(0, count)) this.#io.memory.forget(chunk) }
  }

  close (): void {
    this.#status = 'closed'
    if (this.readCount > 0) this.#io.memory.readerCount--
    this.evictBelow(Infinity)
  }

  checkInvariants (): void {
    let previousEnd = 0
    for (const { start, end } of this.#chunks) {
      assert(start < end && previousEnd < end, 'the cached chunks cover offsets, and ascend')
      previousEnd = end
    }
  }

  #report (offset: number, out: Outbox, now: number): void {
    this.#io.replica.cannotRead(offset as Offset, out, `record ${offset}`)
    if (now < this.#reportAt) return
    this.#reportAt = now + reportMs
    this.unreadableOffset = offset
  }

  #fitsTurn (now: number): boolean {
    this.#turnReads = now === this.#turnAt ? this.#turnReads + 1 : 1
    this.#turnAt = now
    if (this.#turnReads <= readsPerTurnMax) return true
    this.resumeAt = now + 1
    return false
  }

  #open (offset: number, end: number, batches: Uint8Array): Chunk | undefined {
    try {
      return new Chunk(offset, end, this.#io.memory.buffers, batches, this.hashesKeys, this.#hasWideHashes)
    } catch {
      // Memory is short, or a codec's package is missing. That must not restart the partition under its other clients.
      return undefined
    }
  }

  /** Copies the records from `offset` on into a chunk of at most `bytesMax`, because a single batch may be larger. */
  #partOf (chunk: Chunk, offset: number, bytesMax: number): Chunk | undefined {
    const first = chunk.indexFrom(offset)
    const count = Math.floor(partShare * chunk.count * bytesMax / chunk.bytes)
    const end = Math.min(first + count, chunk.indexFrom(chunk.end))
    if (end <= first || chunk.isOpaque) return undefined
    const selection = new Selection(Infinity)
    for (let index = first; index < end; index++) selection.add(noSlot, chunk, index)
    const part = this.#open(offset, chunk.offsetAt(end - 1) + 1, selection.toBatches(this.#io.memory.buffers))
    if (part === undefined || part.bytes > bytesMax) return undefined
    // Its first batch has lost the records before the offset.
    part.start = offset
    return part
  }

  /** Returns the index of the first chunk that ends after `offset`. */
  #indexFrom (offset: number): number {
    let low = 0
    for (let high = this.#chunks.length; low < high;) {
      const middle = (low + high) >>> 1
      if (this.#chunks[middle]!.end <= offset) low = middle + 1
      else high = middle
    }
    return low
  }
}
