/** Builds a table from the files of one replica, without its broker, so that a replica that never leads is seen too. */
import { ControlType } from '../../../../src/protocol/record/control-types.ts'
import { controlTypeOf } from '../../../../src/protocol/record/hidden-batch.ts'
import {
  baseOffsetOf,
  batchHeaderBytes,
  isControl,
  isTransactional,
  nextOffsetOf,
  producerIdOf,
  recordCountOf
} from '../../../../src/protocol/record/record-batch.ts'
import { readRecords } from '../../../../src/protocol/record/records.ts'
import { storedBatches } from '../replica-logs.ts'

export interface StoredTable {
  readonly values: ReadonlyMap<string, string>
  /** The committed records, including tombstones and superseded values. */
  readonly records: number
  readonly tombstones: number
  readonly end: number
}

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString()

/** @throws if the offsets are not contiguous, as can happen while a running broker swaps segments */
export function storedTable (folder: string): StoredTable {
  const committed: Uint8Array[] = []
  const open = new Map<number, Uint8Array[]>()
  let end = 0
  for (const batch of storedBatches(folder)) {
    if (baseOffsetOf(batch, 0) !== end) throw new Error(`${folder} goes from ${end} to ${baseOffsetOf(batch, 0)}`)
    end = nextOffsetOf(batch, 0)
    const producer = producerIdOf(batch, 0)
    if (!isTransactional(batch, 0)) {
      if (!isControl(batch, 0)) committed.push(batch)
    } else if (!isControl(batch, 0)) {
      open.set(producer, [...open.get(producer) ?? [], batch])
    } else {
      if (controlTypeOf(batch, 0) === ControlType.commit) committed.push(...open.get(producer) ?? [])
      open.delete(producer)
    }
  }
  const values = new Map<string, string>()
  let records = 0
  let tombstones = 0
  for (const batch of committed.sort((a, b) => baseOffsetOf(a, 0) - baseOffsetOf(b, 0))) {
    for (const { key, value } of readRecords(batch.subarray(batchHeaderBytes), recordCountOf(batch, 0))) {
      records++
      if (value !== null) values.set(text(key!), text(value))
      else {
        tombstones++
        values.delete(text(key!))
      }
    }
  }
  return { values, records, tombstones, end }
}
