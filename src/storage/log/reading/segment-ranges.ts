/**
 * Finds byte ranges of segment files that the kernel can send to a socket without a copy. Nothing checks their batches,
 * so a range lies within one of the log's `RecentSpans`. Only the headers at both ends are read, unless some batches
 * may be aborted. If a batch must be omitted, or in any doubt, the caller copies instead.
 *
 * ```
 *  position   start                                 index hint
 *     [ below | first | ....... not read ......... | batch | batch | too much ]
 * ```
 *
 * A range keeps its file open, so retention, compaction and repair, which unlink or replace files, do not affect it.
 *
 * Leaving out the samples for a range that was just found, or replacing them by `cachestat`, saved no measurable CPU.
 */
import { assert } from '../../../base/assert.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  batchHeaderBytes,
  batchMagic,
  crcOf,
  leaderEpochOf,
  magicOf,
  nextOffsetOf
} from '../../../protocol/record/record-batch.ts'
import type { DiskDone } from '../../disk/disk.ts'
import { AbortedBatches } from '../aborted-range.ts'
import type { OpenFile } from './open-files.ts'
import type { ReadBuffers, ReadLease } from './read-buffers.ts'
import type { ReadPlan } from './read-plan.ts'
import { baseAtStart } from './segment-reading.ts'

/** The minimum size for `sendfile`. For a smaller range, the extra system calls cost more than copying it. */
const rangeBytesMin = 64 * 1024
/**
 * `sendfile` is not used if the average batch is smaller than this, because reading all the headers would cost as much
 * as copying the batches. A few small batches, such as commit or abort records, are tolerated.
 */
const averageBatchBytesMin = 8 * 1024
const smallBatchesMax = 4
/** The most batches to scan for the end of a range, after jumping close to that end with the offset index. */
const endBatchesMax = 8
/** The distance between probes that test if a range is in the page cache. The kernel caches in large chunks. */
const sampleBytes = 256 * 1024
/** How much to copy when `sendfile` cannot proceed: 64 KiB if the data is not cached, 1 KiB if the socket is full. */
const pieceBytesMax = 64 * 1024
const waitingPieceBytes = 1024

/** The interface to the kernel's page cache; see `linux/page-cache.ts`. Files and sockets are descriptors. */
export interface CachedFiles {
  peek(file: number, position: number, bytesMin: number): Uint8Array | undefined
  send(file: number, socket: number, position: number, bytes: number): number
  sendAhead(socket: number, bytes: Uint8Array): number
}

/** Identifies the last batch of a file range. If that batch is still at `position`, the whole range is unchanged. */
interface LastBatch {
  position: number
  nextOffset: number
  term: number
  crc: number
}

export interface RangeDependencies {
  readonly cache: CachedFiles
  readonly buffers: ReadBuffers
  /** The most files kept open for `sendfile`, so that clients that stop reading cannot use up the file descriptors. */
  readonly filesMax: number
  /** Drops a range's reference to its open file, so that the file can be closed. */
  unuse(open: OpenFile): void
}

export class SegmentRanges {
  readonly dependencies: RangeDependencies
  /** The number of unreleased ranges of each file. */
  readonly #lent = new Map<OpenFile, number>()

  constructor (dependencies: RangeDependencies) {
    this.dependencies = dependencies
  }

  /**
   * Returns the requested batches as a file range for `sendfile`, or undefined if they must be copied. The range takes
   * over the caller's reference to the open file.
   * @param position  the position of a batch at or before the one that contains the plan's offset
   */
  find (
    open: OpenFile,
    plan: ReadPlan,
    position: number,
    maxBytes: number,
    minOneBatch: boolean
  ): SegmentRange | undefined {
    const { fd } = open.file
    const { spanEnd = Infinity } = plan
    if (spanEnd <= plan.offset) return undefined
    const end = plan.position + plan.bytes
    if (fd === undefined || end - position < rangeBytesMin || maxBytes < rangeBytesMin) return undefined
    // Send only committed batches, which never change: the kernel may still read the file after `sendfile` returns.
    if (plan.endOffset > plan.highWatermark) return undefined
    const lent = this.#lent.get(open) ?? 0
    if (lent === 0 && this.#lent.size >= this.dependencies.filesMax) return undefined

    const aborted = plan.aborted!.length === 0 ? undefined : new AbortedBatches(plan.aborted!)
    const last: LastBatch = { position, nextOffset: -1, term: 0, crc: 0 }
    const indexHint = aborted === undefined ? plan.indexHint ?? 0 : 0
    let start = position
    let at = position
    let countMax = Infinity
    let peekedAt = position
    /** The base offset that the next header must have, or -1 if that is unknown. */
    let expected = baseAtStart(plan, position)
    for (let count = 0; count < countMax && end - at >= batchHeaderBytes; count++) {
      // Only the next header can confirm the offsets of the batch at the index hint.
      if (last.nextOffset >= plan.endOffset && (countMax === Infinity || last.position > indexHint)) break
      if (count > smallBatchesMax + (at - position) / averageBatchBytesMin) return undefined
      const header = this.dependencies.cache.peek(fd, at, batchHeaderBytes)
      if (header === undefined || magicOf(header, 0) !== batchMagic) return undefined
      peekedAt = at
      const size = batchBytesOf(header, 0)
      if (size < batchHeaderBytes || at + size > end) return undefined
      const base = baseOffsetOf(header, 0)
      if (expected !== -1 && base !== expected) return undefined
      const nextOffset = expected = nextOffsetOf(header, 0)
      if (at === start && nextOffset <= plan.offset) {
        start = at += size
        continue
      }
      if (at === start && base > plan.offset) return undefined
      if (base >= plan.endOffset) break
      if (at + size - start > maxBytes && !(at === start && minOneBatch)) break
      if (nextOffset > spanEnd || aborted?.has(header, 0) === true) return undefined
      last.position = at
      last.nextOffset = nextOffset
      last.term = leaderEpochOf(header, 0)
      last.crc = crcOf(header, 0)
      at += size
      // The next header must confirm the offsets of a batch that begins before the wanted one.
      if (base >= plan.offset && at < indexHint && indexHint - start < maxBytes) {
        expected = -1
        at = indexHint
        countMax = count + 1 + endBatchesMax
      }
    }
    // The loop skipped the headers up to position `indexHint`, and then accepted no further batch. Give up, because the
    // last batch of the range was never checked.
    if (countMax < Infinity && last.position < indexHint) return undefined
    if (at - start < rangeBytesMin) return undefined
    // Check that the file holds the whole range by reading its last byte, unless the header after it was just read.
    if (peekedAt < at && this.dependencies.cache.peek(fd, at - 1, 1) === undefined) return undefined
    this.#lent.set(open, lent + 1)
    return new SegmentRange(this, open, start, at - start, last)
  }

  released (open: OpenFile): void {
    const lent = this.#lent.get(open)! - 1
    if (lent === 0) this.#lent.delete(open)
    else this.#lent.set(open, lent)
    this.dependencies.unuse(open)
  }
}

/** A `FileRange` of whole batches for the network layer to send. The file stays open until `release` is called. */
export class SegmentRange {
  readonly position: number
  readonly length: number
  readonly #ranges: SegmentRanges
  readonly #open: OpenFile
  readonly #last: LastBatch
  /** A released range must not be read: its file may be closed, and the descriptor reused for another file. */
  #isReleased = false
  /** Whether the last {@link sendTo} found its bytes in the page cache. */
  #wasReady = false

