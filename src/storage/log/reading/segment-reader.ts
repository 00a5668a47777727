/**
 * Executes {@link ReadPlan}s on the thread that needs the bytes. Each thread has one reader, which keeps recently used
 * files open, remembers where sequential reads ended, and lends out reusable buffers.
 *
 * ```
 *  plan.position                                        plan.position + plan.bytes
 *     [ batches below plan.offset | whole batches up to maxBytes and below plan.endOffset | … ]
 *                                 ^ lease.bytes                                          ^
 * ```
 * A client receives no hidden batches (control batches that only brokers read), and no aborted ones if it reads only
 * committed messages. The batches after an omitted one are moved down in the buffer. If nothing remains, the lease
 * says how far the read got, so that the fetch can continue there.
 *
 * A read ends before a batch with a wrong checksum, offset or term, and fails if that is its first.
 */
import { type Clock, systemClock } from '../../../base/clock.ts'
import type { Offset } from '../../../base/ids.ts'
import { assert } from '../../../base/assert.ts'
import { copyBytes } from '../../../base/copy-bytes.ts'
import { fillerBatch } from '../../../protocol/record/hidden-batch.ts'
import { batchHeaderBytes } from '../../../protocol/record/record-batch.ts'
import type { Disk, DiskFile } from '../../disk/disk.ts'
import { IndexCache, type Lookups } from './index-cache.ts'
import { type FileLimits, fixedFileLimits, hintsPerFile, type OpenFile, OpenFiles } from './open-files.ts'
import { indexHintIn, type ReadPlan } from './read-plan.ts'
import { abortedRangesMax } from '../aborted-range.ts'
import type { AbortedRanges } from '../aborted-ranges.ts'
import type { OffsetIndex } from '../segments/offset-index.ts'
import { ReadBuffers, type ReadLease, unpooledLease } from './read-buffers.ts'
import { InlineReadPolicy } from './inline-read-policy.ts'
import { type LendDone, notingSpans } from './seen-spans.ts'
import { type CachedFiles, type SegmentRange, SegmentRanges } from './segment-ranges.ts'
import { type ReadDone, Reading, slackBytes } from './segment-reading.ts'
import { segmentPath } from '../segments/segment.ts'
import { isMisplaced, replacedError, StalePlans, stalePosition } from './stale-plans.ts'

const coldFilesMax = 8
/** The limit on concurrent reads in libuv's pool for one call of {@link SegmentReader.readPieces}. */
const piecesInFlight = 4
/**
 * `readPieces` reads synchronously for this long (a time slice) before it yields to the event loop. If the page cache
 * serves the reads, a slice completes at least `sliceReadsMin` of them.
 */
const sliceMs = 3
/**
 * If synchronous reads block the event loop for longer than this, the thread leaves all reads to libuv's pool for a
 * while; see {@link InlineReadPolicy}.
 */
const stallMs = 100
const sliceReadsMin = 32

/** A byte range of a file. */
export interface Piece {
  readonly position: number
  readonly bytes: number
}

export interface SegmentReaderOptions {
  readonly disk: Disk
  /** How many files stay open, unless `fileLimits` decides that. */
  readonly filesMax?: number
  readonly fileLimits?: FileLimits | undefined
  /** The memory for the indexes of closed segments. */
  readonly indexBytesMax?: number
  /**
   * The memory for read buffers: `performance.read_cache_size`. When it is exhausted, reads get smaller but never
   * block.
   */
  readonly bufferBytesMax?: () => number
  readonly clock?: Clock
  /** Enables zero-copy sends: {@link SegmentReader.readOrLend} may then return file ranges for `sendfile`. */
  readonly pageCache?: CachedFiles | undefined
  /** The folder of the files that cold plans name. */
  readonly coldDirectory?: string | undefined
}

/** The callback of a read that returns a file range for `sendfile` instead of a buffer. */
type RangeDone = (error: undefined, range: SegmentRange) => void

export class SegmentReader {
  /** Cold plans have their own files and policy, so that they evict no hot file and slow down no other read. */
  cold: SegmentReader | undefined
  readonly #options: SegmentReaderOptions
  readonly #buffers: ReadBuffers
  readonly #policy: InlineReadPolicy
  readonly #stale: StalePlans
  readonly #ranges: SegmentRanges | undefined
  readonly #files: OpenFiles
  readonly #indexes: IndexCache

