/**
 * Removes a log's folder in two steps: a durable rename, then the deletion. An interrupted removal leaves only a folder
 * that is never opened as a log. It cannot leave a log with missing segments, which the partition would load if it were
 * assigned to this broker again.
 */
import { dirname, join } from 'node:path'
import { type Disk, ignoreMissing } from './disk.ts'

const ending = '.gone'
/** Matches the name of a log's folder, and captures its topic id and its partition. */
export const logFolderName = /^([0-9a-f]{32})-(\d+)$/

/** Removes the folder of a log that is not open. The removal is durable on return. A missing folder is not an error. */
export async function removeLogFolder (disk: Disk, directory: string): Promise<void> {
  const gone = `${directory}${ending}`
  // First delete any folder that an interrupted removal has left at this name, because it would block the rename.
  await disk.removeFolder(gone)
  await disk.rename(directory, gone).catch(ignoreMissing)
  await disk.syncFolder(dirname(directory))
  await disk.removeFolder(gone)
}

/** Finishes the removals that the last process left incomplete. Call it before any log is opened. */
export async function endRemovals (disk: Disk, topicsDirectory: string): Promise<void> {
  for (const name of await disk.list(topicsDirectory)) {
    if (name.endsWith(ending)) await disk.removeFolder(join(topicsDirectory, name))
  }
}
