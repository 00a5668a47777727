/**
 * Reads what a {@link ReadPlan} says, on the thread of whoever needs the bytes. One per thread: it keeps the newest used files
 * open, remembers where sequential readers left off, and lends buffers that are used again and again.
 *
 * ```
 *  plan.position                                        plan.position + plan.bytes
 *     [ batches below plan.offset | whole batches up to maxBytes and below plan.endOffset | … ]
 *                                 ^ lease.bytes                                          ^
 * ```
 * A client is not given hidden batches, nor aborted ones if it reads committed messages only: what is behind one moves down in the buffer.
 * Where it would get nothing else it gets a filler, which it skips: clients that get nothing, or an empty batch, ask for the same offset again.
 */
import { type Clock, systemClock } from '../base/clock.ts'
import type { Offset } from '../base/domain/ids.ts'
import { assert } from '../base/assert.ts'
import { batchHeaderBytes } from '../record/record-batch.ts'
import type { Disk, DiskFile } from '../disk/disk.ts'
import { readWhole } from '../disk/checked-file.ts'
import type { ReadPlan } from './read-plan.ts'
import { readAborted } from './aborted-files.ts'
import type { AbortedRanges } from './aborted-ranges.ts'
import { OffsetIndex, segmentSpanMax } from './offset-index.ts'
import { ReadBuffers, type ReadLease } from './read-buffers.ts'
import { ReadPace } from './read-pace.ts'
import { fillerLease, type OpenFile, type ReadDone, Reading, slackBytes } from './segment-reading.ts'
import { segmentPath } from './segment.ts'

const hintsPerFile = 8
/** Of one call of {@link SegmentReader.readPieces}, in the pool. */
const piecesInFlight = 4
/** So long a thread reads small pieces at a time; and so many it has read by then if they come from the page cache. */
const sliceMs = 3
/** After a slice that took so long no thread reads for a while: see {@link ReadPace}. */
const stallMs = 100
const sliceReadsMin = 32

/** Aborted ranges of one read: where more begin, it ends. */
const abortedMax = 1000

/** Of a file. */
export interface Piece {
  readonly position: number
  readonly bytes: number
}

export interface SegmentReaderOptions {
  readonly disk: Disk
  /** Files kept open. */
  readonly filesMax?: number
  /** Memory for read buffers: `performance.read_cache_size`. Beyond it reads get smaller, never stuck. */
  readonly bufferBytesMax?: number
  readonly clock?: Clock
}

export class SegmentReader {
  readonly #disk: Disk
  readonly #filesMax: number
  readonly #buffers: ReadBuffers
  readonly #pace: ReadPace
  readonly #files = new Map<string, OpenFile>()
  readonly #opening = new Map<string, Promise<OpenFile>>()
  #uses = 0
  #usesAtSweep = 0

  constructor (options: SegmentReaderOptions) {
    this.#disk = options.disk
    this.#filesMax = options.filesMax ?? 128
    this.#buffers = new ReadBuffers(options.bufferBytesMax ?? 32 << 20)
    this.#pace = new ReadPace(options.clock ?? systemClock)
  }

  get openFiles (): number {
    return this.#files.size
  }

  get bufferBytes (): number {
    return this.#buffers.bytes
  }

