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
 */
import { type Clock, systemClock } from '../../base/clock.ts'
import type { Offset } from '../../base/ids.ts'
import { assert } from '../../base/assert.ts'
import { copyBytes } from '../../base/copy-bytes.ts'
import { fillerBatch } from '../../record/hidden-batch.ts'
import { batchHeaderBytes } from '../../record/record-batch.ts'
import type { Disk, DiskFile } from '../../disk/disk.ts'
import { readWhole } from '../../disk/checked-file.ts'
import type { ReadPlan } from './read-plan.ts'
import { readAborted } from '../segments/aborted-files.ts'
import { abortedRangesMax } from '../aborted-range.ts'
import type { AbortedRanges } from '../aborted-ranges.ts'
import { OffsetIndex, segmentSpanMax } from '../segments/offset-index.ts'
import { ReadBuffers, type ReadLease, unpooledLease } from './read-buffers.ts'
import { ReadPace } from './read-pace.ts'
import { type LendDone, notingSpans } from './seen-spans.ts'
import { type CachedFiles, type SegmentRange, SegmentRanges } from './segment-ranges.ts'
import { type OpenFile, type ReadDone, Reading, slackBytes } from './segment-reading.ts'
import { segmentPath } from '../segments/segment.ts'
import { replacedError, StalePlans, stalePosition } from './stale-plans.ts'

const hintsPerFile = 8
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
 * while; see {@link ReadPace}.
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
  readonly filesMax?: number
  /**
   * The memory for read buffers: `performance.read_cache_size`. When it is exhausted, reads get smaller but never
   * block.
   */
  readonly bufferBytesMax?: number
  readonly clock?: Clock
  /** Enables zero-copy sends: {@link SegmentReader.readOrLend} may then return file ranges for `sendfile`. */
  readonly pageCache?: CachedFiles | undefined
  /** The folder of the files that cold plans name. */
  readonly coldDirectory?: string | undefined
}

/** The callback of a read that returns a file range for `sendfile` instead of a buffer. */
type RangeDone = (error: undefined, range: SegmentRange) => void

export class SegmentReader {
  /** Cold plans have their own files and pace, so that they evict no hot file and slow down no other read. */
  cold: SegmentReader | undefined
  readonly #options: SegmentReaderOptions
  readonly #disk: Disk
  readonly #filesMax: number
  readonly #buffers: ReadBuffers
  readonly #pace: ReadPace
  readonly #stale: StalePlans
  readonly #ranges: SegmentRanges | undefined
  readonly #files = new Map<string, OpenFile>()
  readonly #opening = new Map<string, Promise<OpenFile>>()
  #uses = 0
  #usesAtSweep = 0

