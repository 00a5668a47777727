/** Tells the user that a backup depends on the archive of its tiered topics. */
import { topicsInArchive } from '../../backup/history.ts'
import type { Manifest } from '../../backup/manifest.ts'
import { printNote } from '../terminal/output.ts'

export function noteArchived ({ id, partitions }: Manifest): void {
  const topics = topicsInArchive(partitions).join(', ')
  if (topics !== '') {
    printNote(`note: backup ${id} lacks archived messages of ${topics}, so a restore needs the archive`)
  }
}