  /**
   * Reads whole batches from the plan's offset on.
   *
   * @param maxBytes     at most so many bytes …
   * @param minOneBatch  … but the first batch whole, however large (otherwise nothing, if it does not fit)
   * @param done         called exactly once; before this returns if the read is made on this thread (see {@link ReadPace}) and its file is open
   */
  read (directory: string, plan: ReadPlan, maxBytes: number, minOneBatch: boolean, done: ReadDone): void {
    assert(plan.memory === undefined, 'bytes in memory need no reading')
    if (plan.fillerTerm !== undefined) {
      return done(undefined, fillerLease(plan.offset, plan.endOffset, plan.fillerTerm), 0)
    }
    const key = segmentPath(directory, plan.segmentBase, 'log')
    const open = this.#files.get(key)
    if (open !== undefined && canServe(open, plan)) {
      this.#readFile(this.#use(open), plan, maxBytes, minOneBatch, done)
      return
    }
    this.#open(directory, key, plan).then(
      file => this.#readFile(file, plan, maxBytes, minOneBatch, done),
      error => done(error, undefined, 0)
    )
  }

  /**
   * Reads pieces of the plan's file, however many, one behind the other into memory of their own.
   * @param done  called exactly once, with all their bytes: 0 where nothing is, or nothing could be read
   */
  readPieces (directory: string, plan: ReadPlan, pieces: readonly Piece[], done: (bytes: Uint8Array) => void): void {
    const bytes = new Uint8Array(pieces.reduce((sum, { bytes }) => sum + bytes, 0))
    const key = segmentPath(directory, plan.segmentBase, 'log')
    // Where a batch begins does not matter here: no index is needed.
    const exact = { ...plan, indexed: true }
    const open = this.#files.get(key)
    if (open !== undefined && canServe(open, exact)) this.#readPieces(this.#use(open), pieces, bytes, done)
    else this.#open(directory, key, exact).then(file => this.#readPieces(file, pieces, bytes, done), () => done(bytes))
  }

  /**
   * What the page cache has is read here, some milliseconds' worth at a time, with a read in the pool as the pause between; what it has not, in the
   * pool alone. How many reads a slice held tells the two apart: the time of one says little, as the thread may have waited for a processor.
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

  /** Copies bytes that are valid only now, such as a plan's `memory`, into a buffer that may be kept until it is released; undefined while memory is short. */
  copy (bytes: Uint8Array): ReadLease | undefined {
    const buffer = this.#buffers.take(bytes.length, false)
    if (buffer.bytes.length < bytes.length) return undefined
    buffer.bytes.set(bytes)
    return this.#buffers.lease(buffer, 0, bytes.length)
  }

  /** Closes the files of a folder, each when its last read ends: its partition is gone from here. */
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

  /** Closes all files, when nothing new is read any more; one that is still being read, when that ends. */
  async close (): Promise<void> {
    while (this.#opening.size > 0) await Promise.allSettled(this.#opening.values())
    await Promise.all([...this.#files.values()].map(open => this.#evict(open)))
  }

  /** Returns the file in use by the caller, whose read ends that: others may push it out of the cache before. */
  async #open (directory: string, key: string, plan: ReadPlan): Promise<OpenFile> {
    const present = this.#opening.get(key)
    if (present !== undefined) {
      const open = await present
      if (canServe(open, plan)) return this.#use(open)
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
      const file = await this.#disk.open(key, 'read')
      const { id } = await file.stat()
      if (id !== plan.fileId) {
        await file.close()
        throw Object.assign(new Error(`${key} was replaced: ask for a new plan`), { code: 'ESTALE' })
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
        const bytes = await readWhole(this.#disk, segmentPath(directory, plan.segmentBase, 'index')) ??
          new Uint8Array(0)
        open.index = OffsetIndex.decode(plan.segmentBase, bytes, segmentSpanMax)
        open.indexVersion = plan.version
        open.indexedBytes = plan.bytes
      }
      if (!knowsAborted(open, plan)) {
        open.aborted = await readAborted(this.#disk, directory, plan.segmentBase)
        open.abortedVersion = plan.version
      }
    } catch (error) {
      this.#unuse(open)
      throw error
    }
    return open
  }

  #leastRecentlyUsed (): OpenFile {
    let oldest: OpenFile | undefined
    for (const open of this.#files.values()) {
      if (oldest === undefined || open.lastUse < oldest.lastUse) oldest = open
    }
    return oldest!
  }

  /** Takes the file out of the cache; it is closed when nobody uses it, and only once: its descriptor's number may be another file's by then. */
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

  /** Where to begin: exactly, if an earlier read ended there, else by the index. */
  #startOf (open: OpenFile, plan: ReadPlan): number {
    for (let i = 0; i < hintsPerFile; i++) {
      if (open.hints[i * 2] === plan.offset) return open.hints[i * 2 + 1]!
    }
    return plan.indexed ? plan.position : open.index!.floorPosition(plan.offset as Offset)
  }

  /** Reads from a file that is in use for this read. */
  #readFile (open: OpenFile, plan: ReadPlan, maxBytes: number, minOneBatch: boolean, done: ReadDone): void {
    const position = this.#startOf(open, plan)
    const end = plan.position + plan.bytes
    const wanted = Math.min(maxBytes + slackBytes, end - position)
    if (wanted < batchHeaderBytes) {
      this.#unuse(open)
      return done(undefined, undefined, 0)
    }
    const whole = plan.aborted === null ? withAborted(plan, open.aborted!) : plan
    new Reading(this, this.#buffers, this.#pace, open, whole, position, end, maxBytes, minOneBatch, done).start(wanted)
  }

  /** The read is over; it ended at (nextOffset, nextPosition) if it found something. What is not committed may be cut and written anew. */
  finished (open: OpenFile, plan: ReadPlan, nextOffset: number, nextPosition: number): void {
    if (nextOffset >= 0 && nextOffset <= plan.highWatermark) {
      open.hints[open.nextHint * 2] = nextOffset
      open.hints[open.nextHint * 2 + 1] = nextPosition
      open.nextHint = (open.nextHint + 1) % hintsPerFile
    }
    this.#unuse(open)
  }
}

/** Whoever asked sees what could not be read: it stays 0. */
function readNow (file: DiskFile, position: number, into: Uint8Array): void {
  try {
    file.readNow(into, position)
  } catch {
    // As with a read in the pool.
  }
}

/** The file is still open, is the one that the plan means, and can be searched. */
function canServe (open: OpenFile, plan: ReadPlan): boolean {
  return (open.users > 0 || !open.closing) && open.fileId === plan.fileId && canSearch(open, plan) &&
    knowsAborted(open, plan)
}

/** The plan says where to begin, or the index that it means is here. A log that another thread opened anew counts versions from 1: hence the bytes. */
function canSearch (open: OpenFile, plan: ReadPlan): boolean {
  return plan.indexed ||
    (open.index !== undefined && open.indexVersion === plan.version && open.indexedBytes === plan.bytes)
}

function knowsAborted (open: OpenFile, plan: ReadPlan): boolean {
  return plan.aborted !== null || (open.aborted !== undefined && open.abortedVersion === plan.version)
}

function withAborted (plan: ReadPlan, aborted: AbortedRanges): ReadPlan {
  const { ranges, end } = aborted.touching(plan.offset, plan.endOffset, abortedMax)
  return { ...plan, aborted: ranges, endOffset: end as Offset }
}