  constructor (options: SegmentReaderOptions, buffers = new ReadBuffers(options.bufferBytesMax ?? (() => 32 << 20))) {
    this.#options = options
    const limits = options.fileLimits ?? fixedFileLimits(options.filesMax ?? 128)
    this.#files = new OpenFiles(options.disk, limits)
    this.#indexes = new IndexCache(options.disk, options.indexBytesMax ?? 32 << 20)
    this.#buffers = buffers
    this.#policy = new InlineReadPolicy(options.clock ?? systemClock)
    this.#stale = new StalePlans(options.clock ?? systemClock)
    this.#ranges = options.pageCache && new SegmentRanges({
      cache: options.pageCache,
      buffers: this.#buffers,
      filesMax: limits.lentMax,
      unuse: open => this.#files.unuse(open)
    })
  }

  get openFiles (): number {
    return this.#files.count
  }

  /** Drops the idle buffers, and most of each index. */
  shrink (): void {
    this.#buffers.dropFree()
    this.#indexes.shrink()
  }

  get indexBytes (): number {
    return this.#indexes.bytes
  }

  get bufferBytes (): number {
    return this.#buffers.bytes
  }

  /**
   * Reads whole batches from the plan's offset on.
   *
   * @param maxBytes     the size limit
   * @param minOneBatch  whether to return the first batch even if it exceeds the limit; otherwise the read returns
   *   nothing
   * @param done         called exactly once. The call is synchronous if the file is open and the read runs on this
   *   thread (see {@link InlineReadPolicy}).
   */
  read (directory: string, plan: ReadPlan, maxBytes: number, minOneBatch: boolean, done: ReadDone): void {
    this.#read(directory, plan, maxBytes, minOneBatch, done, undefined)
  }

  /** Like {@link read}, but returns a file range instead of a buffer if the batches can be sent with `sendfile`. */
  readOrLend (
    directory: string,
    plan: ReadPlan,
    maxBytes: number,
    minOneBatch: boolean,
    done: LendDone
  ): void {
    const noting = this.#ranges === undefined ? done : notingSpans(plan, done)
    this.#read(directory, plan, maxBytes, minOneBatch, noting, noting)
  }

  #read (
    directory: string,
    plan: ReadPlan,
    maxBytes: number,
    minOneBatch: boolean,
    done: ReadDone,
    lend: RangeDone | undefined
  ): void {
    assert(plan.memory === undefined, 'bytes in memory need no reading')
    const { coldDirectory } = this.#options
    if (plan.isCold === true && coldDirectory !== undefined) {
      this.cold ??= new SegmentReader(
        { ...this.#options, coldDirectory: undefined, fileLimits: fixedFileLimits(coldFilesMax) },
        this.#buffers
      )
      return this.cold.#read(coldDirectory, plan, maxBytes, minOneBatch, done, lend)
    }
    if (plan.fillerTerm !== undefined) {
      return done(undefined, unpooledLease(fillerBatch(plan.offset, plan.endOffset, plan.fillerTerm)), 0)
    }
    const key = segmentPath(directory, plan.segmentBase, 'log')
    const read = (open: OpenFile): void => {
      const lookups = this.#indexes.find(key, plan)
      if (lookups !== undefined) return this.#readFile(open, plan, lookups, maxBytes, minOneBatch, done, lend)
      this.#indexes.load(directory, key, plan).then(
        loaded => this.#readFile(open, plan, loaded, maxBytes, minOneBatch, done, lend),
        error => {
          this.#files.unuse(open)
          this.failed(error, key, plan, done)
        }
      )
    }
    const open = this.#files.use(key, plan.fileId)
    if (open !== undefined) read(open)
    else this.#files.open(directory, key, plan.fileId).then(read, error => this.failed(error, key, plan, done))
  }

  /**
   * Completes a failed read. If the error means only that the file was replaced or removed after the read was planned,
   * the callback gets `stalePosition` instead of the error.
   */
  failed (error: Error, path: string, plan: ReadPlan, done: ReadDone): void {
    if (this.#stale.explain(error, path, plan)) done(undefined, undefined, stalePosition)
    else done(isMisplaced(error) ? Object.assign(error, { damagedEnd: -1 }) : error, undefined, 0)
  }

  /**
   * Reads any number of byte ranges from the segment file that `plan` names, and concatenates them in one buffer.
   * @param done  called exactly once with the buffer. Bytes that do not exist or could not be read are 0.
   * @param into  a used buffer of the ranges' total size. It is cleared, or a failed read would return its old content.
   */
  readPieces (
    directory: string,
    plan: ReadPlan,
    pieces: readonly Piece[],
    done: (bytes: Uint8Array) => void,
    into?: Uint8Array
  ): void {
    const bytes = into?.fill(0) ?? new Uint8Array(pieces.reduce((sum, { bytes }) => sum + bytes, 0))
    const key = segmentPath(directory, plan.segmentBase, 'log')
    const read = (open: OpenFile): void => this.#readPieces(open, pieces, bytes, done)
    const open = this.#files.use(key, plan.fileId)
    if (open !== undefined) read(open)
    else this.#files.open(directory, key, plan.fileId).then(read, () => done(bytes))
  }

  /**
   * Reads the byte ranges synchronously for a few milliseconds at a time, with one asynchronous read in between so that
   * the event loop can run. If few reads finish in that time, the file is probably not in the page cache, and the rest
   * is read asynchronously. One slow read would not prove that, because the thread may have been descheduled.
   */
  #readPieces (open: OpenFile, pieces: readonly Piece[], into: Uint8Array, done: (bytes: Uint8Array) => void): void {
    let next = 0
    let end = 0
    let inFlight = 0
    let isCached = true
    const take = (): Uint8Array => {
      const start = end
      end += pieces[next++]!.bytes
      return into.subarray(start, end)
    }
    const readOn = (): void => {
      const first = next
      const startMs = this.#policy.nowMs
      isCached &&= this.#policy.isHere(open, true, startMs)
      if (isCached) {
        while (next < pieces.length && this.#policy.nowMs - startMs < sliceMs) {
          readNow(open.file, pieces[next]!.position, take())
        }
      }
      isCached &&= next - first >= sliceReadsMin
      if (this.#policy.nowMs - startMs > stallMs) this.#policy.note(open, startMs, true)
      while (next < pieces.length && inFlight < (isCached ? 1 : piecesInFlight)) {
        inFlight++
        open.file.read(take(), pieces[next - 1]!.position, () => {
          inFlight--
          readOn()
        })
      }
      if (inFlight > 0 || next < pieces.length) return
      this.#files.unuse(open)
      done(into)
    }
    readOn()
  }

  /** Copies short-lived bytes into a buffer that is valid until released. Returns undefined if memory is short. */
  copy (bytes: Uint8Array): ReadLease | undefined {
    const buffer = this.#buffers.take(bytes.length, false)
    if (buffer.bytes.length < bytes.length) return undefined
    copyBytes(bytes, buffer.bytes, 0)
    return this.#buffers.lease(buffer, 0, bytes.length)
  }

  /**
   * Closes the files of a folder whose partition was removed from this broker. Each file closes when its last read
   * ends.
   */
  forget (directory: string): void {
    this.#files.forget(directory)
  }

  /** Closes the files whose descriptors other threads or clients need. Call it once a second. */
  trim (): void {
    this.#files.trim()
  }

  /**
   * Closes the files that were not read since the previous call. A deleted segment keeps its disk space while it is
   * open, and the partition that deleted it may run on another thread.
   */
  closeUnused (): void {
    this.#files.sweep()
    this.#indexes.sweep()
  }

  /** Closes all files. Start no more reads after calling this. A file that is being read closes when the read ends. */
  async close (): Promise<void> {
    if (this.cold !== undefined) await this.cold.close()
    await this.#files.close()
    await this.#indexes.settled()
  }

  checkInvariants (): void {
    this.#files.checkInvariants()
    this.#indexes.checkInvariants()
  }

  /** Reads from a file that has already been marked as in use for this read. */
  #readFile (
    open: OpenFile,
    planned: ReadPlan,
    { index, aborted }: Lookups,
    maxBytes: number,
    minOneBatch: boolean,
    done: ReadDone,
    lend: RangeDone | undefined
  ): void {
    const hint = hintFor(open, planned.offset)
    let plan = planned.aborted === null ? withAborted(planned, aborted!) : planned
    if (!plan.indexed) plan = located(plan, index!, hint, maxBytes)
    const position = hint ?? plan.position
    const end = plan.position + plan.bytes
    const wanted = Math.min(firstReadBytes(plan, position, maxBytes), end - position)
    if (wanted < batchHeaderBytes) {
      this.finished(open, plan, -1, 0)
      // A closed segment is too short, or a damaged length has led to a wrong position.
      if (plan.visibleOnly && !planned.indexed) return this.failed(replacedError(open.key), open.key, plan, done)
      return done(undefined, undefined, 0)
    }
    const range = lend && this.#ranges?.find(open, plan, position, maxBytes, minOneBatch)
    if (range !== undefined) {
      addHint(open, range.nextOffset, range.position + range.length)
      this.#files.wasRead(open)
      return lend!(undefined, range)
    }
    new Reading(this, this.#buffers, this.#policy, open, plan, position, end, maxBytes, minOneBatch, done).start(wanted)
  }

  /**
   * Ends a read. If it found batches, the file position of `nextOffset` is cached so that the next read can start
   * there. Only committed offsets are cached, because others may be truncated and rewritten.
   */
  finished (open: OpenFile, plan: ReadPlan, nextOffset: number, nextPosition: number): void {
    if (nextOffset >= 0 && nextOffset <= plan.highWatermark) addHint(open, nextOffset, nextPosition)
    // If the read found no batch, drop the cached file positions: a disk failure may have made them wrong.
    if (nextOffset < 0) open.hints.fill(-1)
    this.#files.unuse(open)
  }
}

