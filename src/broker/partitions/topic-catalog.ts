/** Lets the group coordinators read their thread's copies of the metadata and the ACLs. */
import type { TopicCatalog } from '../../actors/coordinator/groups/assigned/topic-index.ts'
import { longestOffsetsMs } from '../../config/agreed-retention.ts'
import { Operation, ResourceType } from '../../protocol/domain/acl.ts'
import { isInternal } from '../../protocol/domain/internal-topics.ts'
import type { Gateway } from '../../net/gateway/gateway.ts'

/** @param current  returns the thread's network actor, which is replaced when it restarts */
export function topicCatalog (current: () => Gateway | undefined): TopicCatalog {
  return {
    revision: () => current()?.metadata.ready === true ? current()!.metadata.revision : undefined,
    topics: () =>
      [...current()!.metadata.topics()].filter(topic => !isInternal(topic))
        .map(({ id, name, partitions }) => ({ id, name, partitionCount: partitions.length })),
    nameOf: topicId => current()?.metadata.byId(topicId)?.name,
    leaderOf: (topicId, partition) => {
      const image = current()?.metadata.byId(topicId)?.partitions[partition]
      return `${image?.leader}/${image?.thread}`
    },
    // A lower retention takes effect once the last broker has restarted with it, or has been removed.
    offsetsRetentionMs: () => {
      const metadata = current()?.metadata
      if (metadata?.ready !== true) return Infinity
      return longestOffsetsMs(metadata.cluster.brokers)
    },
    featureLevel: () => current()?.metadata.cluster.featureLevel ?? 0,
    aclVersion: () => current()?.security?.tables.version ?? 0,
    canDecide: caller => current()!.rights?.restricts(caller) !== true || current()!.security!.isCurrent,
    mayDescribe: (caller, topic) =>
      current()!.rights?.shows(caller, Operation.Describe, ResourceType.Topic, topic) !== false
  }
}
