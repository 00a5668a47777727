/**
 * Makes a new backup from the intact parts of a damaged one, and of the other copies in its store. Backups share their
 * chunks, so without this one damaged file could leave a store with no backup that can be restored.
 *
 * Each manifest has a spare copy. If all manifests of one cluster are gone while another cluster has a backup, a repair
 * uses their spares only if it is given an id.
 *
 * If the backup has been repaired before, the command assembles the given backup, the original and the latest repair.
 * It keeps the first result, unless another loses strictly less.
 */
import { intactManifest } from '../../backup/assembly/assembler.ts'
import type { CheckedReader } from '../../backup/assembly/checked-reader.ts'
import { heldByBackup } from '../../backup/assembly/holdings.ts'
import { BackupError, ifArchived, unlessUnusable } from '../../storage/objects/backup-error.ts'
import {
  isOnlySpare,
  type ListedBackup,
  listRecoverable,
  manifestProblem,
  readManifest,
  repairedId
} from '../../backup/catalog.ts'
import { allLogs, logOf } from '../../backup/losses.ts'
import { isCut, isOriginal, type Manifest } from '../../backup/manifest.ts'
import { objectsOf } from '../../backup/manifest-objects.ts'
import { cryptoRandom, type RandomSource } from '../../base/prng.ts'
import { losesLess, seriesOf } from './earlier-repairs.ts'
import { heldBySurvivor, readInventories } from './inventory.ts'
import { publish } from './publish.ts'
import { recover } from './recover.ts'

export interface Repair {
  readonly manifest: Manifest
  /** The backup whose manifest was used. */
  readonly source: ListedBackup
}

interface Attempt extends Repair {
  /** Whether the manifest is the stored one, because there was nothing to repair. */
  readonly isUnchanged: boolean
  /** Whether the source is a repair from before version 0.4.0, which kept no list of its losses. */
  readonly hidesLosses: boolean
}

interface Context {
  readonly reader: CheckedReader
  readonly clusterId: string
  /** Newest first. */
  readonly backups: readonly ListedBackup[]
  readonly warn: (text: string) => void
  readonly random: RandomSource
}

/** Returns the backup itself if there is nothing to repair, and no worse repair of it to supersede. */
export async function repairBackup (
  reader: CheckedReader,
  { id, clusterId }: ListedBackup,
  warn: (text: string) => void,
  random: RandomSource = cryptoRandom
): Promise<Repair> {
  const { store } = reader
  const backups = (await listRecoverable(store, clusterId)).reverse()
  const context = { reader, clusterId, backups, warn, random }
  const read = async (backup: ListedBackup) => await intactManifest(context, backup).catch(unlessUnusable)
  const { originalId, latestId } = await seriesOf(id, backups.toReversed(), read)
  let best = await attempt(context, id)
  let isLatestSound = true
  // Only the original names the snapshots that may have returned, and only a repair may have what is lost since.
  for (const otherId of new Set([originalId, latestId]).difference(new Set([id]))) {
    const other = await attempt(context, otherId).catch(unlessUnusable)
    if (other !== undefined && isBetter(other, best)) best = other
    if (otherId === latestId) isLatestSound = other?.isUnchanged === true && !isBetter(best, other)
  }
  const { manifest, source, isUnchanged } = best
  if (isUnchanged && source.id === id && isLatestSound) return best
  // Objects that pruning has removed meanwhile are no damage.
  await readManifest(store, source)
  const fields = {
    id: repairedId(id, backups, random),
    keepsCut: isCut(manifest),
    ...isOriginal(manifest) && { losses: [] }
  }
  return { source, manifest: await publish(store, { ...manifest, ...fields, origin: 'repair' }, warn) }
}

const isBetter = (one: Attempt, other: Attempt): boolean =>
  !one.hidesLosses && (other.hidesLosses || losesLess(one.manifest, other.manifest))

async function attempt ({ reader, clusterId, backups, warn, random }: Context, id: string): Promise<Attempt> {
  const { store } = reader
  let repaired: Manifest | undefined
  for (const backup of backups) if (backup.id <= id) repaired ??= await intactManifest({ reader, warn }, backup)
  if (repaired === undefined) {
    throw new BackupError('damaged', `the manifest of backup ${id} is damaged, and its cluster has no older one`)
  }
  const inventories = await readInventories(store, clusterId, warn)
    .catch(ifArchived(({ message }) => warn(`the salvaged folders are not used: ${message}`)))
  const survivors = (inventories ?? []).flatMap(heldBySurvivor)
  const sources = { reader, choices: [heldByBackup(repaired)], survivors, backups, repaired, warn }
  const { content, logs } = await recover(sources, clusterId, repaired, random)
  const namesIn = (manifest: Manifest): string => objectsOf(manifest).map(({ name }) => name).join()
  const listed = backups.find(backup => backup.id === repaired.id)!
  const hidesLosses = repaired.origin === 'repair' && repaired.losses === undefined
  const hasManifest = listed.id === id && !isOnlySpare(listed) && await manifestProblem(store, repaired) === undefined
  if (hasManifest && namesIn({ ...repaired, ...content }) === namesIn(repaired)) {
    return { manifest: repaired, source: listed, isUnchanged: true, hidesLosses }
  }

  const assembled = new Set(logs.map(logOf))
  const losses = (repaired.losses ?? []).filter(loss => !assembled.has(logOf(loss)))
  if (repaired.id !== id) {
    const text = `everything written after the backup ${repaired.id}, because the manifest of ${id} is damaged`
    losses.push({ kind: 'newest', ...allLogs, text })
  }
  const manifest: Manifest = {
    ...repaired,
    ...content,
    origin: 'repair',
    losses: [...losses, ...content.losses],
    keepsCut: isCut(repaired) && logs.every(({ winner, candidates }) => winner === candidates[0])
  }
  return { manifest, source: listed, isUnchanged: false, hidesLosses }
}
