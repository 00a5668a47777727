/** The second step of a salvage: makes a backup from the best copy of each log, be it a survivor's or a backup's. */
import { type AssembledLog, intactManifest, type Sources } from '../../backup/assembly/assembler.ts'
import { CheckedReader } from '../../backup/assembly/checked-reader.ts'
import { heldByBackup, holesIn, keyOf, metadataName, type Source } from '../../backup/assembly/holdings.ts'
import { BackupError } from '../../storage/objects/backup-error.ts'
import type { Range } from '../../storage/objects/batches.ts'
import { type ListedBackup, listRecoverable, nextBackupId } from '../../backup/catalog.ts'
import { allLogs, type Loss } from '../../backup/losses.ts'
import { isCut, type Manifest } from '../../backup/manifest.ts'
import type { ClusterIo } from '../../backup/source.ts'
import type { Store } from '../../storage/objects/store.ts'
import { systemClock } from '../../base/clock.ts'
import { version } from '../../base/package-version.ts'
import { cryptoRandom } from '../../base/prng.ts'
import { heldBySurvivor, type Inventory, lostEndPrefix, readInventories, writeInventory } from './inventory.ts'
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
  /** Says why more may be missing at the log's end. `--json` prints it under this name. */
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
  { clock, random }: Pick<ClusterIo, 'clock' | 'random'> = { clock: systemClock, random: cryptoRandom },
  skipsInterrupted = false,
  archive?: Sources['archive']
): Promise<Finished> {
  const { clusterId, inventories, damagedFiles } = await readUploads(store, wantedCluster, warn, archive !== undefined)
  if (!skipsInterrupted) refuseInterrupted(inventories)
  if (
    archive !== undefined && (await archive.store.list(`${clusterId}/`)[Symbol.asyncIterator]().next()).done === true
  ) {
    throw new BackupError('notFound', `${archive.store.url} holds no archive of cluster ${clusterId}`)
  }
  const reader = new CheckedReader(store)
  const backups = (await listRecoverable(store, clusterId)).reverse()
  const { backup, unreadManifests } = await findNewestCut({ reader, warn }, backups)
  if (inventories.length === 0 && backup === undefined) throw nothingToSalvage(store)

  // The survivors and the newest cut compete for each log. Older backups only supply what all of them lack.
  const survivors = inventories.flatMap(heldBySurvivor)
  const choices = backup === undefined ? survivors : [...survivors, heldByBackup(backup)]
  const { content, logs } = await recover(
    { reader, choices, survivors, backups, archive, warn },
    clusterId,
    backup,
    random
  )

  const createdMs = clock.wallMs()
  const manifest = await publish(store, {
    id: nextBackupId(backups, createdMs, random),
    clusterId,
    origin: 'salvage',
    createdMs,
    version,
    securityMode: (inventories.length > 0 ? inventories : [backup!]).some(({ securityMode }) => securityMode === 'on')
      ? 'on'
      : 'off',
    excluded: [],
    ...content,
    losses: [...lossesOfUnread([...damagedFiles, ...unreadManifests], inventories), ...content.losses]
  }, warn)
  // Only now do the uploads stop waiting, so a finish that fails earlier can be repeated.
  for (const inventory of inventories) await writeInventory(store, { ...inventory, backup: manifest.id })

  const sources = choices.flatMap(holdings => holdings.get(keyOf(metadataName))?.source ?? [])
  return {
    manifest,
    sources,
    metadata: choiceOf(logs[0]!),
    partitions: logs.slice(1).map(choiceOf),
    avoidable: findAvoidableLoss(logs, sources, inventories)
  }
}

/** Whether no earlier finish has made a backup from this upload. */
const isWaiting = ({ backup }: Inventory): boolean => backup === undefined

/** Returns the inventories of the cluster to finish, and the names of its inventory files that cannot be read. */
async function readUploads (
  store: Store,
  wantedCluster: string | undefined,
  warn: (text: string) => void,
  hasArchive: boolean
): Promise<{ readonly clusterId: string, readonly inventories: Inventory[], readonly damagedFiles: string[] }> {
  const damaged: string[] = []
  const all = await readInventories(store, wantedCluster, (problem, name) => {
    damaged.push(name)
    warn(`${problem}; salvage that data folder again`)
  })
  if (all.length === 0 && damaged.length > 0) throw new BackupError('damaged', 'no salvaged folder can be read')
  const alone = hasArchive && !all.some(isWaiting)
    ? await clusterWithoutSurvivor(store, all, wantedCluster, warn)
    : undefined
  const inventories = alone === undefined ? inventoriesToFinish(store, all, wantedCluster, hasArchive) : []
  const clusterId = alone ?? inventories[0]!.clusterId
  return { clusterId, inventories, damagedFiles: damaged.filter(name => name.split('/')[1] === clusterId) }
}

/**
 * Returns the cluster whose backup the archive shall complete, or undefined if an earlier salvage is to be repeated.
 * @param finished  the inventories of earlier salvages
 */
