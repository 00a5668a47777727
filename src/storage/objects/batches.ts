/** Checks and trims runs of stored batches, which are the content of chunks and of reads from a log. */
import type { Offset, Term } from '../../base/ids.ts'
import { forgottenMaxOf, gapBatch, isGap } from '../../protocol/record/gap-batch.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  BatchFault,
  isControl,
  leaderEpochOf,
  maxTimestampOf,
  nextOffsetOf,
  validateStoredBatch
} from '../../protocol/record/record-batch.ts'
import { BackupError } from './backup-error.ts'
import type { StoredObject } from './objects.ts'

/** The offsets from `start` up to, but not including, `end`. */
export interface Range {
  readonly start: number
  readonly end: number
}

/** Committed batches of one partition as its log stores them. They cover exactly the offsets `[start, end)`. */
export interface Chunk extends StoredObject {
  readonly start: Offset
  readonly end: Offset
}

/** Where a log ends. Of two copies of a log, the newer one has the higher term, and then the higher end. */
export interface LogEnd {
  readonly end: Offset
  /** The term of the entry before `end`. */
  readonly lastTerm: Term
}

export interface CheckedBatches extends LogEnd {
  readonly start: Offset
  /** The position of the last batch in the bytes. */
  readonly lastAt: number
}

/**
 * Checks that `bytes` are one or more whole batches with valid checksums and contiguous offsets.
 * @param origin  names the bytes in errors
 */
export function checkBatches (bytes: Uint8Array, origin: string): CheckedBatches {
  const intact = intactStart(bytes)
  if (intact.bytes > 0 && intact.bytes === bytes.length) return intact
  throw new BackupError('damaged', `${origin} has a damaged batch at offset ${intact.end}`)
}

/** Describes the batches before the first damaged one. There may be none. */
export function intactStart (bytes: Uint8Array): CheckedBatches & { readonly bytes: number } {
  const start = baseOffsetOf(bytes, 0) as Offset
  let [at, lastAt, end] = [0, 0, start]
  for (; at < bytes.length; at += batchBytesOf(bytes, at)) {
    if (validateStoredBatch(bytes, at, bytes.length) !== BatchFault.none || baseOffsetOf(bytes, at) !== end) break
    end = nextOffsetOf(bytes, at) as Offset
    lastAt = at
  }
  return { start, end, lastTerm: leaderEpochOf(bytes, lastAt) as Term, lastAt, bytes: at }
}

/** Checks a chunk's batches, and that they cover exactly the offsets that the manifest gives. */
export function checkChunk (bytes: Uint8Array, { name, start, end }: Chunk): CheckedBatches {
  const found = checkBatches(bytes, name)
  if (found.start === start && found.end === end) return found
  throw new BackupError('damaged', `${name} holds offsets ${found.start} to ${found.end} instead of ${start} to ${end}`)
}

/**
 * Returns the part of checked batches that lies in a range. A gap that straddles an end of the range is shortened,
 * because compaction can merge the batches on both sides of any offset into one gap. Only then are the bytes copied.
 * @param origin  names the bytes in errors
 */
export function trimBatches (bytes: Uint8Array, { start, end }: Range, origin: string): Uint8Array {
  if (start >= end) return bytes.subarray(0, 0)
  const shortened = (at: number): Uint8Array => {
    const [offset, endOffset] = [Math.max(start, baseOffsetOf(bytes, at)), Math.min(end, nextOffsetOf(bytes, at))]
    if (!isGap(bytes, at)) {
      throw new BackupError('damaged', `${origin} has a batch that lies only partly within offsets ${start} to ${end}`)
    }
    return gapBatch({ offset, endOffset, term: leaderEpochOf(bytes, at), forgottenMax: forgottenMaxOf(bytes, at) })
  }
  const head: Uint8Array[] = []
  let from = 0
  for (; from < bytes.length && baseOffsetOf(bytes, from) < start; from += batchBytesOf(bytes, from)) {
    if (nextOffsetOf(bytes, from) > start) head.push(shortened(from))
  }
  let to = from
  while (to < bytes.length && nextOffsetOf(bytes, to) <= end) to += batchBytesOf(bytes, to)
  const tail = to < bytes.length && baseOffsetOf(bytes, to) < end ? [shortened(to)] : []
  const whole = bytes.subarray(from, to)
  return head.length + tail.length === 0 ? whole : Buffer.concat([...head, whole, ...tail])
}

/** Yields a view of each of the checked batches. */
export function* batchesOf (bytes: Uint8Array): Generator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += batchBytesOf(bytes, at)) {
    yield bytes.subarray(at, at + batchBytesOf(bytes, at))
  }
}

/** Such a batch can be the same before and after a rollback. */
export const isTimeless = (batch: Uint8Array): boolean => isControl(batch, 0) && maxTimestampOf(batch, 0) <= 0
