/** Deletes journals that no log needs. A ticket whose journal is missing counts as damage, so the order matters. */
import { join } from 'node:path'
import { type Disk, isMissing } from '../../disk/disk.ts'
import { journalPath, listJournals, ticketsOf } from './journal-format.ts'

/** Deletes a journal whose tickets are all durably removed. */
export async function removeJournal (disk: Disk, folder: string, id: string): Promise<void> {
  for (const index of (await listJournals(disk, folder)).get(id) ?? []) {
    await disk.remove(journalPath(folder, id, index))
  }
}

/**
 * Returns those of the ended journals that no ticket names, now or after a power loss. Logs may open, close and be
 * deleted meanwhile, because none can get a new ticket for these journals.
 */
export async function unnamedJournals (disk: Disk, topicsFolder: string, ids: readonly string[]): Promise<string[]> {
  const unnamed = new Set(ids)
  // A name with an ending belongs to a note or a discarded log.
  const logs = (await disk.list(topicsFolder)).filter(name => /^[0-9a-f]+-\d+$/.test(name))
  for (const log of logs) {
    for (const { journalId } of ticketsOf(await disk.list(join(topicsFolder, log)))) unnamed.delete(journalId)
    if (unnamed.size === 0) return []
  }
  // The removal of a ticket, or of its whole folder, may not be durable yet.
  for (const log of logs) {
    await disk.syncFolder(join(topicsFolder, log)).catch((error: unknown) => {
      if (!isMissing(error)) throw error
    })
  }
  await disk.syncFolder(topicsFolder)
  return [...unnamed]
}
