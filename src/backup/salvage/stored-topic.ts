/** Finds a topic in the backups of a store, for a replay. */
import { targetOf } from '../../actors/controller/metadata/state.ts'
import { BackupError, ifDamaged } from '../../storage/objects/backup-error.ts'
import { listBackups, type ListedBackup, readManifest } from '../../backup/catalog.ts'
import { archivedChunks, type Manifest, type PartitionCopy } from '../../backup/manifest.ts'
import { getObject } from '../../storage/objects/objects.ts'
import { checkPresent } from '../../backup/manifest-objects.ts'
import { outcomesOf } from '../apply-outcomes.ts'
import type { StoredTopic } from '../../backup/replay/replay.ts'
import type { Store } from '../../storage/objects/store.ts'
import { isInternal, transactionsTopic } from '../../protocol/domain/internal-topics.ts'
import { readCoordinator } from '../outcomes/coordinators.ts'
import { metadataEntries } from './stored-states.ts'
import { withInherited } from '../../config/cluster-defaults.ts'

/** How many of a cluster's older backups are searched for an earlier topic of the same name. */
const earlierBackupsMax = 100

const copiesOf = ({ partitions }: Manifest, name: string): PartitionCopy[] =>
  partitions.filter(({ topic }) => topic === name)

/**
 * Returns the newest backup that has the topic. The running cluster's own backups come first. Those of another cluster
 * are used only if no second one has the topic, as after a restore.
 */
export async function newestBackupWith (store: Store, name: string, clusterId: string): Promise<Manifest> {
  const clusters = Map.groupBy(await listBackups(store), backup => backup.clusterId)
  const hasTopic = (manifest: Manifest): boolean => copiesOf(manifest, name).length > 0
  const own = await findNewest(store, clusters.get(clusterId) ?? [], hasTopic)
  if (own !== undefined) return own
  clusters.delete(clusterId)
  const found = (await Array.fromAsync(clusters.values(), backups => findNewest(store, backups, hasTopic)))
    .filter(manifest => manifest !== undefined)
  if (found.length === 0) throw new BackupError('notFound', `no backup in ${store.url} has the topic ${name}`)
  if (found.length === 1) return found[0]!
  const choices = found.map(manifest => `${manifest.id} (cluster ${manifest.clusterId})`).join(', ')
  throw new BackupError('usage', `several other clusters had a topic ${name}; name one of the backups ${choices}`)
}

/**
 * Returns the newest backup of an earlier topic with this name. Producers often recreate a deleted topic, and later
 * backups then hold only the new one.
 */
export async function backupOfPredecessor (store: Store, newer: Manifest, name: string): Promise<string | undefined> {
  const { topicId } = copiesOf(newer, name)[0]!
  const older = (await listBackups(store)).filter(({ id, clusterId }) => clusterId === newer.clusterId && id < newer.id)
  const hasOther = (manifest: Manifest): boolean => copiesOf(manifest, name).some(copy => copy.topicId !== topicId)
  // This is only a hint, so a damaged older backup must not stop the replay.
  return (await findNewest(store, older.slice(-earlierBackupsMax), hasOther).catch(() => undefined))?.id
}

async function findNewest (
  store: Store,
  backups: readonly ListedBackup[],
  isWanted: (manifest: Manifest) => boolean
): Promise<Manifest | undefined> {
  let damage: BackupError | undefined
  for (const backup of backups.toReversed()) {
    const manifest = await readManifest(store, backup).catch(ifDamaged(error => {
      damage ??= error
    }))
    if (manifest === undefined || !isWanted(manifest)) continue
    if (damage === undefined) return manifest
    // The older backup may hold fewer messages, so the user must choose it.
    throw new BackupError('damaged', `${damage.message}; replay the older backup ${manifest.id} instead`)
  }
  if (damage !== undefined) throw damage
  return undefined
}

/** @throws BackupError  if the backup lacks the topic or one of its objects */
export async function storedTopic (store: Store, manifest: Manifest, name: string): Promise<StoredTopic> {
  const { state } = metadataEntries(await getObject(store, manifest.metadata)).machine
  const topic = state.topicByName(name)
  if (topic === undefined) throw new BackupError('notFound', `backup ${manifest.id} has no topic ${name}`)
  if (isInternal(topic)) {
    throw new BackupError('usage', `${name} is an internal topic, which only a restore brings back`)
  }
  const copies = copiesOf(manifest, name)
  if (copies.length === 0) throw new BackupError('notFound', `backup ${manifest.id} omits the messages of ${name}`)
  await checkPresent(
    store,
    manifest,
    copies.flatMap(copy => [...archivedChunks(copy), ...copy.chunks.filter(({ end }) => end > copy.logStart)])
  )
  let committing: Promise<number[]> | undefined
  return {
    partitionCount: topic.partitions.length,
    replicas: targetOf(topic.partitions[0]!).length,
    config: withInherited(topic.config, state),
    copies,
    outcomesOf: copy => outcomesOf(manifest, copy),
    committing: async () => await (committing ??= committingProducers(store, manifest))
  }
}

async function committingProducers (store: Store, manifest: Manifest): Promise<number[]> {
  const producers: number[] = []
  for (const copy of copiesOf(manifest, transactionsTopic.name)) {
    for (const [producerId, { phase, isCommit }] of await readCoordinator(store, copy)) {
      if (phase === 'ending' && isCommit) producers.push(producerId)
    }
  }
  return producers
}
