/**
 * Adds the salvaged partitions that the salvaged metadata does not name. The metadata is a log of its own, so it may
 * have lost the creation of a topic whose messages have survived.
 */
import { type MetadataState, targetOf } from '../../actors/controller/metadata/state.ts'
import type { PartitionCopy } from '../../backup/manifest.ts'
import type { MemberId } from '../../base/ids.ts'
import { internalConfig, internalReplicas, internalTopic } from '../../domain/internal-topics.ts'

/** A restore keeps only the number of these replicas. */
const replicas = Array.from({ length: internalReplicas }, (_, index) => index + 1 as MemberId)
const keepAll = { 'retention.ms': '-1', 'retention.bytes': '-1' }

export function addUnnamedPartitions (
  state: MetadataState,
  copies: readonly PartitionCopy[],
  warn: (text: string) => void
): void {
  for (const [id, found] of Map.groupBy(copies, ({ topicId }) => topicId)) {
    const count = found.reduce((count, { partition }) => Math.max(count, partition + 1), 0)
    const known = state.topics.get(id)?.partitions
    if (known !== undefined) {
      const assignments = Array.from({ length: count - known.length }, () => targetOf(known[0]!))
      state.apply({ kind: 'partitions-added', id, assignments })
      continue
    }
    const oldName = found.find(({ topic }) => topic !== '')?.topic
    const internal = internalTopic(oldName ?? '')
    const name = internal?.name ?? `salvaged-${id}`
    // If only older metadata names a user's topic, that topic has been deleted.
    if ((oldName !== undefined && internal === undefined) || state.topicByName(name) !== undefined) continue
    const partitions = internal?.partitions ?? count
    state.apply({
      kind: 'topic-created',
      name,
      id,
      partitions,
      replicas: replicas.length,
      config: internal === undefined ? keepAll : internalConfig(internal),
      assignments: Array.from({ length: partitions }, () => replicas)
    })
    if (internal === undefined) warn(`the name and settings of a topic are lost; it is restored as ${name}`)
  }
}
