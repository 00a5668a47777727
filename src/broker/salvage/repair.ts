/**
 * Makes a new backup from the intact parts of a damaged one, and of the other copies in its store. Backups share their
 * chunks, so without this one damaged file could leave a store with no backup that can be restored.
 */
import { intactManifest } from '../../backup/assembly/assembler.ts'
import type { CheckedReader } from '../../backup/assembly/checked-reader.ts'
import { heldByBackup } from '../../backup/assembly/holdings.ts'
import { BackupError } from '../../backup/backup-error.ts'
import {
  isOnlySpare,
  type ListedBackup,
  listRecoverable,
  manifestProblem,
  readManifest,
  repairedId
} from '../../backup/catalog.ts'
import { allLogs, type Loss } from '../../backup/losses.ts'
import { isCut, type Manifest } from '../../backup/manifest.ts'
import { objectsOf } from '../../backup/objects.ts'
import { cryptoRandom, type RandomSource } from '../../base/prng.ts'
import { heldBySurvivor, readInventories } from './inventory.ts'
import { publish } from './publish.ts'
import { recover } from './recover.ts'

/** Returns the backup itself if there is nothing to repair. */
export async function repairBackup (
  reader: CheckedReader,
  { id, clusterId }: ListedBackup,
  warn: (text: string) => void,
  random: RandomSource = cryptoRandom
): Promise<Manifest> {
  const { store } = reader
  const backups = (await listRecoverable(store, clusterId)).reverse()
  let repaired: Manifest | undefined
  for (const backup of backups) if (backup.id <= id) repaired ??= await intactManifest({ reader, warn }, backup)
  if (repaired === undefined) {
    throw new BackupError('damaged', `the manifest of backup ${id} is damaged, and its cluster has no older one`)
  }
  const survivors = (await readInventories(store, clusterId, warn)).flatMap(heldBySurvivor)
  const sources = { reader, choices: [heldByBackup(repaired)], survivors, backups, repaired, warn }
  const { content, logs } = await recover(sources, clusterId, repaired, random)
  const namesIn = (manifest: Manifest): string => objectsOf(manifest).map(({ name }) => name).join()
  const listed = backups.find(backup => backup.id === repaired.id)!
  const hasManifest = listed.id === id && !isOnlySpare(listed) && await manifestProblem(store, repaired) === undefined
  if (hasManifest && namesIn({ ...repaired, ...content }) === namesIn(repaired)) return repaired

  const assembled = new Set(logs.map(({ topic, partition }) => `${topic}/${partition}`))
  const losses: Loss[] = (repaired.losses ?? []).filter(({ topic, partition }) =>
    !assembled.has(`${topic}/${partition}`)
  )
  if (repaired.id !== id) {
    const text = `everything written after the backup ${repaired.id}, because the manifest of ${id} is damaged`
    losses.push({ kind: 'newest', ...allLogs, text })
  }
  // Objects that pruning has removed meanwhile are no damage.
  await readManifest(store, listed)
  return await publish(store, {
    ...repaired,
    ...content,
    id: repairedId(id, backups, random),
    origin: 'repair',
    losses: [...losses, ...content.losses],
    keepsCut: isCut(repaired) && logs.every(({ winner, rivals }) => winner === rivals[0])
  })
}
