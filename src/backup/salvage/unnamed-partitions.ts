/**
 * Fits the recovered metadata to the recovered partitions. The metadata is a log of its own, so it may have lost the
 * creation of a topic whose messages have survived.
 */
import { type MetadataState, targetOf } from '../../actors/controller/metadata/state.ts'
import type { AssembledLog, Sources } from '../../backup/assembly/assembler.ts'
import { keyOf, metadataName } from '../../backup/assembly/holdings.ts'
import { type Loss, metadataLog } from '../../backup/losses.ts'
import type { Manifest } from '../../backup/manifest.ts'
import type { MemberId } from '../../base/ids.ts'
import { generationKey, generationOf, tieringSetting } from '../../config/tiering.ts'
import { internalConfig, internalReplicas, internalTopic } from '../../protocol/domain/internal-topics.ts'
import { idOf, listArchivedTopics } from './archived-topics.ts'

/** A restore keeps only the number of these replicas. */
const replicas = Array.from({ length: internalReplicas }, (_, index) => index + 1 as MemberId)
const keepAll = { 'cleanup.policy': 'delete', 'retention.ms': '-1', 'retention.bytes': '-1' }

export function fitTopics (
  state: MetadataState,
  { winner, candidates }: AssembledLog,
  { choices, warn }: Sources,
  backup: Manifest | undefined
): Loss[] {
  const losses: Loss[] = []
  const logs = choices.flatMap(holdings => [...holdings.values()]).filter(({ copy }) =>
    keyOf(copy) !== keyOf(metadataName)
  )
  // A source whose newer metadata is lost still knows the names of its partitions. The newest name of a topic counts.
  const newer = candidates.slice(0, winner && candidates.indexOf(winner)).filter(candidate =>
    candidate.state === undefined
  ).map((
    { chosen }
  ) => chosen.source)
  const named = newer.toReversed().flatMap(one =>
    logs.filter(({ source, copy }) => source === one && copy.topic !== '')
  )
  const ids = new Map(named.map(({ copy }) => [copy.topic, copy.topicId]))
  const newNames = new Map(Array.from(ids, ([name, id]) => [id, name]))
  const listsAll = newer.some(({ kind }) => kind === 'backup') && backup?.origin === 'cluster'
  const deletedIds = winner?.chosen.source.kind === 'backup' ? backup?.deletedIds : undefined
  for (const { id, name } of [...state.topics.values()]) {
    const isDeleted = !newNames.has(id) && (ids.has(name) || (listsAll && !backup.excluded.includes(name)))
    if (isDeleted || deletedIds?.includes(id) === true) state.apply({ kind: 'topic-deleted', id })
  }
  for (const [id, found] of Map.groupBy(logs.map(({ copy }) => copy), ({ topicId }) => topicId)) {
    const count = found.reduce((count, { partition }) => Math.max(count, partition + 1), 0)
    const known = state.topics.get(id)?.partitions
    if (known !== undefined) {
      const assignments = Array.from({ length: count - known.length }, () => targetOf(known[0]!))
      state.apply({ kind: 'partitions-added', id, assignments })
      continue
    }
    const oldName = found.find(({ topic }) => topic !== '')?.topic
    const internal = internalTopic(oldName ?? '')
    const knownName = internal?.name ?? newNames.get(id)
    const name = knownName ?? `salvaged-${id}`
    // If only older metadata names a user's topic, that topic has been deleted.
    const isDeleted = oldName !== undefined && knownName === undefined
    if (isDeleted || state.topicByName(name) !== undefined) continue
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
    if (knownName === undefined) warn(`the name and settings of a topic are lost; it is restored as ${name}`)
    if (internal === undefined) {
      losses.push({ kind: 'newest', ...metadataLog, text: `the settings of ${name}, which now keeps all messages` })
    }
  }
  return losses
}

/**
 * Adds the topics, partitions and generations that the archive has got since the backup from which the metadata comes.
 * Any others may have been deleted or undone by a rollback, so they are only listed.
 */
export async function fitArchivedTopics (
  state: MetadataState,
  { winner }: AssembledLog,
  { archive, warn }: Sources,
  clusterId: string
): Promise<Loss[]> {
  const losses: Loss[] = []
  const source = winner?.chosen.source
  const archived = archive === undefined ? [] : await listArchivedTopics(archive.store, `${clusterId}/`, warn)
  // The archive does not know the number of replicas, but no topic had more than there were brokers.
  const assumed = state.brokers.size === 0 ? replicas : replicas.slice(0, state.brokers.size)
  for (const found of archived.toReversed()) {
    const { topicId: id, partitions, described } = found
    const [known, generation] = [state.topics.get(id), found.generations.at(-1)!]
    const added = partitions - (known?.partitions.length ?? 0)
    const isNewer = generation > generationOf(known?.config ?? {})
    if (found.ended !== undefined || (added <= 0 && !isNewer)) continue
    const name = known?.name ?? described?.topic
    // A bucket dates its objects in whole seconds.
    if (name === undefined || source?.kind !== 'backup' || found.modifiedMs + 1000 < source.createdMs) {
      const text = `it does not know all that the archive has of ${name ?? 'a topic'}; replay ${idOf(found)} from there`
      losses.push({ kind: 'newest', ...metadataLog, text })
      continue
    }
    const tiering = { 'cleanup.policy': 'delete', [tieringSetting]: 'true', [generationKey]: String(generation) }
    const config = { ...described?.config ?? known?.config, ...tiering }
    const assignments = Array.from(
      { length: added },
      () => known === undefined ? assumed : targetOf(known.partitions[0]!)
    )
    if (known === undefined) {
      const predecessor = state.topicByName(name)
      if (predecessor !== undefined) {
        const earlier = archived.find(({ topicId }) => topicId === predecessor.id)
        const places = earlier === undefined ? '' : `${idOf(earlier)} from the archive, which may have more than `
        warn(`${name} was deleted and created again; for the earlier topic, replay ${places}backup ${source.name}`)
        state.apply({ kind: 'topic-deleted', id: predecessor.id })
      }
      state.apply({ kind: 'topic-created', name, id, partitions, replicas: assumed.length, config, assignments })
      continue
    }
    state.apply({ kind: 'partitions-added', id, assignments })
    if (isNewer) state.apply({ kind: 'topic-config-changed', id, config })
  }
  return losses
}
