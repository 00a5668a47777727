/**
 * The file `cleaned` records how far this replica has compacted its log. Losing it only repeats work, and a log reset
 * removes it.
 *
 * It is a checksummed file with one f64 for each field of {@link Cleaned}, in the order of {@link fields}.
 */
import { join } from 'node:path'
import type { Offset } from '../../../base/ids.ts'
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
  /** The log below this offset has been compacted on this replica for at least `delete.retention.ms`. */
  readonly agedEnd: Offset
  /**
   * The next value of `agedEnd`. Compaction had reached this offset by the wall-clock time `agingSinceMs`, and it takes
   * effect `delete.retention.ms` after that.
   */
  readonly agingEnd: Offset
  readonly agingSinceMs: number
  /**
   * The offset of the first tombstone, commit record or abort record below `cleanEnd` that a later compaction may
   * remove; Infinity if there is none.
   */
  readonly purgeFrom: number
  /** The number of tombstones (records that delete a key) that the last compaction left below `cleanEnd`. */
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
