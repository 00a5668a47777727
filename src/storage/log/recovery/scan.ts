/**
 * Reads a segment's file batch by batch and verifies every checksum, for recovery and for scrubbing. A scan keeps no
 * state, and its request and result are plain data, so it can run on another thread.
 */
import type { Offset, Term } from '../../../base/ids.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  batchHeaderBytes,
  batchMagic,
  BatchFault,
  isControl,
  leaderEpochOf,
  magicOf,
  maxTimestampOf,
  nextOffsetOf,
  validateStoredBatch
} from '../../../protocol/record/record-batch.ts'
import { type LeaderEpoch, termLookup } from '../leader-epochs.ts'
import { type Disk, type DiskFile, withFile } from '../../disk/disk.ts'
import { readAt } from '../../disk/checked-file.ts'
import { isWholeBatch } from './whole-batch.ts'

export interface ScanRequest {
  /** The segment's log file. */
  readonly path: string
  /** The position of the first batch to scan. */
  readonly fromPosition: number
  /** The lowest base offset that the first batch may have. */
  readonly fromOffset: Offset
  /** Whether a batch is also invalid if its base offset is higher than expected. */
  readonly refusesGaps?: boolean
  /** The log's terms. A batch with another one is invalid too. */
  readonly terms?: readonly LeaderEpoch[]
  /** The offset from which `terms` says nothing. From there on, terms must ascend, up to `termMax`. */
  readonly listedEnd?: number
  readonly termMax?: number
  /** The exclusive end position of the scan. */
  readonly toPosition: number
  /** The scan stops at the first batch at or after this position. The default is `toPosition`. */
  readonly stopPosition?: number
  readonly indexIntervalBytes: number
  /**
   * Tells corruption from a write that a crash cut short. If a valid batch lies at least this many bytes after invalid
   * data, that data was once completely written, so it is corrupt.
   */
  readonly proofDistance: number
}

export interface ScanResult {
  /** The position and offset after the last valid batch. */
  readonly endPosition: number
  readonly endOffset: Offset
  /** Whether invalid bytes follow `endPosition`. Zeros that reach to the end of the scan do not count as invalid. */
  readonly fault: boolean
  /** Whether a valid batch lies `proofDistance` or more past the invalid bytes, ruling out an interrupted write. */
  readonly batchAfterFault: boolean
  /** Set if the invalid bytes are a whole batch with a wrong term or too high an offset, which no torn write leaves. */
  readonly isMisstamped?: true
  /** Set if `proofDistance` is 1, and the invalid bytes are one whole batch, which no interrupted write leaves. */
  readonly isChanged?: true
  /**
   * The data for the segment's indexes. About every `indexIntervalBytes`, the scan adds four numbers: the offset, the
   * file position, the largest timestamp so far, and that timestamp's offset.
   */
  readonly index: readonly number[]
  /** The first offset of each term in the scanned range. */
  readonly terms: readonly LeaderEpoch[]
  readonly maxTimestamp: number
  readonly maxTimestampOffset: Offset
}

/** The parts of a scan result that are needed to build a segment's indexes. */
export type ScannedIndex = Pick<ScanResult, 'endPosition' | 'index' | 'maxTimestamp' | 'maxTimestampOffset'>

/** Verifies a segment's batches. By default this runs on the calling thread, in chunks between other work. */
export type Scan = (request: ScanRequest) => Promise<ScanResult>

const windowBytes = 1 << 20
const maxOffsetsInSegment = 2 ** 31
/** More invalid bytes than this are not examined for a changed batch, because that needs them in memory. */
const changedBytesMax = 8 << 20

/** A sliding window over a file, which grows to hold the current batch. */
class Window {
  readonly #file: DiskFile
  readonly #end: number
  bytes = new Uint8Array(0)
  position: number

  constructor (file: DiskFile, from: number, end: number) {
    this.#file = file
    this.#end = end
    this.position = from
  }

