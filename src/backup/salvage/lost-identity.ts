/** Finds the cluster of a survivor whose file `meta/identity` is lost. */
import type { MetadataState } from '../../actors/controller/metadata/state.ts'
import { BackupError, unlessUnreadable } from '../../storage/objects/backup-error.ts'
import { listRecoverable, readManifest } from '../../backup/catalog.ts'
import { getObject, type StoredObject } from '../../storage/objects/objects.ts'
import type { Store } from '../../storage/objects/store.ts'
import { readInventories } from './inventory.ts'
import { metadataEntries } from './stored-states.ts'

/**
 * Clusters are compared by the folders of their members, because a restored cluster has its original's topics. If the
 * store does not know the cluster, the id of its first folder stands in.
 */
export async function findCluster (store: Store, state: MetadataState): Promise<string> {
  const folders = foldersIn(state)
  if (folders.length === 0) {
    throw new BackupError(
      'damaged',
      'the folder has lost its identity and its metadata; name its cluster with --cluster'
    )
  }
  const isSame = async (metadata: StoredObject): Promise<boolean> =>
    foldersIn(metadataEntries(await getObject(store, metadata)).machine.state).some(id => folders.includes(id))
  for (const backup of (await listRecoverable(store)).reverse()) {
    if (await readManifest(store, backup).then(({ metadata }) => isSame(metadata)).catch(unlessUnreadable)) {
      return backup.clusterId
    }
  }
  for (
    const { clusterId, metadata } of await readInventories(store, undefined, () => {}).catch(unlessUnreadable) ?? []
  ) {
    if (clusterId !== folders[0] && await isSame(metadata.copy).catch(unlessUnreadable)) return clusterId
  }
  return folders[0]!
}

const foldersIn = ({ members }: MetadataState): string[] =>
  Array.from(members.values(), ({ directoryId }) => directoryId)
