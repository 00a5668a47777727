/** The second step of a salvage: makes a backup from the best copy of each log, be it a survivor's or a backup's. */
import { BackupError } from '../../backup/backup-error.ts'
import type { LogEnd, Manifest } from '../../backup/manifest.ts'
import { damageSuffix, dataFolder, newBackupId, stateName } from '../../backup/names.ts'
import { getObject, putObject } from '../../backup/objects.ts'
import type { ClusterPort } from '../../backup/source.ts'
import type { Store } from '../../backup/stores/store.ts'
import { systemClock } from '../../base/clock.ts'
import { version } from '../../base/package-version.ts'
import { cryptoRandom } from '../../base/prng.ts'
import {
  bestOf,
  type Inventory,
  inventoryName,
  keyOf,
  lastBackup,
  readInventories,
  type SalvagedLog,
  writeInventory
} from './inventory.ts'
import { publish } from './publish.ts'
import { metadataEntries } from './stored-states.ts'
import { addUnnamedPartitions } from './unnamed-partitions.ts'

/** A survivor, or the cluster's last backup. */
export interface Source {
  readonly kind: 'survivor' | 'backup'
  /** The broker's name, or the backup's id. */
  readonly name: string
  readonly createdMs: number
}

export interface Choice extends Omit<SalvagedLog, 'copy'> {
  /** Null if no copy of the log is left. */
  readonly source: Source | null
  readonly end: number
  readonly lastTerm: number
}

export interface Finished {
  readonly manifest: Manifest
  readonly sources: readonly Source[]
  readonly metadata: Choice
  readonly partitions: ReadonlyArray<Choice & { readonly topic: string, readonly partition: number }>
}

type Holdings = Pick<Inventory, 'metadata' | 'partitions'> & { readonly source: Source }

/** @param wantedCluster  needed only if survivors of several clusters wait in the store */
export async function finishSalvage (
  store: Store,
  wantedCluster: string | undefined,
  warn: (text: string) => void,
  { clock, random }: Pick<ClusterPort, 'clock' | 'random'> = { clock: systemClock, random: cryptoRandom }
): Promise<Finished> {
  const inventories = await inventoriesToFinish(store, wantedCluster)
  const { clusterId } = inventories[0]!
  const backup = await lastBackup(store, clusterId, warn)
  const all = [...inventories.map(ofSurvivor), ...backup === undefined ? [] : [ofBackup(backup)]]
  const metadatas = all.map(({ metadata, source }) => ({ ...metadata, source }))
  const logs = all.flatMap(({ partitions, source }) => partitions.map(log => ({ ...log, source })))

  const present = new Set(await Array.fromAsync(store.list(dataFolder(clusterId)), ({ name }) => name))
  const isStored = (source: Source, objects: ReadonlyArray<{ readonly name: string }>): boolean => {
    const missing = objects.find(({ name }) => !present.has(name) || present.has(name + damageSuffix))
    if (missing === undefined) return true
    const problem = `${store.url}/${missing.name} is missing or damaged`
    // A salvage that was finished long ago may have been pruned since, but a new one must be whole.
    if (inventories.some((one, index) => all[index]!.source === source && one.backup === undefined)) {
      throw new BackupError('damaged', `${problem}; salvage the data folder of ${source.name} again`)
    }
    warn(`a log of ${source.kind} ${source.name} is not used: ${problem}`)
    return false
  }
  const metadata = bestOf(metadatas.filter(({ source, copy }) => isStored(source, [copy])))!
  const stored = logs.filter(({ source, copy }) => isStored(source, [copy.state, ...copy.chunks]))
  const candidates = Map.groupBy(stored, ({ copy }) => keyOf(copy))

  const entries = metadataEntries(await getObject(store, metadata.copy))
  const { state } = entries.machine
  addUnnamedPartitions(state, stored.map(({ copy }) => copy), warn)
  const chosen = [...state.topics.values()].flatMap(({ id: topicId, name: topic, partitions }) =>
    partitions.map((_, partition) => ({
      topic,
      partition,
      log: bestOf(candidates.get(keyOf({ topicId, partition })) ?? [])
    }))
  )

  const createdMs = clock.wallMs()
  const snapshot = await putObject(store, stateName(clusterId, 'metadata', random), [entries.snapshot()])
  const manifest = await publish(store, {
    id: newBackupId(createdMs, random),
    clusterId,
    origin: 'salvage',
    createdMs,
    version,
    featureLevel: state.featureLevel,
    securityMode: inventories.some(({ securityMode }) => securityMode === 'on') ? 'on' : 'off',
    metadata: { ...metadata.copy, ...snapshot },
    partitions: chosen.flatMap(({ topic, log }) => log === undefined ? [] : { ...log.copy, topic }),
    excluded: []
  })
  for (const inventory of inventories) await writeInventory(store, { ...inventory, backup: manifest.id })
  return {
    manifest,
    sources: all.map(({ source }) => source),
    metadata: choiceOf(metadata),
    partitions: chosen.map(({ log, ...name }) => ({ ...name, ...choiceOf(log) }))
  }
}

/** Returns all inventories of the one cluster that has a new one. A survivor that turns up later can thus be added. */
async function inventoriesToFinish (store: Store, wantedCluster: string | undefined): Promise<Inventory[]> {
  const all = await readInventories(store, wantedCluster)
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
  const inventories = all.filter(({ clusterId }) => waiting.has(clusterId))
  const partial = inventories.find(({ isComplete }) => !isComplete)
  if (partial === undefined) return inventories
  throw new BackupError(
    'rejected',
    `the salvage of ${partial.broker} is still running or was interrupted; wait for it or run it again. ` +
      `To go on without that broker, delete ${store.url}/${inventoryName(partial)}`
  )
}

function ofSurvivor ({ broker, createdMs, metadata, partitions }: Inventory): Holdings {
  return { source: { kind: 'survivor', name: broker, createdMs }, metadata, partitions }
}

function ofBackup ({ id, createdMs, metadata, partitions }: Manifest): Holdings {
  return {
    source: { kind: 'backup', name: id, createdMs },
    metadata: { copy: metadata, lost: [] },
    partitions: partitions.map(copy => ({ copy, lost: [] }))
  }
}

function choiceOf (log: SalvagedLog<LogEnd> & { readonly source: Source } | undefined): Choice {
  if (log === undefined) return { source: null, end: 0, lastTerm: 0, lost: [] }
  const { copy: { end, lastTerm }, source, lost, doubt } = log
  return { source, end, lastTerm, lost, doubt }
}