  /**
   * Loads `[position, position + count)` as far as the file has it, and returns the number of bytes available from
   * `position` on.
   */
  async need (position: number, count: number): Promise<number> {
    const at = position - this.position
    if (at >= 0 && at + count <= this.bytes.length) return this.bytes.length - at
    const size = Math.min(Math.max(count, windowBytes), this.#end - position)
    const bytes = new Uint8Array(Math.max(0, size))
    const read = size <= 0 ? 0 : await readAt(this.#file, bytes, position)
    this.bytes = bytes.subarray(0, read)
    this.position = position
    return read
  }
}

/**
 * Scans `[fromPosition, toPosition)`.
 * @throws if a read fails
 */
export async function scanFile (disk: Disk, request: ScanRequest): Promise<ScanResult> {
  return await withFile(await disk.open(request.path, 'read'), async file => {
    return await scanWindow(new Window(file, request.fromPosition, request.toPosition), request)
  })
}

async function scanWindow (window: Window, request: ScanRequest): Promise<ScanResult> {
  const index: number[] = []
  const terms: LeaderEpoch[] = []
  let position = request.fromPosition
  let offset = request.fromOffset
  let indexed = position
  let maxTimestamp = -1
  let maxTimestampOffset = offset
  let fault = false
  let isMisstamped = false
  const stop = request.stopPosition ?? Infinity
  const fitsTerm = termCheck(request)
  while (position < stop) {
    let present = await window.need(position, batchHeaderBytes)
    if (present === 0) break
    let at = position - window.position
    if (present >= batchHeaderBytes && couldBeBatch(window.bytes, at, offset, request.toPosition - window.position)) {
      present = await window.need(position, batchBytesOf(window.bytes, at))
      at = position - window.position
    }
    const bytes = window.bytes
    if (validateStoredBatch(bytes, at, bytes.length) !== BatchFault.none || baseOffsetOf(bytes, at) < offset) {
      fault = true
      break
    }
    const base = baseOffsetOf(bytes, at) as Offset
    const term = leaderEpochOf(bytes, at) as Term
    fault = isMisstamped = (request.refusesGaps === true && base > offset) || !fitsTerm(base, term)
    if (fault) break
    if (position - indexed >= request.indexIntervalBytes) {
      index.push(base, position, maxTimestamp, maxTimestampOffset)
      indexed = position
    }
    if (term !== terms.at(-1)?.term) terms.push({ term, start: base })
    const timestamp = isControl(bytes, at) ? -1 : maxTimestampOf(bytes, at)
    if (timestamp > maxTimestamp) {
      maxTimestamp = timestamp
      maxTimestampOffset = base
    }
    offset = nextOffsetOf(bytes, at) as Offset
    position += batchBytesOf(bytes, at)
  }
  const found = { endPosition: position, endOffset: offset, index, terms, maxTimestamp, maxTimestampOffset }
  if (!fault || await isZeroToEnd(window, position)) return { ...found, fault: false, batchAfterFault: false }
  const tailBytes = request.toPosition - position
  const isChanged = request.proofDistance === 1 && tailBytes <= changedBytesMax &&
    await window.need(position, tailBytes) > 0 &&
    isWholeBatch(window.bytes.subarray(position - window.position), offset)
  return {
    ...found,
    ...isMisstamped && { isMisstamped },
    ...isChanged && { isChanged },
    fault: true,
    batchAfterFault: await findValidBatch(window, position + request.proofDistance, offset, request.toPosition) >= 0
  }
}

/** Returns a function that checks the terms of consecutive batches. */
function termCheck (request: ScanRequest): (base: Offset, term: Term) => boolean {
  const { terms, listedEnd = Infinity, termMax = Infinity } = request
  if (terms === undefined) return () => true
  const termAt = termLookup(terms)
  let previous = 0
  return (base, term) => {
    const listed = termAt(base)
    if (base < listedEnd) return (listed ?? term) === term
    const fits = term >= Math.max(previous, listed ?? 0) && term <= termMax
    previous = term
    return fits
  }
}

/** Whether only zeros follow. Those are preallocated space, and mark a clean end of the log. */
async function isZeroToEnd (window: Window, from: number): Promise<boolean> {
  for (let position = from;;) {
    const present = await window.need(position, 1)
    if (present === 0) return true
    const at = position - window.position
    for (let i = at; i < at + present; i++) if (window.bytes[i] !== 0) return false
    position += present
  }
}

/** Returns the end offset of the last valid batch from position `from` on, skipping damage; `offset` if none. */
export async function endOfBatchesAfter (disk: Disk, path: string, from: number, offset: Offset): Promise<Offset> {
  await walkValidBatches(disk, path, from, offset, batch => {
    offset = nextOffsetOf(batch, 0) as Offset
    return offset
  })
  return offset
}

/**
 * Calls `visit` for each valid batch from position `from` on, and skips the damage between them.
 * @param offset  the lowest base offset that the first batch may have. `visit` returns that of the next one.
 */
export async function walkValidBatches (
  disk: Disk,
  path: string,
  from: number,
  offset: Offset,
  visit: (batch: Uint8Array, position: number) => Offset
): Promise<void> {
  await withFile(await disk.open(path, 'read'), async file => {
    const { size } = await file.stat()
    const window = new Window(file, from, size)
    for (let position = from;;) {
      position = await findValidBatch(window, position, offset, size)
      if (position < 0) return
      const at = position - window.position
      const batch = window.bytes.subarray(at, at + batchBytesOf(window.bytes, at))
      offset = visit(batch, position)
      position += batch.length
    }
  })
}

/** Searches from position `from` for a valid batch that could come after `offset`. Returns its position, or -1. */
async function findValidBatch (window: Window, from: number, offset: Offset, end: number): Promise<number> {
  for (let position = from; position + batchHeaderBytes <= end; position++) {
    if (await window.need(position, batchHeaderBytes) < batchHeaderBytes) return -1
    let at = position - window.position
    // Search the loaded bytes without awaiting, for speed: nearly every position fails the first comparison.
    while (
      at + batchHeaderBytes <= window.bytes.length && !couldBeBatch(window.bytes, at, offset, end - window.position)
    ) at++
    position = window.position + at
    if (at + batchHeaderBytes > window.bytes.length) {
      position--
      continue
    }
    const size = batchBytesOf(window.bytes, at)
    if (await window.need(position, size) < size) continue
    at = position - window.position
    if (validateStoredBatch(window.bytes, at, window.bytes.length) === BatchFault.none) return position
  }
  return -1
}

function couldBeBatch (bytes: Uint8Array, at: number, offset: Offset, end: number): boolean {
  if (magicOf(bytes, at) !== batchMagic) return false
  const base = baseOffsetOf(bytes, at)
  const size = batchBytesOf(bytes, at)
  return base >= offset && base < offset + maxOffsetsInSegment && size >= batchHeaderBytes && size <= end - at
}

/**
 * Calls `visit` for each batch in `[from, to)`, in order and without verifying checksums. The bytes are valid only
 * during the call. The walk stops when `visit` returns false, or at the first bytes that are not a batch.
 *
 * @throws if a read fails
 */
export async function walkBatches (
  disk: Disk,
  path: string,
  from: number,
  to: number,
  visit: (bytes: Uint8Array, at: number, position: number) => boolean
): Promise<void> {
  if (from >= to) return
  await withFile(await disk.open(path, 'read'), async file => {
    const window = new Window(file, from, to)
    for (let position = from; position < to;) {
      if (await window.need(position, batchHeaderBytes) < batchHeaderBytes) return
      let at = position - window.position
      const size = batchBytesOf(window.bytes, at)
      if (magicOf(window.bytes, at) !== batchMagic || size < batchHeaderBytes) return
      if (await window.need(position, size) < size) return
      at = position - window.position
      if (!visit(window.bytes, at, position)) return
      position += size
    }
  })
}
