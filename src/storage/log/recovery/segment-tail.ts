/**
 * Moves the end of a segment to new blocks after a failed sync. Only that end needs time and free space, however large
 * the segment is.
 *
 * ```
 *  copy the end to <base>-<position>.tail -> truncate the segment -> append the copy -> remove the copy
 * ```
 * Truncating frees the blocks whose write has failed. Each step is durable before the next begins. If the copy still
 * exists when the log is opened, the last three steps are repeated.
 */
import { join } from 'node:path'
import type { Offset } from '../../../base/ids.ts'
import { isFailedRead, readWhole } from '../../disk/checked-file.ts'
import type { Disk } from '../../disk/disk.ts'
import type { LogPoint } from './checkpoint.ts'
import { blockBytes, copyFile, copyRange } from './file-copy.ts'
import { cutFile } from '../segments/segment-files.ts'
import { copyPath, offsetName, segmentPath } from '../segments/segment.ts'

const tailPattern = /^(\d{20})-(\d+)\.tail$/

export const isTailName = (name: string): boolean => tailPattern.test(name)

/** After a failed sync, moves the unsynced end of a segment, from `syncedBytes` on, to new disk blocks. */
export async function renewTail (disk: Disk, directory: string, base: Offset, syncedBytes: number): Promise<void> {
  const path = segmentPath(directory, base, 'log')
  // Start at a block boundary, because the failed write may have begun inside the last synced block.
  const start = syncedBytes - syncedBytes % blockBytes
  // If the file is shorter than its synced size, leave it alone: recovery will report it as damaged.
  if ((await disk.stat(path))!.size < syncedBytes) return
  await copyFile(disk, path, { start, unsyncedFrom: syncedBytes })
  // The disk failure may also have hit the unsynced index files. Remove unreadable ones; recovery rebuilds them.
  for (const index of [segmentPath(directory, base, 'index'), segmentPath(directory, base, 'timeindex')]) {
    if (await readWhole(disk, index).then(() => false, isFailedRead)) await disk.remove(index)
  }
  if (start === 0) return await disk.rename(copyPath(directory, base), path)
  const name = `${offsetName(base)}-${start}.tail`
  await disk.rename(copyPath(directory, base), join(directory, name))
  await restoreTail(disk, directory, name, undefined)
}

/** Copies a segment's end back from its `.tail` file and deletes that. `durable` is how far the log was synced. */
export async function restoreTail (
  disk: Disk,
  directory: string,
  name: string,
  durable: LogPoint | undefined
): Promise<void> {
  const [base, start] = tailPattern.exec(name)!.slice(1).map(Number) as [Offset, number]
  const [path, tailPath] = [segmentPath(directory, base, 'log'), join(directory, name)]
  // An older broker version may have ignored the `.tail` file and appended to the log. The file is then obsolete.
  const isObsolete = durable !== undefined &&
    (durable.segmentBase > base || (durable.segmentBase === base && durable.segmentSize >= start + blockBytes))
  if (!isObsolete) {
    await disk.syncFolder(directory)
    await cutFile(disk, path, start)
    await copyRange(disk, tailPath, {}, path, start)
  }
  await disk.remove(tailPath)
}
