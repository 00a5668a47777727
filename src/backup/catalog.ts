/**
 * Finds, reads and writes the manifests of a store. A backup exists once its manifest does. The newest backup is the
 * one whose id sorts last, and new ids are chosen here so that this holds whatever the clocks say.
 */
import { version } from '../base/package-version.ts'
import type { RandomSource } from '../base/prng.ts'
import { featureRange } from '../base/versions.ts'
import { BackupError } from './backup-error.ts'
import type { Manifest } from './manifest.ts'
import { manifestName, manifestsFolder, newBackupId, timeInId } from './names.ts'
import { getDocument, putDocument } from './objects.ts'
import type { Store } from './stores/store.ts'

/** How many ids an error suggests. */
const suggestionsMax = 5
/** An id that cannot take the present time leaves this much room after the last one, for that backup's repairs. */
const idStepMs = 50

export interface ListedBackup {
  readonly id: string
  readonly clusterId: string
  /** The name of the manifest in the store. */
  readonly name: string
}

/** Returns the backups of all clusters in the store, oldest first. It reads no manifest. */
export async function listBackups (store: Store): Promise<ListedBackup[]> {
  const backups: ListedBackup[] = []
  for await (const { name } of store.list(manifestsFolder)) {
    const [, clusterId, id] = /^([^/]+)\/(\d{8}-[\w-]+)\.json$/.exec(name.slice(manifestsFolder.length)) ?? []
    if (clusterId !== undefined && id !== undefined) backups.push({ id, clusterId, name })
  }
  return backups.sort((a, b) => a.id < b.id ? -1 : 1)
}

/** Returns the backups of one cluster, oldest first. */
export async function backupsOf (store: Store, clusterId: string): Promise<ListedBackup[]> {
  return (await listBackups(store)).filter(backup => backup.clusterId === clusterId)
}

/** Returns the id for a backup or salvage of the time `wallMs`. It sorts after all of `earlier`. */
export function nextBackupId (earlier: readonly ListedBackup[], wallMs: number, random: RandomSource): string {
  const lastMs = earlier.reduce((max, { id }) => Math.max(max, timeInId(id)), 0)
  // The step varies, because overlapping runs start from the same id.
  return newBackupId(wallMs > lastMs ? wallMs : lastMs + idStepMs * (1 + random.next()), random)
}

/** Returns the id for a repair. It sorts directly after the original's, so old data does not become the newest. */
export const repairedId = (original: string, random: RandomSource): string =>
  newBackupId(timeInId(original) + 1, random)

export async function writeManifest (store: Store, manifest: Manifest): Promise<void> {
  await putDocument(store, manifestName(manifest.clusterId, manifest.id), manifest)
}

/**
 * @param backup  an id or an entry of {@link listBackups}; by default the newest backup
 * @throws BackupError  `notFound`, `damaged`, or `rejected` if this version cannot read the backup's data
 */
export async function readManifest (store: Store, backup?: string | ListedBackup): Promise<Manifest> {
  const { id, name } = typeof backup === 'object' ? backup : await findBackup(store, backup)
  const manifest = await getDocument<Manifest>(store, name)
  if (manifest === undefined) throw new BackupError('notFound', `backup ${id} has been removed from ${store.url}`)
  if (manifest.featureLevel > featureRange.max) {
    throw new BackupError(
      'rejected',
      `backup ${id} comes from a newer version of RingMQ: it has feature level ${manifest.featureLevel}, and ` +
        `version ${version} supports up to ${featureRange.max}; use version ${manifest.version} or later`
    )
  }
  return manifest
}

export async function findBackup (store: Store, wanted: string | undefined): Promise<ListedBackup> {
  const backups = await listBackups(store)
  const found = backups.findLast(({ id }) => wanted === undefined || id === wanted)
  if (found !== undefined) return found
  if (backups.length === 0) throw new BackupError('notFound', `${store.url} holds no backup`)
  const newest = backups.slice(-suggestionsMax).reverse().map(({ id }) => id)
  throw new BackupError('notFound', `${store.url} holds no backup "${wanted}"; its newest are ${newest.join(', ')}`)
}
