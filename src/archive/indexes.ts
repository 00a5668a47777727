/** Reads the index of a row. */
import { BackupError } from '../backup/backup-error.ts'
import { getDocument } from '../backup/objects.ts'
import type { ArchiveChunk, ArchiveIndex } from '../domain/archive.ts'
import type { JobPorts } from './job-ports.ts'
import type { ArchiveRequests } from './requests.ts'

/** @throws BackupError  `damaged` if the index is missing or has changed */
export async function readIndex (
  { store }: Pick<JobPorts, 'store'>,
  { folder, row }: ArchiveRequests['index']
): Promise<readonly ArchiveChunk[]> {
  const index = await getDocument<Partial<ArchiveIndex> | null>(store, folder + row.index)
  if (index?.row?.index === row.index && index.chunks !== undefined) return index.chunks
  const problem = index === undefined ? 'is missing' : 'has the content of another object'
  throw new BackupError('damaged', `${store.url}/${folder}${row.index} ${problem}`)
}
