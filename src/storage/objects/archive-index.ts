/** Reads the index of one extent of an archive. */
import type { ArchiveIndex } from '../../protocol/domain/archive.ts'
import { BackupError } from './backup-error.ts'
import { getDocument } from './objects.ts'
import type { Store } from './store.ts'

/** @throws BackupError  `damaged` if the index is missing or has changed */
export async function getIndex (store: Store, folder: string, name: string): Promise<ArchiveIndex> {
  const index = await getDocument<Partial<ArchiveIndex> | null>(store, folder + name)
  if (index?.row?.index === name && index.chunks !== undefined) return index as ArchiveIndex
  const problem = index === undefined ? 'is missing' : 'has the content of another object'
  throw new BackupError('damaged', `${store.url}/${folder}${name} ${problem}`)
}
