/** The second step of a salvage: makes a backup from the best copy of each log, be it a survivor's or a backup's. */
import { type AssembledLog, intactManifest } from '../../backup/assembly/assembler.ts'
import { CheckedReader } from '../../backup/assembly/checked-reader.ts'
import { heldByBackup, holesIn, keyOf, metadataName, type Source } from '../../backup/assembly/holdings.ts'
import { BackupError } from '../../backup/backup-error.ts'
import type { Range } from '../../backup/batches.ts'
import { listRecoverable, nextBackupId } from '../../backup/catalog.ts'
import { allLogs, type Loss } from '../../backup/losses.ts'
import { isCut, type Manifest } from '../../backup/manifest.ts'
import type { ClusterPort } from '../../backup/source.ts'
import type { Store } from '../../backup/stores/store.ts'
import { systemClock } from '../../base/clock.ts'
import { version } from '../../base/package-version.ts'
import { cryptoRandom } from '../../base/prng.ts'
import { doubtPrefix, heldBySurvivor, type Inventory, readInventories, writeInventory } from './inventory.ts'
import { publish } from './publish.ts'
import { lossesOf, recover } from './recover.ts'

export interface Choice {
  readonly topic: string
  readonly partition: number
  /** Null if no copy of the log is left. */
  readonly source: Source | null
  readonly end: number
  readonly lastTerm: number
  readonly lost: readonly Range[]
  readonly doubt: string | undefined
}

export interface Finished {
  readonly manifest: Manifest
  readonly sources: readonly Source[]
  readonly metadata: Choice
  readonly partitions: readonly Choice[]
  /** Set if something is lost only because an upload is damaged, which the operator can repeat. */
  readonly avoidable: string | undefined
}

/**
 * @param wantedCluster  needed only if survivors of several clusters wait in the store
 * @param skipsInterrupted  lists an upload that has not ended as a loss, instead of refusing to finish
 */
export async function finishSalvage (
  store: Store,
  wantedCluster: string | undefined,
  warn: (text: string) => void,
  { clock, random }: Pick<ClusterPort, 'clock' | 'random'> = { clock: systemClock, random: cryptoRandom },
  skipsInterrupted = false
): Promise<Finished> {
  const damaged: string[] = []
  const all = await readInventories(store, wantedCluster, (problem, name) => {
    damaged.push(name)
    warn(`${problem}; salvage that data folder again`)
  })
  if (all.length === 0 && damaged.length > 0) throw new BackupError('damaged', 'no salvaged folder can be read')
  const inventories = inventoriesToFinish(store, all, wantedCluster)
  const interrupted = inventories.filter(({ isComplete }) => !isComplete)
  const awaited = interrupted.find(({ backup }) => backup === undefined)
  if (awaited !== undefined && !skipsInterrupted) {
    throw new BackupError(
      'rejected',
      `the salvage of ${awaited.broker} is still running or was interrupted; wait for it or run it again. ` +
        'To go on without that upload, add --skip-interrupted'
    )
  }
  const { clusterId } = inventories[0]!
  const unread = damaged.filter(name => name.split('/')[1] === clusterId)
  const [reader, backups] = [new CheckedReader(store), (await listRecoverable(store, clusterId)).reverse()]
  let backup: Manifest | undefined
  for (let index = 0; index < backups.length && backup === undefined; index++) {
    const manifest = await intactManifest({ reader, warn }, backups[index]!)
    if (manifest === undefined) unread.push(backups[index]!.name)
    else if (isCut(manifest)) backup = manifest
  }
  const survivors = inventories.flatMap(heldBySurvivor)
  const choices = backup === undefined ? survivors : [...survivors, heldByBackup(backup)]
  const { content, logs } = await recover({ reader, choices, survivors, backups, warn }, clusterId, backup, random)

  const createdMs = clock.wallMs()
  const manifest = await publish(store, {
    id: nextBackupId(backups, createdMs, random),
    clusterId,
    origin: 'salvage',
    createdMs,
    version,
    securityMode: inventories.some(({ securityMode }) => securityMode === 'on') ? 'on' : 'off',
    excluded: [],
    ...content,
    losses: [
      ...unread.map((name): Loss => ({
        kind: 'newest',
        ...allLogs,
        text: `whatever only the damaged file ${name} lists`
      })),
      ...interrupted.map(({ broker }): Loss => ({
        kind: 'newest',
        ...allLogs,
        text: `whatever only ${broker} holds, because its upload was interrupted`
      })),
      ...content.losses
    ]
  }, warn)
  for (const inventory of inventories) await writeInventory(store, { ...inventory, backup: manifest.id })
  const sources = choices.flatMap(holdings => holdings.get(keyOf(metadataName))?.source ?? [])
  // A salvage that was finished long ago may have been pruned since, but a new one should be whole.
  const waiting = sources.filter((_, index) => index < inventories.length && inventories[index]!.backup === undefined)
  const spoiled = logs.flatMap(log => lossesOf(log).length > 0 ? log.rivals : [])
    .find(({ problem, isWhole, chosen }) => problem !== undefined && !isWhole && waiting.includes(chosen.source))
  const avoidable = spoiled && `${spoiled.problem}; salvage the data folder of ${spoiled.chosen.source.name} again`
  return { manifest, sources, metadata: choiceOf(logs[0]!), partitions: logs.slice(1).map(choiceOf), avoidable }
}

/** Returns all inventories of the one cluster that has a new one. A survivor that turns up later can thus be added. */
function inventoriesToFinish (store: Store, all: readonly Inventory[], wantedCluster: string | undefined): Inventory[] {
  const waiting = Map.groupBy(all.filter(({ backup }) => backup === undefined), ({ clusterId }) => clusterId)
  if (waiting.size === 0) {
    const ofCluster = wantedCluster === undefined ? '' : ` of cluster ${wantedCluster}`
    const last = all[0] === undefined ? '' : ` (the last salvage was finished as backup ${all[0].backup})`
    throw new BackupError(
      'notFound',
      `no salvaged folder${ofCluster} waits in ${store.url}${last}; first run the salvage with --data-dir`
    )
  }
  if (waiting.size > 1) {
    const clusters = Array.from(waiting, ([id, found]) => `${id} (${found.map(({ broker }) => broker).join(', ')})`)
    throw new BackupError(
      'usage',
      `the salvaged folders belong to different clusters: ${clusters.join(', ')}; choose one with --cluster`
    )
  }
  return all.filter(({ clusterId }) => waiting.has(clusterId))
}

function choiceOf (log: AssembledLog): Choice {
  const [{ topic, partition, winner }, losses] = [log, lossesOf(log)]
  const { end = 0, lastTerm = 0 } = winner?.chosen.copy ?? {}
  const doubt = losses.find(({ text }) => text.startsWith(doubtPrefix))?.text.slice(doubtPrefix.length)
  return { topic, partition, source: winner?.chosen.source ?? null, end, lastTerm, lost: holesIn(losses), doubt }
}
