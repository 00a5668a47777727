/** What a compacted log means by plain rules: its records, their transactions, and the table that results. */
import { type CompactionEntry, controlRecordOf } from '../../src/protocol/record/control-record.ts'
import { ControlType } from '../../src/protocol/record/control-types.ts'
import { hiddenTypeOf } from '../../src/protocol/record/hidden-batch.ts'
import { baseOffsetOf, batchHeaderBytes, isControl, recordCountOf } from '../../src/protocol/record/record-batch.ts'
import { readRecords } from '../../src/protocol/record/records.ts'
import { type Entry, entryAt, type GroupView, indexAt } from './group-view.ts'

export interface KeyedRecord {
  readonly offset: number
  readonly key: string | undefined
  /** Undefined for a tombstone. */
  readonly value: string | undefined
}

/** The newest record of each key. Deleted keys are absent. */
export type Table = ReadonlyMap<string | undefined, KeyedRecord>

/** One pass of a client through a compacted partition, at one leader. */
export interface TableRead {
  readonly who: string
  readonly from: number
  /** Exclusive. It was the last stable offset when the client reached it. */
  readonly end: number
  readonly records: readonly KeyedRecord[]
  /** Whether the pass took less than `delete.retention.ms`. */
  readonly isTimely: boolean
}

const decoder = new TextDecoder()
const textOf = (bytes: Uint8Array | null): string | undefined => bytes === null ? undefined : decoder.decode(bytes)

/** Returns the records of an uncompressed batch. A control batch has none. */
export function recordsIn (batch: Uint8Array, base = baseOffsetOf(batch, 0)): KeyedRecord[] {
  if (isControl(batch, 0)) return []
  return Array.from(
    readRecords(batch.subarray(batchHeaderBytes), recordCountOf(batch, 0)),
    ({ offsetDelta, key, value }) => ({ offset: base + offsetDelta, key: textOf(key), value: textOf(value) })
  )
}

const decoded = new WeakMap<Entry, readonly KeyedRecord[]>()

export function recordsOf (entry: Entry): readonly KeyedRecord[] {
  let records = decoded.get(entry)
  if (records === undefined) decoded.set(entry, records = recordsIn(entry.batch!, entry.base))
  return records
}

/** Returns the control type of a hidden batch, or -1. */
export const typeOf = ({ batch }: Entry): number => batch === undefined ? -1 : hiddenTypeOf(batch, 0)

export function compactionOf (entry: Entry): CompactionEntry | undefined {
  return typeOf(entry) === ControlType.compaction ? controlRecordOf(entry.batch!) as CompactionEntry : undefined
}

/** Notes how far an entry has its group's logs compacted, purged or deleted. */
export function noteCleanup (group: GroupView, entry: Entry): void {
  const { cleanTo = 0, purgeTo = 0 } = compactionOf(entry) ?? {}
  group.cleanTo = Math.max(group.cleanTo, cleanTo)
  group.purgeTo = Math.max(group.purgeTo, purgeTo)
  if (cleanTo > 0) group.compactedAt = Math.max(group.compactedAt, entry.base)
  group.removedEnd = Math.max(group.removedEnd, entry.deletesBefore ?? 0)
}

/** Returns the committed batches from which compaction made a stored one, or undefined if it is an original. */
export function originalsOf ({ committed, cleanTo, restoredEnd }: GroupView, stored: Entry): Entry[] | undefined {
  // A restore makes gaps too.
  const first = stored.base < Math.max(cleanTo, restoredEnd) ? entryAt(committed, stored.base) : undefined
  if (first === undefined) return undefined
  // A deposed leader may hold a batch of its own at a committed offset.
  const isOriginal = typeOf(stored) !== ControlType.gap && (first.term !== stored.term || first.crc === stored.crc)
  return isOriginal
    ? undefined
    : committed.slice(indexAt(committed, stored.base), indexAt(committed, stored.end - 1) + 1)
}

/** Returns the marker that ends each transactional batch, by the batch's base offset. */
export function markersOf (entries: readonly Entry[]): Map<number, Entry> {
  const markers = new Map<number, Entry>()
  const next = new Map<number, Entry>()
  for (const entry of entries.toReversed()) {
    if (entry.marker !== undefined) next.set(entry.producerId, entry)
    else if (entry.isTransactional === true && next.has(entry.producerId)) {
      markers.set(entry.base, next.get(entry.producerId)!)
    }
  }
  return markers
}

/** Returns the records that are outside transactions or committed. */
export function committedRecords (entries: readonly Entry[], markers: ReadonlyMap<number, Entry>): KeyedRecord[] {
  return entries
    .filter(({ base, isTransactional }) => isTransactional !== true || markers.get(base)?.marker!.isCommit === true)
    .flatMap(recordsOf)
}

/** Returns the table of the records in `[from, end)`. */
export function tableOf (records: readonly KeyedRecord[], from: number, end: number): Table {
  const table = new Map<string | undefined, KeyedRecord>()
  for (const record of records) {
    if (record.offset < from || record.offset >= end) continue
    if (record.value === undefined) table.delete(record.key)
    else table.set(record.key, record)
  }
  return table
}

/** Returns the table of the original committed log in `[from, end)`. */
export function referenceOf ({ committed }: GroupView, from: number, end: number): Table {
  return tableOf(committedRecords(committed, markersOf(committed)), from, end)
}

/** Describes the first of `keys` in which two tables differ, or returns undefined. */
export function differenceOf (
  found: Table,
  right: Table,
  keys: Iterable<string | undefined> = [...right.keys(), ...found.keys()]
): string | undefined {
  const named = (record: KeyedRecord | undefined): string =>
    record === undefined ? 'no value' : `the value at offset ${record.offset}`
  for (const key of keys) {
    const [one, other] = [found.get(key), right.get(key)]
    if (one?.offset !== other?.offset || one?.value !== other?.value) {
      return `key ${key} has ${named(one)} instead of ${named(other)}`
    }
  }
  return undefined
}
