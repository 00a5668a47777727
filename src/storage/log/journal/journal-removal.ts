/**
 * Deletes journals that no log needs. The `.ticket` files by which logs refer to a journal must be removed before it,
 * because recovery reports a missing journal as damage.
 */
import { join } from 'node:path'
import { type Disk, ignoreMissing } from '../../disk/disk.ts'
import { journalPath, listJournals, dirtyMarkersOf } from './journal-format.ts'

/** Deletes a journal's files. The `.ticket` files by which logs refer to it must already be durably removed. */
export async function removeJournal (disk: Disk, folder: string, id: string): Promise<void> {
  for (const index of (await listJournals(disk, folder)).get(id) ?? []) {
    await disk.remove(journalPath(folder, id, index))
  }
}

/**
 * Returns the journals among `ids` that no log refers to with a `.ticket` file, even after a power loss. The journals
 * are out of use and gain no new references, so logs may open, close and be deleted during the search.
 */
export async function unnamedJournals (disk: Disk, topicsFolder: string, ids: readonly string[]): Promise<string[]> {
  const unnamed = new Set(ids)
  // Keep only the folders of live logs. Names with an extension are marker files or discarded logs.
  const logs = (await disk.list(topicsFolder)).filter(name => /^[0-9a-f]+-\d+$/.test(name))
  for (const log of logs) {
    for (const { journalId } of dirtyMarkersOf(await disk.list(join(topicsFolder, log)))) unnamed.delete(journalId)
    if (unnamed.size === 0) return []
  }
  // Logs release a journal by deleting their `.ticket` file. Sync the folders, so a power loss cannot undo that.
  for (const log of logs) {
    await disk.syncFolder(join(topicsFolder, log)).catch(ignoreMissing)
  }
  await disk.syncFolder(topicsFolder)
  return [...unnamed]
}