/** Completes a closed segment's plan from its index, as the log does for the newest segment. */
function located (plan: ReadPlan, index: OffsetIndex, hint: number | undefined, maxBytes: number): ReadPlan {
  const position = index.floorPosition(plan.offset)
  const found = {
    ...plan,
    indexed: true,
    position,
    baseAtPosition: index.floorOffset(plan.offset),
    bytes: plan.bytes - position,
    indexHint: plan.indexHint === undefined
      ? undefined
      : indexHintIn(index, (hint ?? position) + maxBytes, plan.endOffset, plan.spanEnd)
  }
  if (plan.forReplica?.endPosition === undefined) return found
  return { ...found, forReplica: { endPosition: index.floorPosition(plan.endOffset) } }
}

function firstReadBytes (plan: ReadPlan, position: number, maxBytes: number): number {
  if (plan.forReplica === undefined) return maxBytes + slackBytes
  const end = plan.forReplica.endPosition ?? Infinity
  return Math.max(batchHeaderBytes, Math.min(maxBytes, Math.max(0, end - position) + slackBytes))
}

/** Returns the exact position of an offset, if an earlier read ended there. */
function hintFor ({ hints }: OpenFile, offset: number): number | undefined {
  for (let i = 0; i < hintsPerFile; i++) if (hints[i * 2] === offset) return hints[i * 2 + 1]
  return undefined
}

function addHint (open: OpenFile, offset: number, position: number): void {
  open.hints[open.nextHint * 2] = offset
  open.hints[open.nextHint * 2 + 1] = position
  open.nextHint = (open.nextHint + 1) % hintsPerFile
}

/** Reads synchronously. Bytes that could not be read stay 0, which the caller detects. */
function readNow (file: DiskFile, position: number, into: Uint8Array): void {
  try {
    file.readNow(into, position)
  } catch {
    // Ignore the error. The unread bytes stay 0, and the caller checks for that.
  }
}

function withAborted (plan: ReadPlan, aborted: AbortedRanges): ReadPlan {
  const { ranges, end } = aborted.touching(plan.offset, plan.endOffset, abortedRangesMax)
  return { ...plan, aborted: ranges, endOffset: end as Offset }
}
