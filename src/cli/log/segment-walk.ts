/**
 * Walks a segment file batch by batch, and reports where it is damaged. The file may be in any state, and a broker may
 * be writing to it.
 */
import { setTimeout } from 'node:timers/promises'
import type { Offset } from '../../base/ids.ts'
import type { Disk } from '../../storage/disk/disk.ts'
import { scanFile, walkBatches } from '../../storage/log/recovery/scan.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  BatchFault,
  lastOffsetDeltaOf,
  nextOffsetOf,
  validateStoredBatch
} from '../../protocol/record/record-batch.ts'

export interface SegmentFile {
  readonly path: string
  readonly base: number
  /** The file's id, which changes when compaction replaces the file. */
  readonly id: number
  readonly size: number
  /**
   * Where the unfinished tail of the file starts, or Infinity if the whole file is durable. Invalid bytes in the tail
   * need not be damage: a broker may be writing there, or may have been killed in mid-write.
   */
  readonly openFrom: number
  /** Whether acknowledged batches from `openFrom` on are also in a journal, to restore them after a power loss. */
  readonly isJournaled?: boolean
}

export interface BatchVisitor {
  /**
   * Visits one batch. The bytes are valid only during the call.
   * @param fault  the reason why the batch is invalid, or undefined
   */
  batch(bytes: Uint8Array, at: number, position: number, fault: string | undefined): void
  /** Reports that nothing can be read from this position on. */
  unreadable(position: number, reason: string, isDamage: boolean): void
  /** Whether the walk must wait for {@link flush} before it visits the next batch. */
  readonly isFull: boolean
  /** Writes the buffered output. Returns false to stop the walk through the segment. */
  flush(): Promise<boolean>
}

/** Apparent damage may be a write in progress, so it is read again after this time. */
const writeMs = 100

/** Returns the offset after the last batch, or undefined if damage or compaction makes that unknown. */
export async function walkSegment (
  disk: Disk,
  { path, base, id, size, openFrom, isJournaled = false }: SegmentFile,
  visitor: BatchVisitor
): Promise<number | undefined> {
  let position = 0
  let expected: number | undefined = base
  /** The position that looked damaged and is being read a second time, in case a write was in progress. */
  let suspect = -1
  /** The position of a batch that is confirmed to be invalid. The next pass prints it instead of stopping at it. */
  let faulty = -1
  while (position < size) {
    const start = position
    await walkBatches(disk, path, start, size, (bytes, at, found) => {
      const fault = faultOf(bytes, at, expected)
      if (fault !== undefined && found !== faulty) return false
      visitor.batch(bytes, at, found, fault)
      position = found + batchBytesOf(bytes, at)
      expected = fault === undefined ? nextOffsetOf(bytes, at) : undefined
      return !visitor.isFull
    })
    if (!await visitor.flush()) return expected
    if ((await disk.stat(path))?.id !== id) {
      visitor.unreadable(position, 'the broker has replaced or removed this file meanwhile', false)
      return undefined
    }
    if (position > start) continue

    const next = await scanFile(disk, {
      path,
      fromPosition: position,
      fromOffset: (expected ?? base) as Offset,
      toPosition: size,
      stopPosition: position + 1,
      indexIntervalBytes: Infinity,
      proofDistance: 1
    })
    // The rest of the file is preallocated zeros.
    if (!next.fault && next.endPosition === position) return expected
    if (position >= openFrom && suspect !== position) {
      suspect = position
      await setTimeout(writeMs)
    } else if (position >= openFrom && isJournaled) {
      visitor.unreadable(position, 'writes are missing; the next start of the broker replays its journal', false)
      return expected
    } else if (position >= openFrom && next.fault && !next.batchAfterFault) {
      visitor.unreadable(position, 'half a write; the next start of the broker cuts it off', false)
      return expected
    } else if (faulty !== position) faulty = position
    else {
      visitor.unreadable(
        position,
        next.batchAfterFault ? 'no batch begins here, but others follow' : 'no batch begins here',
        true
      )
      return undefined
    }
  }
  return expected
}

function faultOf (bytes: Uint8Array, at: number, expected: number | undefined): string | undefined {
  const fault = validateStoredBatch(bytes, at, at + batchBytesOf(bytes, at))
  if (fault !== BatchFault.none) return fault === BatchFault.crc ? 'the checksum is wrong' : 'the header is wrong'
  const base = baseOffsetOf(bytes, at)
  if (expected === undefined || base === expected) return undefined
  const last = expected + lastOffsetDeltaOf(bytes, at)
  return `offsets ${expected} to ${last} are expected here, but the batch begins with ${base}`
}
