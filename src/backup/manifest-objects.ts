/** The objects of a store that belong to one backup. */
import { BackupError } from '../storage/objects/backup-error.ts'
import { damaged, sizeOf, type StoredObject } from '../storage/objects/objects.ts'
import type { Store } from '../storage/objects/store.ts'
import { archivedChunks, type Manifest, type PartitionCopy } from './manifest.ts'
import { dataFolder } from './names.ts'

/** Only documents with archived history have format 2. It stops older versions, whose pruning would remove that. */
export const formatFor = (copies: ReadonlyArray<Pick<PartitionCopy, 'history'>>): number =>
  copies.some(({ history }) => history !== undefined) ? 2 : 1

export function objectsOf ({ metadata, partitions }: Manifest): StoredObject[] {
  return [metadata, ...partitions.flatMap(copy => [copy.state, ...copy.chunks, ...archivedChunks(copy)])]
}

/** Returns the size of a backup, including the objects that it shares with others. */
export const bytesOf = (manifest: Manifest): number => sizeOf(objectsOf(manifest))

/**
 * Checks that the store lists every object of a backup with the right size. It downloads at most one.
 * @throws BackupError  `damaged`, or `ObjectArchived`
 */
export async function checkPresent (store: Store, manifest: Manifest, objects = objectsOf(manifest)): Promise<void> {
  const missing = new Map(objects.map(({ name, bytes }) => [name, bytes]))
  let archived: string | undefined
  for await (const { name, bytes, isArchived } of store.list(dataFolder(manifest.clusterId))) {
    const expected = missing.get(name) ?? bytes
    if (bytes !== expected) throw damaged(store, name, `it has ${bytes} bytes instead of ${expected}`)
    if (missing.delete(name) && isArchived === true) archived = name
  }
  // An object that has been brought back is still listed as archived, so only a read can tell.
  if (archived !== undefined) await store.get(archived)
  const [first] = missing.keys()
  if (first === undefined) return
  const others = missing.size > 1 ? `, and ${missing.size - 1} more of its objects` : ''
  throw new BackupError('damaged', `backup ${manifest.id} is incomplete: ${store.url}/${first} is missing${others}`)
}
