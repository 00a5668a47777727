/**
 * Turns the batches of one fetch from Kafka into a piece of a RingMQ log with the same offsets. No batch of the result
 * belongs to a producer, so none depends on a later marker. See docs/internals/backup.md.
 */
import { ControlType } from '../../protocol/record/control-types.ts'
import { gapBatch } from '../../protocol/record/gap-batch.ts'
import {
  baseOffsetOf,
  baseTimestampOf,
  batchBytesOf,
  BatchFault,
  batchHeaderBytes,
  batchMagic,
  clearTransactional,
  hasProducer,
  hasValidTimes,
  int16At,
  isControl,
  isTransactional,
  magicOf,
  maxTimestampOf,
  nextOffsetOf,
  producerIdOf,
  recordCountOf,
  stamp,
  validateStoredBatch
} from '../../protocol/record/record-batch.ts'
import { markerBatch } from '../../protocol/record/transaction-marker.ts'
import { BackupError } from '../../storage/objects/backup-error.ts'
import type { Range } from '../../storage/objects/batches.ts'
import type { Fetched } from './leaders.ts'
import { rebaseTimes } from './rebase-times.ts'

/** The offsets below `end` that no earlier era has. A log's last era ends at Infinity. */
export interface Era {
  readonly term: number
  readonly end: number
}

const gapOffsetsMax = 2 ** 30
const [magicAt, flagsAt, producerStart, producerEnd] = [16, 22, 43, 57]
const deleteHorizonFlag = 0x40
/** Up to this base timestamp, the varints of the records' times are safe integers. */
const horizonMsMax = 2 ** 51
const commit = { producerId: 0, epoch: 0, number: 0, isCommit: true, coordinatorTerm: 0 }

export const eraOf = (eras: readonly Era[], offset: number): Era => eras.find(({ end }) => offset < end)!

/**
 * Checks a fetch from `offset`, and returns its whole batches. Kafka may cut the last one short.
 * @param origin  names the partition in errors
 */
export function wholeBatches ({ records, highWatermark }: Fetched, offset: number, origin: string): Uint8Array {
  const bytes = records ?? new Uint8Array()
  let [from, at, next] = [0, 0, 0]
  for (; at + magicAt < bytes.length; at += batchBytesOf(bytes, at)) {
    if (magicOf(bytes, at) < batchMagic) {
      throw new BackupError(
        'rejected',
        `${origin} has message format ${magicOf(bytes, at)} at offset ${baseOffsetOf(bytes, at)}, which predates ` +
          'Kafka 0.11; delete the old messages, or leave the topic out with --exclude'
      )
    }
    if (at + batchBytesOf(bytes, at) > bytes.length) break
    // No checksum covers the base offset, and a damaged one must not pass for a hole. Kafka notes its high watermark
    // before it reads, so batches that were committed meanwhile can follow it.
    const isInPlace = baseOffsetOf(bytes, at) >= next && baseOffsetOf(bytes, at) <= Math.max(next, highWatermark)
    if (!isInPlace || validateStoredBatch(bytes, at, bytes.length) !== BatchFault.none) {
      throw new BackupError('damaged', `in Kafka, ${origin} has a damaged batch at offset ${Math.max(offset, next)}`)
    }
    next = nextOffsetOf(bytes, at)
    if (next <= offset) from = at + batchBytesOf(bytes, at)
  }
  return bytes.subarray(from, at)
}

/** Changes whole batches in place. They are copied only if gaps or markers must go between them. */
export function translate (
  bytes: Uint8Array,
  transactions: Fetched['abortedTransactions'],
  { start, end }: Range,
  eras: readonly Era[]
): { readonly batches: Uint8Array, readonly end: number, readonly hasOddTimes: boolean } {
  const upcoming = (transactions ?? []).toSorted((a, b) => b.firstOffset - a.firstOffset)
  const aborting = new Set<number>()
  const parts: Uint8Array[] = []
  let [keptAt, at, next, era] = [0, 0, start, eras[0]!]
  let hasOddTimes = false
  const termAt = (offset: number): number => {
    if (offset >= era.end) era = eraOf(eras, offset)
    return era.term
  }
  const insert = (batch: Uint8Array): void => {
    if (keptAt < at) parts.push(bytes.subarray(keptAt, at))
    keptAt = at
    parts.push(batch)
  }
  const insertGaps = (offset: number, limit: number): void => {
    while (offset < limit) {
      const term = termAt(offset)
      const endOffset = Math.min(limit, era.end, offset + gapOffsetsMax)
      insert(gapBatch({ offset, endOffset, term, forgottenMax: -1 }))
      offset = endOffset
    }
  }
  for (; at < bytes.length; at += batchBytesOf(bytes, at)) {
    const base = baseOffsetOf(bytes, at)
    insertGaps(next, Math.min(base, end))
    if (base >= end) {
      next = end
      break
    }
    next = nextOffsetOf(bytes, at)
    while (upcoming.length > 0 && upcoming.at(-1)!.firstOffset < next) aborting.add(upcoming.pop()!.producerId)
    const isEmpty = recordCountOf(bytes, at) === 0
    if (isEmpty || isControl(bytes, at)) {
      if (!isEmpty && controlTypeOf(bytes, at) === ControlType.abort) aborting.delete(producerIdOf(bytes, at))
      // Clients do not see gaps, so only a marker keeps the end offset.
      insertGaps(Math.max(base, start), next - 1)
      const marker = markerBatch(commit, maxTimestampOf(bytes, at))
      stamp(marker, 0, next - 1, termAt(next - 1))
      insert(marker)
    } else if (isTransactional(bytes, at) && aborting.has(producerIdOf(bytes, at))) insertGaps(base, next)
    else {
      const hasHorizon = (bytes[at + flagsAt]! & deleteHorizonFlag) !== 0
      // A delete horizon takes the place of the base timestamp, and no producer has chosen it.
      hasOddTimes ||= hasHorizon ? maxTimestampOf(bytes, at) === Number.MAX_SAFE_INTEGER : !hasValidTimes(bytes, at)
      stamp(bytes, at, base, termAt(base))
      if (hasHorizon || hasProducer(bytes, at)) clearProducer(bytes, at)
      if (!hasHorizon || Math.abs(baseTimestampOf(bytes, at)) < horizonMsMax) continue
      insert(rebaseTimes(bytes.subarray(at, at + batchBytesOf(bytes, at))))
    }
    keptAt = at + batchBytesOf(bytes, at)
  }
  const rest = bytes.subarray(keptAt, at)
  return { batches: parts.length === 0 ? rest : Buffer.concat([...parts, rest]), end: next, hasOddTimes }
}

function clearProducer (bytes: Uint8Array, at: number): void {
  for (let index = at + producerStart; index < at + producerEnd; index++) bytes[index] = 0xff
  bytes[at + flagsAt]! &= ~deleteHorizonFlag
  clearTransactional(bytes.subarray(at, at + batchBytesOf(bytes, at)))
}

/** Reads the type in a marker's key. Its position varies, because compaction can widen the record's time. */
function controlTypeOf (bytes: Uint8Array, at: number): number {
  at += batchHeaderBytes
  // The key follows the record's length, attributes, time and offset, and its own length.
  for (let fields = 0; fields < 5; at++) if ((bytes[at]! & 0x80) === 0) fields++
  return int16At(bytes, at + 2)
}
