/**
 * The file `cleaned` records how far this replica has compacted its log. Losing it only repeats work, and a log reset
 * removes it.
 *
 * It is a checksummed file with one f64 for each field of {@link Cleaned}, in the order of {@link fields}.
 */
import { join } from 'node:path'
import type { Offset } from '../../base/ids.ts'
import { readChecked, writeChecked } from '../../disk/checked-file.ts'
import type { Disk } from '../../disk/disk.ts'

export const cleanedName = 'cleaned'
const formatVersion = 1

export interface Cleaned {
  /**
   * The log is compacted below this offset: no record there is superseded by another record there. The offset may lie
   * inside a batch.
   */
  readonly cleanEnd: Offset
  /** An offset up to which this replica had compacted its log at least `delete.retention.ms` ago. */
  readonly agedEnd: Offset
  /**
   * A value of `cleanEnd`, and the wall-clock time by which compaction had reached it. It becomes `agedEnd` once
   * `delete.retention.ms` has passed.
   */
  readonly agingEnd: Offset
  readonly agingSinceMs: number
  /**
   * The offset of the first tombstone or transaction marker below `cleanEnd` that a later round may remove; Infinity if
   * there is none.
   */
  readonly purgeFrom: number
  /** The number of tombstones that the last round left below `cleanEnd`. */
  readonly tombstones: number
  /**
   * Identifies the version of the leader's compacted log that this log began to copy when it was empty; undefined if
   * none was saved.
   */
  readonly edition: number | undefined
}

const fields = ['cleanEnd', 'agedEnd', 'agingEnd', 'agingSinceMs', 'purgeFrom', 'tombstones', 'edition'] as const

export const neverCleaned: Cleaned = {
  cleanEnd: 0 as Offset,
  agedEnd: 0 as Offset,
  agingEnd: 0 as Offset,
  agingSinceMs: 0,
  purgeFrom: 0,
  tombstones: 0,
  edition: undefined
}

/** Returns {@link neverCleaned} if the file is missing or damaged. */
export async function readCleaned (disk: Disk, directory: string): Promise<Cleaned> {
  const bytes = await readChecked(disk, join(directory, cleanedName), formatVersion)
  if (bytes === undefined || bytes.length < fields.length * 8) return neverCleaned
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const numbers = Object.fromEntries(fields.map((field, index) => [field, view.getFloat64(index * 8)]))
  return { ...neverCleaned, ...numbers, edition: Number.isNaN(numbers.edition) ? undefined : numbers.edition }
}

export async function writeCleaned (disk: Disk, directory: string, cleaned: Cleaned): Promise<void> {
  const bytes = new Uint8Array(fields.length * 8)
  const view = new DataView(bytes.buffer)
  fields.forEach((field, index) => view.setFloat64(index * 8, cleaned[field] ?? NaN))
  await writeChecked(disk, join(directory, cleanedName), formatVersion, bytes)
}
