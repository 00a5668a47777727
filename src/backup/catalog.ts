/**
 * Finds, reads and writes the manifests of a store. A backup exists once its manifest does. The newest backup is the
 * one whose id sorts last, and new ids are chosen here so that this holds whatever the clocks say.
 * Each manifest has a spare copy: see "Spare manifests" in docs/internals/backup.md.
 */
import { version } from '../base/package-version.ts'
import type { RandomSource } from '../base/prng.ts'
import { featureRange } from '../protocol/domain/versions.ts'
import { BackupError, ifDamaged, ifDenied, ObjectArchived } from '../storage/objects/backup-error.ts'
import type { Manifest } from './manifest.ts'
import { manifestName, manifestsFolder, newBackupId, spareOf, sparesFolder, timeInId } from './names.ts'
import { getDocument, putDocument } from '../storage/objects/objects.ts'
import { formatFor } from './manifest-objects.ts'
import type { Store } from '../storage/objects/store.ts'

/** How many ids an error suggests. */
const suggestionsMax = 5
/** An id that cannot take the present time leaves this much room after the last one, for that backup's repairs. */
const idStepMs = 50

type OnSpare = (problem: string) => void

export interface ListedBackup {
  readonly id: string
  readonly clusterId: string
  /** The name of the manifest in the store, or of its spare if only that is left. */
  readonly name: string
}

export const isOnlySpare = ({ name }: ListedBackup): boolean => name.startsWith(sparesFolder)

/** Returns the backups of all clusters in the store, oldest first. It reads no manifest. */
export async function listBackups (store: Store, folders = [manifestsFolder]): Promise<ListedBackup[]> {
  const backups = new Map<string, ListedBackup>()
  for (const folder of folders) {
    for await (const { name } of store.list(folder)) {
      const [, clusterId, id] = /^([^/]+)\/(\d{8}-[\w-]+)\.json/.exec(name.slice(folder.length)) ?? []
      if (clusterId === undefined || id === undefined) continue
      const manifest = manifestName(clusterId, id)
      if (name === manifest || name === spareOf(manifest)) backups.set(manifest, { id, clusterId, name })
    }
  }
  return [...backups.values()].sort((a, b) => a.id < b.id ? -1 : 1)
}

/** Also returns the backups of which only the spare is left. They may have been removed on purpose. */
export async function listRecoverable (store: Store, clusterId?: string): Promise<ListedBackup[]> {
  const backups = await listBackups(store, [sparesFolder, manifestsFolder]).catch(ifDenied(() => listBackups(store)))
  return backups.filter(backup => clusterId === undefined || backup.clusterId === clusterId)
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

/**
 * Returns the id for a repair. It sorts directly after the original and its earlier repairs, so that it supersedes
 * those, but old data does not become the newest.
 */
export function repairedId (original: string, all: readonly ListedBackup[], random: RandomSource): string {
  const taken = new Set(all.map(({ id }) => timeInId(id)))
  let ms = timeInId(original) + 1
  while (taken.has(ms)) ms++
  return newBackupId(ms, random)
}

/** The spare comes first, so that no interruption leaves a backup without one. A key may predate its folder. */
export async function writeManifest (store: Store, manifest: Manifest, warn?: OnSpare): Promise<void> {
  const name = manifestName(manifest.clusterId, manifest.id)
  const format = formatFor(manifest.partitions)
  await putDocument(store, spareOf(name), manifest, format).catch(
    ifDenied(({ message }) => warn?.(`the manifest gets no spare copy: ${message}`))
  )
  await putDocument(store, name, manifest, format)
}

/** Reads a manifest, or its spare if it is damaged or archived. Returns undefined if the manifest is missing. */
export async function getManifest (store: Store, name: string, onSpare?: OnSpare): Promise<Manifest | undefined> {
  return await getDocument<Manifest>(store, name).catch(async (error: unknown) => {
    // No checksum covers the number of the format, so damage can also look like a newer version.
    const mayBeDamage = error instanceof BackupError && ['damaged', 'rejected'].includes(error.problem)
    if (!mayBeDamage) throw error
    const spare = await getDocument<Manifest>(store, spareOf(name))
      .catch(ifDamaged(() => undefined)).catch(ifDenied(() => undefined))
    if (spare === undefined) throw error
    if (!(error instanceof ObjectArchived)) onSpare?.(`${store.url}/${name} is damaged, so its spare copy is used`)
    return spare
  })
}

/** Returns a sentence if a backup's manifest or its spare is damaged. Backups from before 0.4.0 have no spare. */
export async function manifestProblem (store: Store, { clusterId, id }: Manifest): Promise<string | undefined> {
  const name = manifestName(clusterId, id)
  let problem: string | undefined
  try {
    await getManifest(store, name, text => {
      problem = text
    })
    await getDocument(store, spareOf(name)).catch(ifDenied(() => {}))
  } catch (error) {
    if (!(error instanceof ObjectArchived)) return ifDamaged(({ message }) => message)(error)
  }
  return problem
}

/**
 * @param backup  an id or an entry of {@link listBackups}; by default the newest backup
 * @throws BackupError  `notFound`, `damaged`, or `rejected` if this version cannot read the backup's data
 */
export async function readManifest (
  store: Store,
  backup?: string | ListedBackup,
  onSpare?: OnSpare
): Promise<Manifest> {
  const { id, name } = typeof backup === 'object' ? backup : await findBackup(store, backup)
  const manifest = await getManifest(store, name, onSpare)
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

/** Returns the backup to repair. By default, the spares of a cluster whose backups were all removed come last. */
export async function findRecoverable (store: Store, wanted: string | undefined): Promise<ListedBackup> {
  const backups = (await listRecoverable(store)).filter(({ id }) => wanted === undefined || id === wanted)
  const newest = backups.findLast(backup => !isOnlySpare(backup)) ?? backups.at(-1)
  return backups.findLast(({ clusterId }) => clusterId === newest?.clusterId) ?? await findBackup(store, wanted)
}

async function findBackup (store: Store, wanted: string | undefined): Promise<ListedBackup> {
  const backups = await listBackups(store)
  const found = backups.findLast(({ id }) => wanted === undefined || id === wanted)
  if (found !== undefined) return found
  const spare = (await listRecoverable(store)).findLast(({ id }) => wanted === undefined || id === wanted)
  if (spare !== undefined) {
    throw new BackupError(
      'notFound',
      `${store.url} holds no backup "${spare.id}", but a spare copy of its manifest; ` +
        `unless it was removed on purpose, run "backup repair ${spare.id}"`
    )
  }
  if (backups.length === 0) throw new BackupError('notFound', `${store.url} holds no backup`)
  const newest = backups.slice(-suggestionsMax).reverse().map(({ id }) => id)
  throw new BackupError('notFound', `${store.url} holds no backup "${wanted}"; its newest are ${newest.join(', ')}`)
}
