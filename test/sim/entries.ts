/** Turns the bytes of batches into the entries that invariants see. */
import {
  baseOffsetOf,
  baseSequenceOf,
  batchBytesOf,
  batchPrefixBytes,
  crcOf,
  isControl,
  isTransactional,
  leaderEpochOf,
  lastOffsetDeltaOf,
  maxTimestampOf,
  producerEpochOf,
  producerIdOf,
  validateStoredBatch
} from '../../src/protocol/record/record-batch.ts'
import { isEntry, isInTransaction, isJoined } from '../../src/storage/pending/entries.ts'
import { controlRecordOf } from '../../src/protocol/record/control-record.ts'
import { ControlType } from '../../src/protocol/record/control-types.ts'
import { hiddenTypeOf, hiddenValueAt } from '../../src/protocol/record/hidden-batch.ts'
import { isMarker, markerOf } from '../../src/protocol/record/transaction-marker.ts'
import type { Entry } from './group-view.ts'

/** @param keepsBatch  whether the entry gets a copy of the bytes */
export function entryOf (bytes: Uint8Array, at: number, base: number, term: number, keepsBatch: boolean): Entry {
  const start = logStartOf(bytes, at)
  return {
    base,
    end: base + lastOffsetDeltaOf(bytes, at) + 1,
    term,
    crc: crcOf(bytes, at),
    maxTimestamp: maxTimestampOf(bytes, at),
    control: isControl(bytes, at),
    producerId: producerIdOf(bytes, at),
    producerEpoch: producerEpochOf(bytes, at),
    baseSequence: baseSequenceOf(bytes, at),
    bytes: batchBytesOf(bytes, at),
    isTransactional: isTransactional(bytes, at) || isTransactionalPut(bytes, at),
    marker: isMarker(bytes, at) ? markerOf(bytes.subarray(at)) : undefined,
    deletesBefore: start?.offset,
    followsFiles: start?.reason === 'files',
    hidden: hiddenTypeOf(bytes, at) >= ControlType.put ? bytes.slice(at, at + batchBytesOf(bytes, at)) : undefined,
    batch: keepsBatch ? new Uint8Array(bytes.subarray(at, at + batchBytesOf(bytes, at))) : undefined
  }
}

function logStartOf (bytes: Uint8Array, at: number): { offset: number, run?: unknown, reason?: string } | undefined {
  const record = hiddenTypeOf(bytes, at) === ControlType.logStart ? controlRecordOf(bytes.subarray(at)) : undefined
  return record?.type === ControlType.logStart ? record : undefined
}

/** Whether the batch stands in for a transactional one whose messages are all pending. */
function isTransactionalPut (bytes: Uint8Array, at: number): boolean {
  if (!isEntry(hiddenTypeOf(bytes, at))) return false
  const valueAt = hiddenValueAt(bytes, at)
  return isInTransaction(bytes, valueAt) && !isJoined(bytes, valueAt)
}

/** Returns the entries in the first `size` bytes of a segment, or the position at which it has no valid batch. */
export function entriesIn (bytes: Uint8Array, size: number, keepsBatches: boolean): Entry[] | number {
  const entries: Entry[] = []
  // Zeros that were written ahead may stay behind the last batch of a closed segment.
  for (let at = 0; at < size && batchBytesOf(bytes, at) !== batchPrefixBytes; at += batchBytesOf(bytes, at)) {
    if (validateStoredBatch(bytes, at, size) !== 0) return at
    entries.push(entryOf(bytes, at, baseOffsetOf(bytes, at), leaderEpochOf(bytes, at), keepsBatches))
  }
  return entries
}
