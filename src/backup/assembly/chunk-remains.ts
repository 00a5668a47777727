/**
 * Finds the batches of a damaged chunk that can still be trusted.
 *
 * A batch's CRC covers neither its offset nor its term, and does not say to which log it belongs. An offset therefore
 * counts only if a neighbour or an end of the chunk confirms it. A changed term or appended bytes are corrected only if
 * that restores the SHA-256. A file with no damaged batch to explain its hash is another chunk, and is not used.
 *
 * If another chunk has taken the file's place and is damaged too, nothing is used if its offsets, terms or last CRC
 * contradict the manifest. Otherwise it cannot be recognized.
 */
import {
  baseOffsetOf,
  batchBytesOf,
  BatchFault,
  batchHeaderBytes,
  batchMagic,
  crcOf,
  leaderEpochOf,
  magicOf,
  stamp,
  validateStoredBatch
} from '../../protocol/record/record-batch.ts'
import { batchesOf, type Chunk, intactStart, type Range } from '../../storage/objects/batches.ts'
import type { PartitionCopy } from '../manifest.ts'
import { sha256Of } from '../../storage/objects/objects.ts'

/** Each run costs two objects in the store, and a line in the list of losses. */
const runsMax = 64
/** Each guess hashes the whole chunk. */
const guessesMax = 64

/** Valid batches with contiguous offsets. */
export interface Run extends Range {
  readonly bytes: Uint8Array
}

/** @param copy  the copy that names the chunk */
export function remainsOf (file: Uint8Array, chunk: Chunk, copy: PartitionCopy): Run[] {
  const termMin = chunk.start < copy.firstOffset ? 0 : copy.previousTerm
  const termsOf = (batches: Uint8Array[]) => [termMin, ...batches.map(batch => leaderEpochOf(batch, 0)), copy.lastTerm]
  const head = intactStart(file)
  // If no batch is damaged or missing, only the hash can tell this file from a chunk of another partition or history.
  if (
    (head.bytes === file.length && !isCutCleanly(file, chunk)) || (head.start === chunk.start && head.end >= chunk.end)
  ) {
    // A guess changes the bytes, so they are copied.
    const bytes = new Uint8Array(file.subarray(0, chunk.bytes))
    const { start, end, bytes: size } = intactStart(bytes)
    if (size !== chunk.bytes || start !== chunk.start || end !== chunk.end) return []
    const batches = [...batchesOf(bytes)]
    const isExact = () => sha256Of([bytes]) === chunk.sha256
    return isExact() || correctTerm(batches, termsOf(batches), isExact) ? [{ start, end, bytes }] : []
  }
  const runs = [...runsIn(file, chunk).take(runsMax)]
  const batches = runs.flatMap(({ bytes }) => [...batchesOf(bytes)])
  const offsets = [chunk.start, ...runs.flatMap(({ start, end }) => [start, end]), chunk.end]
  const endsOtherwise = runs.at(-1)?.end === copy.end && copy.lastCrc !== undefined &&
    crcOf(batches.at(-1)!, 0) !== copy.lastCrc
  return endsOtherwise || firstFall(offsets) >= 0 || firstFall(termsOf(batches)) >= 0 ? [] : runs
}

/** Whether the file looks like the chunk without its last batches. Another, shorter chunk can look the same. */
export function isCutCleanly (file: Uint8Array, chunk: Chunk): boolean {
  const { start, end, bytes } = intactStart(file)
  return bytes > 0 && bytes === file.length && bytes < chunk.bytes && start === chunk.start && end < chunk.end
}

/** No checksum covers a batch's offset, so a neighbour or an end of the chunk must confirm it. */
function* runsIn (file: Uint8Array, chunk: Chunk): Generator<Run> {
  // What looks like batches within a damaged batch may be the value of a message.
  const endOfBatch = (at: number, offset: number) => baseOffsetOf(file, at) === offset ? at + batchBytesOf(file, at) : 0
  let damagedTo = endOfBatch(0, chunk.start)
  for (let at = 0; at + batchHeaderBytes <= file.length;) {
    const couldBeBatch = magicOf(file, at) === batchMagic && baseOffsetOf(file, at) >= 0 &&
      baseOffsetOf(file, at) < chunk.end
    if (!couldBeBatch || validateStoredBatch(file, at, file.length) !== BatchFault.none) {
      at++
      continue
    }
    const { start, end, lastAt, bytes } = intactStart(file.subarray(at))
    const to = at + bytes
    const isLast = end === chunk.end && (to === chunk.bytes || to === file.length)
    if (at === 0 ? start === chunk.start || lastAt > 0 : isLast || (lastAt > 0 && at >= damagedTo)) {
      yield { start, end, bytes: file.subarray(at, to) }
      damagedTo = endOfBatch(to, end)
    }
    at = to
  }
}

/**
 * Tries other terms for one batch at a time, and returns whether that has restored the chunk.
 * @param terms  those of the batches, between a lower and an upper bound
 */
function correctTerm (batches: readonly Uint8Array[], terms: readonly number[], isExact: () => boolean): boolean {
  const fall = firstFall(terms)
  let guesses = 0
  for (const [index, batch] of batches.entries()) {
    if (fall >= 0 && index !== fall && index + 1 !== fall) continue
    const [before, own, after] = [terms[index]!, terms[index + 1]!, terms[index + 2]!]
    for (const term of new Set([before, after, before + 1, after - 1])) {
      if (term === own || term < before || term > after) continue
      if (++guesses > guessesMax) return false
      stamp(batch, 0, baseOffsetOf(batch, 0), term)
      if (isExact()) return true
    }
    stamp(batch, 0, baseOffsetOf(batch, 0), own)
  }
  return false
}

/** Returns the index of the first number that exceeds the next one, or -1. */
const firstFall = (numbers: readonly number[]): number =>
  numbers.findIndex((number, index) => number > (numbers[index + 1] ?? Infinity))
