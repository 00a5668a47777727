/** Reads the index of a row. */
import { getIndex } from '../objects/archive-index.ts'
import type { ArchiveChunk } from '../../protocol/domain/archive.ts'
import type { JobPorts } from './job-ports.ts'
import type { ArchiveRequests } from './requests.ts'

/** @throws BackupError  `damaged` if the index is missing or has changed */
export async function readIndex (
  { store }: Pick<JobPorts, 'store'>,
  { folder, row }: ArchiveRequests['index']
): Promise<readonly ArchiveChunk[]> {
  return (await getIndex(store, folder, row.index)).chunks
}
