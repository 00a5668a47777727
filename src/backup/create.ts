/**
 * Makes one backup of a running cluster: it copies the logs up to the present, takes a cut, and copies the remainder.
 * Copying first keeps the cut short, which matters because the brokers delete and compact nothing while it lasts.
 */
import { version } from '../base/package-version.ts'
import type { BackupNote, NotedStore } from '../protocol/domain/backup-note.ts'
import { BackupError } from '../storage/objects/backup-error.ts'
import { listBackups, type ListedBackup, nextBackupId, writeManifest } from './catalog.ts'
import { Copier, type CopierOptions } from './copy/copier.ts'
import { Draft } from './copy/draft.ts'
import { type ArchiveOf, HistoryCopier, noArchive } from './copy/history-copier.ts'
import { archivedChunks, type Manifest, type PartitionCopy } from './manifest.ts'
import { sha256Of, sizeOf } from '../storage/objects/objects.ts'
import { bytesOf, checkPresent, objectsOf } from './manifest-objects.ts'
import {
  type ClusterSource,
  type Cut,
  type CutPartition,
  type DescribedCluster,
  type HistorySource,
  type SourcePartition,
  unlessDeleted
} from './source.ts'
import type { ListedObject, Store } from '../storage/objects/store.ts'

/** A pass over the logs that takes this long is repeated before the cut, because much may have arrived meanwhile. */
const longPassMs = 60_000
const passesMax = 3
/** A larger difference between the clocks of the client and a broker gets a warning. */
const skewMsMax = 5 * 60_000

export interface BackupOptions extends CopierOptions {
  readonly source: ClusterSource
  readonly store: Store
  /** The names of the topics to leave out. */
  readonly excluded?: readonly string[]
  /** Shares nothing with earlier backups. */
  readonly full?: boolean | undefined
  readonly archiveOf?: ArchiveOf
  /** Copies no further history of tiered topics. A restore then needs their archive. */
  readonly withoutArchive?: boolean | undefined
  /** Receives an estimate of the bytes that the run has to copy. */
  readonly onEstimate?: ((bytes: number) => void) | undefined
  readonly onWarning?: (text: string) => void
}

export interface CreatedBackup extends Pick<Cut, 'pauseMs'> {
  readonly manifest: Manifest
  /** The size of the chunks and snapshots that this run has added to the store. */
  readonly uploadedBytes: number
  /** The caller gives this to the cluster, so that the next run can rely on this backup. */
  readonly note: BackupNote & { readonly place: NotedStore }
  /** The objects that pruning may remove, unless other backups need them. This saves it a listing of its own. */
  readonly oldObjects?: readonly ListedObject[]
}

