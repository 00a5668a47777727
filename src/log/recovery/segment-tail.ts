/**
 * Moves the end of a segment to new blocks after a failed sync. Only that end needs time and free space, however large
 * the segment is.
 *
 * ```
 *  copy the end to <base>-<position>.tail -> truncate the segment -> append the copy -> remove the copy
 * ```
 * Truncating frees the blocks whose write has failed. Each step is durable before the next begins, and an opening that
 * finds the copy repeats the steps after the first.
 */
import { join } from 'node:path'
import type { Offset } from '../../base/ids.ts'
import { isFailedRead, readWhole } from '../../disk/checked-file.ts'
import type { Disk } from '../../disk/disk.ts'
import type { LogPoint } from './checkpoint.ts'
import { blockBytes, copyFile, copyRange } from './file-copy.ts'
import { cutFile } from '../segments/segment-files.ts'
import { copyPath, offsetName, segmentPath } from '../segments/segment.ts'

const tailPattern = /^(\d{20})-(\d+)\.tail$/

export const isTailName = (name: string): boolean => tailPattern.test(name)

/** @param syncedBytes  the size up to which the segment was synced before the failure */
export async function renewTail (disk: Disk, directory: string, base: Offset, syncedBytes: number): Promise<void> {
  const path = segmentPath(directory, base, 'log')
  // The failed write may have begun in the last synced block.
  const start = syncedBytes - syncedBytes % blockBytes
  // Recovery reports a file that lacks synced bytes as damaged.
  if ((await disk.stat(path))!.size < syncedBytes) return
  await copyFile(disk, path, { start, unsyncedFrom: syncedBytes })
  // The indexes are appended without a sync, so they can have unreadable blocks too. Recovery rebuilds them.
  for (const index of [segmentPath(directory, base, 'index'), segmentPath(directory, base, 'timeindex')]) {
    if (await readWhole(disk, index).then(() => false, isFailedRead)) await disk.remove(index)
  }
  if (start === 0) return await disk.rename(copyPath(directory, base), path)
  const name = `${offsetName(base)}-${start}.tail`
  await disk.rename(copyPath(directory, base), join(directory, name))
  await restoreTail(disk, directory, name, undefined)
}

/** @param durable  the synced point in the log's checkpoint */
export async function restoreTail (
  disk: Disk,
  directory: string,
  name: string,
  durable: LogPoint | undefined
): Promise<void> {
  const [base, start] = tailPattern.exec(name)!.slice(1).map(Number) as [Offset, number]
  const [path, tailPath] = [segmentPath(directory, base, 'log'), join(directory, name)]
  // An earlier version ignores the copy, and may have written to the log since.
  const isObsolete = durable !== undefined &&
    (durable.segmentBase > base || (durable.segmentBase === base && durable.segmentSize >= start + blockBytes))
  if (!isObsolete) {
    await disk.syncFolder(directory)
    await cutFile(disk, path, start)
    await copyRange(disk, tailPath, {}, path, start)
  }
  await disk.remove(tailPath)
}
