/** Extracts the order of events from the files of a partition's replica. */
import { PendingStatus } from '../../../../src/protocol/domain/pending-status.ts'
import { EntryCursor, isEntry, isJoined } from '../../../../src/storage/pending/entries.ts'
import { Codec, decompress } from '../../../../src/protocol/record/compression.ts'
import { ControlType } from '../../../../src/protocol/record/control-types.ts'
import { hiddenTypeOf, hiddenValueAt } from '../../../../src/protocol/record/hidden-batch.ts'
import {
  baseOffsetOf,
  batchHeaderBytes,
  codecOf,
  isControl,
  leaderEpochOf,
  maxTimestampOf,
  nextOffsetOf,
  producerIdOf,
  recordCountOf
} from '../../../../src/protocol/record/record-batch.ts'
import { readRecords } from '../../../../src/protocol/record/records.ts'
import { isMarker, markerOf } from '../../../../src/protocol/record/transaction-marker.ts'
import type { LogEvent } from './race-reading.ts'

/** @param acknowledged  the numbers of the partition's messages, by the offsets that their senders were told */
export function eventsOf (batches: readonly Uint8Array[], acknowledged: ReadonlyMap<number, number>): LogEvent[] {
  const events: LogEvent[] = []
  /** Whether each producer's next marker aborts. The log is read backwards, so that this is known for each batch. */
  const aborts = new Map<number, boolean>()
  for (const [index, batch] of [...batches.entries()].reverse()) {
    if (isMarker(batch, 0)) aborts.set(producerIdOf(batch, 0), !markerOf(batch).isCommit)
    const isAborted = aborts.get(producerIdOf(batch, 0)) ?? false
    for (let offset = baseOffsetOf(batch, 0); offset < nextOffsetOf(batch, 0); offset++) {
      if (acknowledged.has(offset)) {
        events.push({ kind: 'stored', offset, number: acknowledged.get(offset)!, isAborted })
      }
    }
    for (const event of isControl(batch, 0) ? expiriesIn(batch, batches[index + 1]) : recordsIn(batch)) {
      events.push(event)
    }
  }
  return events
}

function* recordsIn (batch: Uint8Array): Generator<LogEvent> {
  const packed = batch.subarray(batchHeaderBytes)
  const payload = codecOf(batch, 0) === Codec.none ? packed : decompress(codecOf(batch, 0), packed, 32 << 20)
  for (const { offsetDelta, value, headers } of readRecords(payload, recordCountOf(batch, 0))) {
    const offset = baseOffsetOf(batch, 0) + offsetDelta
    if (value === null || headers.some(({ key }) => key.startsWith('ringmq-delay'))) {
      throw new Error(`consumers see a signal at offset ${offset}`)
    }
    yield {
      kind: 'record',
      offset,
      number: Number(Buffer.from(value).toString()),
      timestampMs: maxTimestampOf(batch, 0)
    }
  }
}

function* expiriesIn (batch: Uint8Array, next: Uint8Array | undefined): Generator<LogEvent> {
  const type = hiddenTypeOf(batch, 0)
  if (isMarker(batch, 0) || !isEntry(type) || type === ControlType.put) return
  const valueAt = hiddenValueAt(batch, 0)
  // A leader that was killed between joined batches has done nothing.
  if (isJoined(batch, valueAt) && (next === undefined || leaderEpochOf(next, 0) !== leaderEpochOf(batch, 0))) return
  const cursor = new EntryCursor()
  const offset = baseOffsetOf(batch, 0)
  cursor.open(type, batch, valueAt, offset)
  while (cursor.next()) {
    if (cursor.type === ControlType.end && cursor.outcome === PendingStatus.expired) {
      yield { kind: 'expired', offset, storedAt: cursor.id, timestampMs: maxTimestampOf(batch, 0) }
    }
  }
}
