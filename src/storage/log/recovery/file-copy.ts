/**
 * Copies parts of segments, for the repair after a failed sync.
 *
 * An unsynced block that cannot be read becomes zeros, which the journal replaces or recovery reports as a loss.
 */
import { isFailedRead, readAt, syncFile, writeAt } from '../../disk/checked-file.ts'
import type { Disk, DiskFile } from '../../disk/disk.ts'

export const blockBytes = 4096
const copyBytes = 1 << 20

interface FilePart {
  readonly start?: number
  readonly end?: number
  /**
   * Where the unsynced data begins. After a failed write, ext4 can permanently fail all reads of such data. From here
   * on, a block that stays unreadable is therefore copied as zeros, provided that the disk accepts writes.
   */
  readonly unsyncedFrom?: number
}

/**
 * Copies a part of a segment into a new, synced file next to it. Unlike the original, the copy has no pages that a
 * failed sync may have marked clean without writing them. The caller renames the copy.
 */
export async function copyFile (disk: Disk, path: string, part: FilePart): Promise<void> {
  const freshPath = `${path}.new`
  await disk.remove(freshPath)
  try {
    await copyRange(disk, path, part, freshPath, 0)
  } catch (error) {
    // Remove the partial copy, so that it does not waste space on a disk that may be full.
    await disk.remove(freshPath).catch(() => {})
    throw error
  }
}

/** Durably copies a part of one file to `position` in another. The target gets the source's modification time. */
export async function copyRange (
  disk: Disk,
  fromPath: string,
  part: FilePart,
  toPath: string,
  position: number
): Promise<void> {
  const from = await disk.open(fromPath, 'read')
  let to: DiskFile | undefined
  try {
    const { size, modifiedMs } = await from.stat()
    const { start = 0, end = size, unsyncedFrom = Infinity } = part
    to = await disk.open(toPath, 'write')
    const buffer = new Uint8Array(Math.min(copyBytes, end - start))
    let lostAt: number | undefined
    for (let at = start; at < end; at += buffer.length) {
      const piece = buffer.subarray(0, end - at)
      const failedAt = await tryRead(from, piece, at) ? undefined : await readBlocks(from, piece, at)
      if (failedAt !== undefined && failedAt < unsyncedFrom) throw readError(fromPath, failedAt)
      lostAt ??= failedAt
      // Sync the first chunk, so that a disk that is still failing is noticed at once. A long, futile copy could evict
      // the original from the page cache, which may be the only place that has its unsynced data.
      await writeAt(to, [piece], position + at - start, at === start && at + piece.length < end)
    }
    await syncFile(to)
    // Unreadable blocks were replaced by zeros in the copy. If the first of them can be read now, the error was
    // temporary, so throw and let the next attempt copy the real data.
    if (lostAt !== undefined && await tryRead(from, buffer.subarray(0, 1), lostAt)) throw readError(fromPath, lostAt)
    await disk.setModified(toPath, modifiedMs)
  } finally {
    await Promise.all([from.close(), to?.close()])
  }
}

/** Reads block by block, filling unreadable blocks with zeros. Returns the first unreadable position, if any. */
async function readBlocks (file: DiskFile, into: Uint8Array, position: number): Promise<number | undefined> {
  let firstFailed: number | undefined
  for (let at = 0; at < into.length; at += blockBytes) {
    const block = into.subarray(at, at + blockBytes)
    if (await tryRead(file, block, position + at)) continue
    block.fill(0)
    firstFailed ??= position + at
  }
  return firstFailed
}

async function tryRead (file: DiskFile, into: Uint8Array, position: number): Promise<boolean> {
  try {
    return await readAt(file, into, position) === into.length
  } catch (error) {
    if (isFailedRead(error)) return false
    throw error
  }
}

const readError = (path: string, position: number): Error =>
  Object.assign(new Error(`${path} could not be read at position ${position}`), { code: 'EIO' })