  constructor (options: SegmentReaderOptions, buffers = new ReadBuffers(options.bufferBytesMax ?? 32 << 20)) {
    this.#options = options
    this.#disk = options.disk
    this.#filesMax = options.filesMax ?? 128
    this.#buffers = buffers
    this.#pace = new ReadPace(options.clock ?? systemClock)
    this.#stale = new StalePlans(options.clock ?? systemClock)
    this.#ranges = options.pageCache && new SegmentRanges({
      cache: options.pageCache,
      buffers: this.#buffers,
      filesMax: Math.ceil(this.#filesMax / 2),
      unuse: open => this.#unuse(open)
    })
  }

  get openFiles (): number {
    return this.#files.size
  }

  dropIdleBuffers (): void {
    this.#buffers.dropFree()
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
   *   thread (see {@link ReadPace}).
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
        { ...this.#options, coldDirectory: undefined, filesMax: coldFilesMax },
        this.#buffers
      )
      return this.cold.#read(coldDirectory, plan, maxBytes, minOneBatch, done, lend)
    }
    if (plan.fillerTerm !== undefined) {
      return done(undefined, unpooledLease(fillerBatch(plan.offset, plan.endOffset, plan.fillerTerm)), 0)
    }
    const key = segmentPath(directory, plan.segmentBase, 'log')
    const open = this.#files.get(key)
    if (open !== undefined && canServe(open, plan)) {
      this.#readFile(this.#use(open), plan, maxBytes, minOneBatch, done, lend)
      return
    }
    this.#open(directory, key, plan).then(
      file => this.#readFile(file, plan, maxBytes, minOneBatch, done, lend),
      error => this.failed(error, key, plan, done)
    )
  }

  /**
   * Completes a failed read. If the error means only that the file was replaced or removed after the read was planned,
   * the callback gets `stalePosition` instead of the error.
   */
  failed (error: Error, path: string, plan: ReadPlan, done: ReadDone): void {
    if (this.#stale.explain(error, path, plan)) done(undefined, undefined, stalePosition)
    else done(error, undefined, 0)
  }

  /**
   * Reads any number of byte ranges from the segment file that `plan` names, and concatenates them in a new buffer.
   * @param done  called exactly once with the buffer. Bytes that do not exist or could not be read are 0.
   */
  readPieces (directory: string, plan: ReadPlan, pieces: readonly Piece[], done: (bytes: Uint8Array) => void): void {
    const bytes = new Uint8Array(pieces.reduce((sum, { bytes }) => sum + bytes, 0))
    const key = segmentPath(directory, plan.segmentBase, 'log')
    // The byte ranges have exact positions, so set `indexed` to avoid loading the segment's index.
    const exact = { ...plan, indexed: true }
    const open = this.#files.get(key)
    if (open !== undefined && canServe(open, exact)) this.#readPieces(this.#use(open), pieces, bytes, done)
    else this.#open(directory, key, exact).then(file => this.#readPieces(file, pieces, bytes, done), () => done(bytes))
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
      const startMs = this.#pace.nowMs
      isCached &&= this.#pace.isHere(open, true, startMs)
      if (isCached) {
        while (next < pieces.length && this.#pace.nowMs - startMs < sliceMs) {
          readNow(open.file, pieces[next]!.position, take())
        }
      }
      isCached &&= next - first >= sliceReadsMin
      if (this.#pace.nowMs - startMs > stallMs) this.#pace.note(open, startMs, true)
      while (next < pieces.length && inFlight < (isCached ? 1 : piecesInFlight)) {
        inFlight++
        open.file.read(take(), pieces[next - 1]!.position, () => {
          inFlight--
          readOn()
        })
      }
      if (inFlight > 0 || next < pieces.length) return
      this.#unuse(open)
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
    for (const open of [...this.#files.values()]) if (open.key.startsWith(directory)) this.#evict(open)
    for (const [key, opening] of this.#opening) {
      if (key.startsWith(directory)) opening.then(open => this.#evict(open), () => {})
    }
  }

  /**
   * Closes the files that were not read since the previous call. A deleted segment keeps its disk space while it is
   * open, and the partition that deleted it may run on another thread.
   */
  closeUnused (): void {
    for (const open of this.#files.values()) if (open.lastUse <= this.#usesAtSweep) this.#evict(open)
    this.#usesAtSweep = this.#uses
  }

  /** Closes all files. Start no more reads after calling this. A file that is being read closes when the read ends. */
  async close (): Promise<void> {
    if (this.cold !== undefined) await this.cold.close()
    while (this.#opening.size > 0) await Promise.allSettled(this.#opening.values())
    await Promise.all([...this.#files.values()].map(open => this.#evict(open)))
  }

  /** Opens the file and marks it as in use, so that a cache eviction cannot close it during the caller's read. */
  async #open (directory: string, key: string, plan: ReadPlan): Promise<OpenFile> {
    const present = this.#opening.get(key)
    if (present !== undefined) {
      // Another read is already opening this path, so wait and share its file. If that fails, try again here: the other
      // read may have wanted an older file that has since been replaced.
      const open = await present.catch(() => undefined)
      if (open !== undefined && canServe(open, plan)) return this.#use(open)
      return this.#open(directory, key, plan)
    }
    const opening = this.#openNow(directory, key, plan)
    this.#opening.set(key, opening)
    try {
      return await opening
    } finally {
      this.#opening.delete(key)
    }
  }

  async #openNow (directory: string, key: string, plan: ReadPlan): Promise<OpenFile> {
    let open = this.#files.get(key)
    if (open !== undefined && open.fileId !== plan.fileId) {
      this.#evict(open)
      open = undefined
    }
    if (open !== undefined) this.#use(open)
    else {
      const file = await this.#disk.open(key, 'read', { onWanted: () => open && this.#evict(open) })
      const { id } = await file.stat()
      if (id !== plan.fileId) {
        await file.close()
        throw replacedError(key)
      }
      open = {
        key,
        fileId: id,
        file,
        index: undefined,
        indexVersion: 0,
        indexedBytes: 0,
        aborted: undefined,
        abortedVersion: 0,
        users: 1,
        lastUse: ++this.#uses,
        hints: new Float64Array(hintsPerFile * 2).fill(-1),
        nextHint: 0,
        quick: false,
        closing: false
      }
      this.#files.set(key, open)
      while (this.#files.size > this.#filesMax) this.#evict(this.#leastRecentlyUsed())
    }
    try {
      if (!canSearch(open, plan)) {
        const path = segmentPath(directory, plan.segmentBase, 'index')
        const bytes = await this.#loadFor(open, readWhole(this.#disk, path)) ?? new Uint8Array(0)
        open.index = OffsetIndex.decode(plan.segmentBase, bytes, segmentSpanMax)
        open.indexVersion = plan.version
        open.indexedBytes = plan.bytes
      }
      if (!knowsAborted(open, plan)) {
        open.aborted = await this.#loadFor(open, readAborted(this.#disk, directory, plan.segmentBase))
        open.abortedVersion = plan.version
      }
    } catch (error) {
      this.#unuse(open)
      throw error
    }
    return open
  }

  /**
   * Awaits the content of a segment's index or `.aborted` file, and throws if the segment was replaced meanwhile. Those
   * files are opened by path, so they could belong to the replacement instead of the open file.
   */
  async #loadFor<Content> ({ key, fileId }: OpenFile, loading: Promise<Content>): Promise<Content> {
    const content = await loading
    if ((await this.#disk.stat(key))?.id !== fileId) throw replacedError(key)
    return content
  }

  #leastRecentlyUsed (): OpenFile {
    let oldest: OpenFile | undefined
    for (const open of this.#files.values()) {
      if (oldest === undefined || open.lastUse < oldest.lastUse) oldest = open
    }
    return oldest!
  }

  /**
   * Evicts the file from the cache. It is closed after its last use, and only once, because its descriptor number may
   * be reused for another file.
   */
  async #evict (open: OpenFile): Promise<void> {
    if (open.closing) return
    this.#files.delete(open.key)
    open.closing = true
    if (open.users === 0) await open.file.close().catch(() => {})
  }

  #use (open: OpenFile): OpenFile {
    open.users++
    open.lastUse = ++this.#uses
    return open
  }

  #unuse (open: OpenFile): void {
    if (--open.users === 0 && open.closing) open.file.close().catch(() => {})
  }

  /**
   * Returns the position at which to start reading: the exact one if an earlier read ended at this offset, otherwise
   * one from the index.
   */
  #startOf (open: OpenFile, plan: ReadPlan): number {
    for (let i = 0; i < hintsPerFile; i++) {
      if (open.hints[i * 2] === plan.offset) return open.hints[i * 2 + 1]!
    }
    return plan.indexed ? plan.position : open.index!.floorPosition(plan.offset as Offset)
  }

  /** Reads from a file that has already been marked as in use for this read. */
  #readFile (
    open: OpenFile,
    plan: ReadPlan,
    maxBytes: number,
    minOneBatch: boolean,
    done: ReadDone,
    lend: RangeDone | undefined
  ): void {
    const position = this.#startOf(open, plan)
    const end = plan.position + plan.bytes
    const wanted = Math.min(firstReadBytes(open, plan, position, maxBytes), end - position)
    if (wanted < batchHeaderBytes) {
      this.#unuse(open)
      return done(undefined, undefined, 0)
    }
    const whole = plan.aborted === null ? withAborted(plan, open.aborted!) : plan
    const range = lend && this.#ranges?.find(open, whole, position, maxBytes, minOneBatch)
    if (range !== undefined) {
      addHint(open, range.nextOffset, range.position + range.length)
      return lend!(undefined, range)
    }
    new Reading(this, this.#buffers, this.#pace, open, whole, position, end, maxBytes, minOneBatch, done).start(wanted)
  }

  /**
   * Ends a read. If it found batches, the file position of `nextOffset` is cached so that the next read can start
   * there. Only committed offsets are cached, because others may be truncated and rewritten.
   */
  finished (open: OpenFile, plan: ReadPlan, nextOffset: number, nextPosition: number): void {
    if (nextOffset >= 0 && nextOffset <= plan.highWatermark) addHint(open, nextOffset, nextPosition)
    // If the read found no batch, drop the cached file positions: a disk failure may have made them wrong.
    if (nextOffset < 0) open.hints.fill(-1)
    this.#unuse(open)
  }
}

function firstReadBytes (open: OpenFile, plan: ReadPlan, position: number, maxBytes: number): number {
  if (plan.forReplica === undefined) return maxBytes + slackBytes
  const { endPosition } = plan.forReplica
  const end = endPosition === undefined
    ? Infinity
    : plan.indexed
    ? endPosition
    : open.index!.floorPosition(plan.endOffset)
  return Math.max(batchHeaderBytes, Math.min(maxBytes, Math.max(0, end - position) + slackBytes))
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

/**
 * Whether the file is still open, is the file that the plan refers to, and has the index and aborted ranges that the
 * plan needs.
 */
function canServe (open: OpenFile, plan: ReadPlan): boolean {
  return (open.users > 0 || !open.closing) && open.fileId === plan.fileId && canSearch(open, plan) &&
    knowsAborted(open, plan)
}

/**
 * Whether the read can find its start in the file: either the plan has the position, or the right index is loaded.
 * Index versions restart at 1 when another thread reopens the log, so the size is compared too.
 */
function canSearch (open: OpenFile, plan: ReadPlan): boolean {
  return plan.indexed ||
    (open.index !== undefined && open.indexVersion === plan.version && open.indexedBytes === plan.bytes)
}

function knowsAborted (open: OpenFile, plan: ReadPlan): boolean {
  return plan.aborted !== null || (open.aborted !== undefined && open.abortedVersion === plan.version)
}

function withAborted (plan: ReadPlan, aborted: AbortedRanges): ReadPlan {
  const { ranges, end } = aborted.touching(plan.offset, plan.endOffset, abortedRangesMax)
  return { ...plan, aborted: ranges, endOffset: end as Offset }
}