async function clusterWithoutSurvivor (
  store: Store,
  finished: readonly Inventory[],
  wantedCluster: string | undefined,
  warn: (text: string) => void
): Promise<string | undefined> {
  const backups = await listRecoverable(store, wantedCluster)
  if (finished.length > 0) {
    const newest = backups.at(-1)?.clusterId
    if (newest !== undefined && !finished.some(({ clusterId }) => clusterId === newest)) {
      warn(`this repeats an earlier salvage; for the cluster of the newest backup, add --cluster ${newest}`)
    }
    return undefined
  }
  const clusters = new Map(backups.map(({ clusterId, id }) => [clusterId, `${clusterId} (last backup ${id})`]))
  if (clusters.size === 0) throw nothingToSalvage(store)
  if (clusters.size === 1) return backups[0]!.clusterId
  const choices = [...clusters.values()].join(', ')
  throw new BackupError('usage', `the backups belong to different clusters: ${choices}; choose one with --cluster`)
}

const nothingToSalvage = ({ url }: Store): BackupError =>
  new BackupError(
    'notFound',
    `no salvaged folder waits in ${url}, and it has no usable backup of the cluster; first run the salvage with ` +
      '--data-dir, or take each topic from the archive with "backup replay --archive"'
  )

/**
 * Returns all inventories of the one cluster that has a new one. A survivor that turns up later can thus be added.
 * @param mayRepeat  accepts finished inventories if there is no new one, so that an archive can be added too
 */
function inventoriesToFinish (
  store: Store,
  all: readonly Inventory[],
  wantedCluster: string | undefined,
  mayRepeat: boolean
): Inventory[] {
  const waiting = Map.groupBy(
    mayRepeat && !all.some(isWaiting) ? all : all.filter(isWaiting),
    ({ clusterId }) => clusterId
  )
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

/** An incomplete upload may hold the newest writes. One that an earlier finish has skipped is not awaited again. */
function refuseInterrupted (inventories: readonly Inventory[]): void {
  const awaited = inventories.find(inventory => !inventory.isComplete && isWaiting(inventory))
  if (awaited === undefined) return
  throw new BackupError(
    'rejected',
    `the salvage of ${awaited.broker} is still running or was interrupted; wait for it or run it again. ` +
      'To go on without that upload, add --skip-interrupted'
  )
}

/**
 * Returns the newest backup whose logs all end at one moment, and the names of the damaged manifests that are newer.
 * @param backups  newest first
 */
async function findNewestCut (
  sources: Pick<Sources, 'reader' | 'warn'>,
  backups: readonly ListedBackup[]
): Promise<{ readonly backup: Manifest | undefined, readonly unreadManifests: string[] }> {
  const unreadManifests: string[] = []
  for (const listed of backups) {
    const manifest = await intactManifest(sources, listed)
    if (manifest === undefined) unreadManifests.push(listed.name)
    else if (isCut(manifest)) return { backup: manifest, unreadManifests }
  }
  return { backup: undefined, unreadManifests }
}

/** A damaged file or an interrupted upload may hold the newest writes of any log. */
function lossesOfUnread (damagedFiles: readonly string[], inventories: readonly Inventory[]): Loss[] {
  const interrupted = inventories.filter(({ isComplete }) => !isComplete)
  return [
    ...damagedFiles.map(name => `whatever only the damaged file ${name} lists`),
    ...interrupted.map(({ broker }) => `whatever only ${broker} holds, because its upload was interrupted`)
  ].map(text => ({ kind: 'newest', ...allLogs, text }))
}

/**
 * Looks for a log that has a loss while a new upload of it is damaged in the store, and returns advice to repeat that
 * upload. Uploads that were finished earlier do not count, because they may have been pruned since.
 * @param sources  begins with the source of each inventory, in the same order
 */
function findAvoidableLoss (
  logs: readonly AssembledLog[],
  sources: readonly Source[],
  inventories: readonly Inventory[]
): string | undefined {
  const newUploads = sources.slice(0, inventories.length).filter((_, index) => isWaiting(inventories[index]!))
  for (const log of logs.filter(log => lossesOf(log).length > 0)) {
    for (const { problem, isWhole, chosen: { source } } of log.candidates) {
      const isDamagedInStore = problem !== undefined && !isWhole
      if (isDamagedInStore && newUploads.includes(source)) {
        return `${problem}; salvage the data folder of ${source.name} again`
      }
    }
  }
  return undefined
}

function choiceOf (log: AssembledLog): Choice {
  const { topic, partition, winner } = log
  const { end = 0, lastTerm = 0 } = winner?.chosen.copy ?? {}
  const losses = lossesOf(log)
  const doubt = losses.find(({ text }) => text.startsWith(lostEndPrefix))?.text.slice(lostEndPrefix.length)
  return { topic, partition, source: winner?.chosen.source ?? null, end, lastTerm, lost: holesIn(losses), doubt }
}