  constructor (ranges: SegmentRanges, open: OpenFile, position: number, length: number, last: LastBatch) {
    this.#ranges = ranges
    this.#open = open
    this.position = position
    this.length = length
    this.#last = last
  }

  get bytes (): this {
    return this
  }

  /** The offset after the last batch. */
  get nextOffset (): number {
    return this.#last.nextOffset
  }

  sendAhead (socket: number, bytes: Uint8Array): number {
    return this.#ranges.dependencies.cache.sendAhead(socket, bytes)
  }

  /** Sends up to `bytes` from `at` on, without blocking on the socket or the disk. Returns the number sent. */
  sendTo (socket: number, at: number, bytes: number): number {
    this.#wasReady = this.#isReady(at, bytes)
    if (!this.#wasReady) return 0
    return this.#ranges.dependencies.cache.send(this.#open.file.fd!, socket, this.position + at, bytes)
  }

  /** The fallback for `sendTo`: copies a chunk, starting at position `at`. It may call `done` synchronously. */
  read (at: number, done: (piece: ReadLease | Error) => void): void {
    const { buffers } = this.#ranges.dependencies
    const { file } = this.#open
    const wanted = Math.min(this.length - at, this.#wasReady ? waitingPieceBytes : pieceBytesMax)
    const buffer = buffers.take(wanted, false)
    const into = buffer.bytes.subarray(0, wanted)
    const finish = (error: Error | undefined, isIntact: boolean): void => {
      if (error === undefined && isIntact) return done(buffers.lease(buffer, 0, into.length))
      buffers.give(buffer)
      done(error ?? new Error(`${file.path} was truncated`))
    }
    if (this.#isReady(at, into.length)) {
      let count: number
      try {
        count = file.readNow(into, this.position + at)
      } catch (error) {
        return finish(error as Error, false)
      }
      return finish(undefined, count === into.length)
    }
    const header = new Uint8Array(batchHeaderBytes)
    const onHeader: DiskDone = error => finish(error, this.#isLast(header))
    file.read(into, this.position + at, (error, count) => {
      if (error !== undefined || count < into.length || this.#isReleased) finish(error, false)
      else file.read(header, this.#last.position, onHeader)
    })
  }

  release (): void {
    assert(!this.#isReleased, 'a lease is released once')
    this.#isReleased = true
    this.#ranges.released(this.#open)
  }

  /**
   * Whether the bytes are cached and unchanged. A slow client may leave the range waiting for minutes. Meanwhile the
   * pages can be evicted, and a replica can even lose committed batches if a majority lost power without syncing.
   */
  #isReady (at: number, bytes: number): boolean {
    assert(!this.#isReleased, 'a released range is not read')
    const { cache } = this.#ranges.dependencies
    const fd = this.#open.file.fd!
    const start = this.position + at
    const end = start + bytes
    const headerAt = this.#last.position
    // Test one byte every `sampleBytes` to see whether the range is still in the page cache. The last batch's header is
    // read below anyway, so if it lies near the end, it replaces the test there.
    const isSample = headerAt >= Math.max(start, end - pieceBytesMax) && headerAt < end
    for (let sample = isSample ? headerAt - sampleBytes : end - 1; sample >= start; sample -= sampleBytes) {
      if (cache.peek(fd, sample, 1) === undefined) return false
    }
    const header = cache.peek(fd, headerAt, batchHeaderBytes)
    return header !== undefined && this.#isLast(header)
  }

  #isLast (header: Uint8Array): boolean {
    const { nextOffset, term, crc } = this.#last
    return nextOffsetOf(header, 0) === nextOffset && leaderEpochOf(header, 0) === term && crcOf(header, 0) === crc
  }
}
