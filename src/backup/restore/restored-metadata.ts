/** Adapts a backup's metadata to the brokers that restore it. Every founder computes the same result. */
import {
  type Assignment,
  MetadataState,
  type MetadataTables,
  targetOf,
  type TopicState
} from '../../actors/controller/metadata/state.ts'
import type { Manifest } from '../../backup/manifest.ts'
import { sha256Of } from '../../storage/objects/objects.ts'
import { bytesOf } from '../../backup/manifest-objects.ts'
import type { Founder } from '../../base/address.ts'
import type { MemberId, TopicId } from '../../base/ids.ts'
import { longestRegistered } from '../../config/agreed-retention.ts'
import { allBrokers, isThrottledReplicas } from '../../config/replication-rates.ts'
import { internalConfig, internalReplicas, isInternal, jobsTopic } from '../../protocol/domain/internal-topics.ts'
import { placeMissing } from '../../protocol/domain/placement/planner.ts'
import { newLevel } from '../../protocol/domain/versions.ts'

/**
 * Returns how many producer ids and job ids a restore skips, because programs may hold ids issued after the backup.
 * They may also hold those of another restore of it, so the new data folders add a random number below 2⁴⁰.
 */
export const skippedIds = (founders: readonly Founder[]): number =>
  2 ** 32 + Number.parseInt(sha256Of(founders.map(({ directoryId }) => directoryId)).slice(0, 10), 16)

/** Creates the job queue if the backup predates it, because only its log can record that job ids are skipped. */
export function addJobQueue (state: MetadataState, founders: readonly Founder[], { id }: Manifest): void {
  const { name, partitions } = jobsTopic
  if (state.topicByName(name) !== undefined) return
  const replicas = founders.slice(0, internalReplicas).map(({ member }) => member)
  state.apply({
    kind: 'topic-created',
    name,
    id: sha256Of([id, name]).slice(0, 32) as TopicId,
    partitions,
    replicas: replicas.length,
    config: internalConfig(jobsTopic),
    assignments: [replicas]
  })
}

/** Replaces the brokers and all that names them. Topics, slots, users, ACLs, quotas, silences and retention stay. */
export function restoredMetadata (
  saved: MetadataTables,
  founders: readonly Founder[],
  manifest: Manifest
): MetadataTables {
  const { id, createdMs, origin } = manifest
  // The founders register themselves once they run, as in any new cluster.
  const { brokers, members, names } = new MetadataState(founders).tables()
  const defaults = saved.brokerConfigs?.[allBrokers]
  const restoredRetention = longestRegistered(saved.brokers)
  const topics = saved.topics.filter(({ id }) => !manifest.deletedIds?.includes(id))
  const assignments = placed(topics, founders)
  // Nobody has chosen the lower number, so such a topic grows again with the cluster.
  const losesReplicas = ({ partitions }: TopicState): boolean =>
    saved.featureLevel >= newLevel && partitions.some(one => targetOf(one).length > founders.length)
  return {
    ...saved,
    brokers,
    members,
    names,
    ...saved.movePlan && { movePlan: undefined },
    ...saved.storeNotes && { storeNotes: undefined },
    brokerConfigs: defaults === undefined ? {} : { [allBrokers]: defaults },
    ...Object.keys(restoredRetention).length > 0 && { restoredRetention },
    originId: saved.originId ?? manifest.clusterId,
    producerIdEnd: saved.producerIdEnd + skippedIds(founders),
    // The saved metadata knows only the backup before this one.
    ...origin === 'cluster' && { lastBackup: { id, createdMs, bytes: bytesOf(manifest) } },
    topics: topics.map((topic, index) => ({
      ...topic,
      config: Object.fromEntries(
        Object.entries(topic.config).filter(([name, value]) => !isThrottledReplicas(name) || value === '*')
      ),
      partitions: assignments[index]!,
      ...!isInternal(topic) && losesReplicas(topic) && { hasChosenReplicas: false }
    }))
  }
}

/** Places the partitions like those of new topics. One that was being moved gets as many replicas as its target had. */
function placed (topics: MetadataTables['topics'], founders: readonly Founder[]): Assignment[][] {
  const plan = placeMissing({
    brokers: founders.map(({ member, rack = null }) => ({ id: member, rack, state: 'live', bytes: 0 })),
    topics: topics.map(({ partitions }) => ({
      partitions: partitions.map(saved => ({ replicas: [], wanted: Math.min(targetOf(saved).length, founders.length) }))
    }))
  }) as MemberId[][][]
  return plan.map(partitions =>
    partitions.map(replicas => {
      return { initial: replicas, departed: [], replicas, adding: [], removing: [], origin: null, generation: 0 }
    })
  )
}
