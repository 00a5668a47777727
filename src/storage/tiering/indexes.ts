/** Reads the index of an extent. */
import { getIndex } from '../objects/archive-index.ts'
import type { ArchiveChunk } from '../../protocol/domain/archive.ts'
import type { ArchiveIo } from './archive-io.ts'
import type { ArchiveRequests } from './requests.ts'

/** @throws BackupError  `damaged` if the index is missing or has changed */
export async function readIndex (
  { store }: Pick<ArchiveIo, 'store'>,
  { folder, row: extent }: ArchiveRequests['index']
): Promise<readonly ArchiveChunk[]> {
  return (await getIndex(store, folder, extent.index)).chunks
}
