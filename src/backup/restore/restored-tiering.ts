/** Decides which topics of a restored cluster are tiered, and opens the stores for their history. */
import type { MetadataTables } from '../../actors/controller/metadata/state.ts'
import type { Archives } from '../../backup/archives.ts'
import { BackupError } from '../../storage/objects/backup-error.ts'
import { spansOf } from '../../backup/history.ts'
import { isCut, type Manifest } from '../../backup/manifest.ts'
import type { Store } from '../../storage/objects/store.ts'
import type { Logger } from '../../base/logging/logger.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { archiveUrlOf, generationKey, generationOf, isTiered, tieringSetting } from '../../config/tiering.ts'
import type { Membership } from '../../net/discovery/membership.ts'
import { RestoredHistory } from './restored-history.ts'

export interface TieringOptions {
  readonly config: BrokerConfig
  readonly membership: Membership
  readonly store: Store
  readonly archives: Archives
  readonly manifest: Manifest
  readonly logger: Logger
}

/** A founder that has an archive announces this among its defaults for topics, so that all founders decide alike. */
export const hasArchiveKey = 'archive.store'

const remedy = 'set restore.archive to the place of that archive, or to an empty folder if it is lost'

/** @throws BackupError  if this broker needs an archive and has none */
export async function planTiering (
  saved: MetadataTables,
  { config, manifest, membership, store, archives, logger }: TieringOptions
): Promise<{ readonly tables: MetadataTables, readonly history?: RestoredHistory }> {
  const generations = new Map<string, number>()
  for (const { topicId, history } of manifest.partitions.filter(copy => spansOf(copy).length > 0)) {
    generations.set(topicId, Math.max(generations.get(topicId) ?? 0, history!.generation))
  }
  // The metadata of a repair or salvage may be older than the extents.
  const topics = saved.topics.map(topic => {
    const generation = generations.get(topic.id) ?? 0
    const tiering = { 'cleanup.policy': 'delete', [tieringSetting]: 'true', [generationKey]: String(generation) }
    return generation > generationOf(topic.config) ? { ...topic, config: { ...topic.config, ...tiering } } : topic
  })
  const tiered = topics.filter(topic => isTiered(topic.config))
  if (tiered.length === 0) return { tables: saved }
  const [url, names] = [archiveUrlOf(config), tiered.map(({ name }) => name).join(', ')]
  const founders = membership.metadataInitialVoters
  const hasArchive = founders.length === 1
    ? url !== undefined
    : founders.some(({ topicDefaults = {} }) => hasArchiveKey in topicDefaults)
  if (!hasArchive && !tiered.some(({ id }) => generations.has(id))) {
    logger.warn({}, `these topics are restored without tiered storage, because archive.store is not set: ${names}`)
    return { tables: { ...saved, topics: topics.map(withoutTiering) } }
  }
  if (url === undefined) {
    throw new BackupError(
      'rejected',
      `backup ${manifest.id} has tiered topics (${names}); set archive.store to a store that all brokers share`
    )
  }
  const archive = await archives.get(url, true)
  async function* originals (recorded: string | undefined) {
    yield archive
    if (config.restoreArchive === '') yield* archives.ifPresent(recorded, remedy)
    else yield await archives.get(config.restoreArchive)
  }
  // A cut knows of all earlier deletions, whereas a survivor may have missed some.
  const deletedSinceMs = isCut(manifest) ? manifest.createdMs : 0
  const sources = { store, clusterId: manifest.clusterId, archives: originals, deletedSinceMs }
  const history = new RestoredHistory({ manifest, sources, archive, clusterId: membership.clusterId })
  return { tables: { ...saved, topics }, history }
}

function withoutTiering (topic: MetadataTables['topics'][number]): typeof topic {
  const { [tieringSetting]: _, ...config } = topic.config
  return { ...topic, config }
}