/** A run that fails or is aborted leaves a draft, from which the next one resumes. */
export async function createBackup (options: BackupOptions): Promise<CreatedBackup> {
  const { source, store, io, full, excluded = [], archiveOf = noArchive } = options
  const isFinal = source.kafka?.isFinal === true
  const cluster = await source.describe()
  const { clusterId, partitions, notes } = cluster
  for await (const text of warningsAbout(cluster, options)) options.onWarning?.(text)
  const draft = await Draft.open({ store, clusterId, io, full, notes })
  const copier = new Copier(draft, { ...options, isFinal })
  const histories = new HistoryCopier(
    draft,
    copier,
    options.withoutArchive === true ? undefined : archiveOf,
    options.onWarning
  )
  const included = partitions.filter(({ topic }) => !excluded.includes(topic))
  let backup: CreatedBackup
  try {
    if (!isFinal) await copier.merge(included)
    backup = await copyAll()
    // A listing is slow, so one serves to check both the reused and the new objects, and to find those to prune.
    const oldObjects = await draft.dropUnusable(objectsOf(backup.manifest))
    if (oldObjects !== undefined) backup = { ...backup, oldObjects }
    else await checkPresent(store, (backup = await copyAll()).manifest)
  } catch (error) {
    await draft.save(true).catch(() => {})
    throw error
  }
  await writeManifest(store, backup.manifest, options.onWarning).catch(async (error: unknown) => {
    // The failed write may still take effect, so the draft must go on protecting the manifest's objects.
    await draft.save().catch(() => {})
    throw error
  })
  await draft.remove()
  return backup

  async function copyAll (): Promise<CreatedBackup> {
    await copyUpToNow()
    // A backup that appears after this listing may have a later cut, so this run's id need not follow it.
    const earlier = await predecessorsIn(store, cluster)
    return await source.withCut(excluded, async cut => await copyCut(cut, earlier))
  }

  async function historyOf (partition: SourcePartition): Promise<HistorySource | undefined> {
    return await partition.log.history?.(draft.get(partition).history)
  }

  async function estimate (partition: SourcePartition): Promise<{ readonly bytes: number }> {
    const { bytes, firstOffset } = await partition.log.status()
    const history = options.withoutArchive === true ? undefined : await historyOf(partition)
    const copy = draft.get(partition)
    const copied = [
      ...copy.chunks.filter(({ end }) => end > firstOffset),
      ...archivedChunks(copy).filter(({ end }) => end > (history?.start ?? Infinity))
    ]
    return { bytes: Math.max(0, bytes + sizeOf(history?.rows ?? []) - sizeOf(copied)) }
  }

  async function advance (partition: SourcePartition): Promise<void> {
    await copier.advance(partition)
    await histories.copy(partition, await historyOf(partition))
  }

  async function finish (partition: CutPartition): Promise<PartitionCopy> {
    const copy = await copier.finish(partition)
    return { ...copy, history: await histories.copy(partition, await historyOf(partition)) }
  }

  async function copyUpToNow (): Promise<void> {
    options.onEstimate?.(
      sizeOf(await copier.map(included, async one => await unlessDeleted(estimate(one)) ?? { bytes: 0 }))
    )
    // Kafka is idle during a final import, so the pass during the cut is enough.
    if (isFinal) return
    for (let pass = 0, previousMs = Infinity; pass < passesMax; pass++) {
      const startMs = io.clock.monotonicMs()
      await copier.map(included, async partition => await unlessDeleted(advance(partition)))
      const tookMs = io.clock.monotonicMs() - startMs
      if (tookMs < longPassMs) return
      // Another pass would only leave even more to be copied during the cut.
      if (tookMs >= previousMs) {
        return options.onWarning?.('messages arrive faster than they are copied, so each backup will take longer')
      }
      previousMs = tookMs
    }
  }

  async function copyCut (cut: Cut, earlier: readonly ListedBackup[]): Promise<CreatedBackup> {
    if (cut.clusterId !== clusterId) {
      throw new BackupError('rejected', `cluster ${clusterId} was replaced by ${cut.clusterId} during the backup`)
    }
    const { createdMs, featureLevel, securityMode, pauseMs, excludedIds, metadata: { state, end, lastTerm } } = cut
    const copies = await copier.map(cut.partitions, async partition => await unlessDeleted(finish(partition)))
    const deleted = new Map(cut.partitions.filter((_, index) => !copies[index]).map(one => [one.topicId, one.topic]))
    for (const topic of deleted.values()) {
      if (isFinal) {
        throw new BackupError('rejected', `--final needs an idle Kafka, but ${topic} was deleted during the run`)
      }
      options.onWarning?.(`${topic} was deleted during the backup, and is left out`)
    }
    for (const topic of copier.overdueTopics) {
      options.onWarning?.(
        `copying ${topic} took more than half of its delete.retention.ms, so deleted keys may return; ` +
          'raise that setting in Kafka and import again, or check the result with "backup compare --full"'
      )
    }
    const manifest: Manifest = {
      id: nextBackupId(earlier, createdMs, io.random),
      clusterId,
      origin: source.kafka === undefined ? 'cluster' : 'kafka',
      ...source.kafka,
      createdMs,
      version,
      featureLevel,
      securityMode,
      excluded,
      excludedIds,
      deletedIds: [...deleted.keys()],
      partitions: copies.flatMap(copy => copy === undefined || deleted.has(copy.topicId) ? [] : copy),
      metadata: { ...await copier.storeState('metadata', state), end, lastTerm }
    }
    const replaces = notes.map(({ id }) => id).filter(id => earlier.some(backup => backup.id === id))
    const note = { id: manifest.id, createdMs, bytes: bytesOf(manifest), place: { store: hashOf(store), replaces } }
    return { manifest, note, pauseMs, uploadedBytes: copier.uploadedBytes }
  }
}

const hashOf = ({ url }: Store): string => sha256Of([url]).slice(0, 16)

/** Returns the cluster's backups, and those of the cluster that it was restored from while it has a note of one. */
async function predecessorsIn (store: Store, { clusterId, notes }: DescribedCluster): Promise<ListedBackup[]> {
  const all = await listBackups(store)
  const noted = all.filter(backup => notes.some(({ id }) => id === backup.id))
  const clusters = new Set([clusterId, ...noted.map(backup => backup.clusterId)])
  return all.filter(backup => clusters.has(backup.clusterId))
}

async function* warningsAbout (cluster: DescribedCluster, options: BackupOptions): AsyncGenerator<string> {
  const { source, store, io, excluded = [] } = options
  if (Math.abs(cluster.wallMs - io.clock.wallMs()) > skewMsMax) {
    const [own, theirs] = [io.clock.wallMs(), cluster.wallMs].map(ms => new Date(ms).toISOString())
    yield `this machine's clock shows ${own}, and the broker's ${theirs}; the backup gets the broker's time`
  }
  const ofStore = cluster.notes.findLast(note => note.store === hashOf(store))
  const note = ofStore ?? cluster.notes.findLast(note => note.store === '')
  if (note !== undefined && (await predecessorsIn(store, cluster)).length === 0) {
    yield `${store.url} holds no backup of this cluster, although backup ${note.id} was written ` +
      `${ofStore ? 'there' : 'to this or another store'}; unless the store is new, check that its disk is mounted`
  }
  // An import reports unknown names itself, because it can tell them from hidden topics.
  if (source.kafka !== undefined) return
  for (const name of excluded) {
    if (!cluster.partitions.some(({ topic }) => topic === name)) {
      yield `there is no topic ${name} to exclude`
      continue
    }
    const count = await source.countSchedules(name)
    if (count === 0) continue
    yield `excluding ${name} also leaves out its schedules${
      count === undefined ? ', if it has any' : ` (${count})`
    }; ` +
      'set them again after a restore'
  }
}
