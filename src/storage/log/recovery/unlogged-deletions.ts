/**
 * The file `unlogged-deletions`, in which a partition's only replica records how far it has deleted archived messages
 * while its disk is too full for an entry. It may use the reserve, and is removed once the log has that entry.
 */
import { join } from 'node:path'
import { decode, encode } from '../../../base/encoding/msgpack.ts'
import { readChecked, writeChecked } from '../../disk/checked-file.ts'
import type { Disk } from '../../disk/disk.ts'
import type { StartReason } from '../../../protocol/record/control-record.ts'

export type UnloggedDeletions = Readonly<Partial<Record<StartReason, number>>> | undefined

const [fileName, formatVersion] = ['unlogged-deletions', 1]

export async function readUnlogged (
  disk: Disk,
  directory: string,
  names: readonly string[]
): Promise<UnloggedDeletions> {
  const bytes = names.includes(fileName) ? await readChecked(disk, join(directory, fileName), formatVersion) : undefined
  return bytes && decode<UnloggedDeletions>(bytes)
}

export async function saveUnlogged (disk: Disk, directory: string, ends: UnloggedDeletions): Promise<void> {
  const path = join(directory, fileName)
  await (ends === undefined ? disk.remove(path) : writeChecked(disk, path, formatVersion, encode(ends)))
}
