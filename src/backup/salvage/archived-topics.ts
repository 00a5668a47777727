/** Finds topics in an archive alone, by the names of its objects and by its manifests. */
import { ArchivedPartition } from '../../backup/archived-partition.ts'
import { lostHistory } from '../../backup/history.ts'
import type { Loss } from '../../backup/losses.ts'
import { type PartitionCopy, snapshotBounds } from '../../backup/manifest.ts'
import type { StoredTopic } from '../../backup/replay/replay.ts'
import type { Term, TopicId } from '../../base/ids.ts'
import { forEach } from '../../base/overlap.ts'
import { formatBytes } from '../../base/text/units.ts'
import { tieringSetting } from '../../config/tiering.ts'
import { generationFolder, partitionFolder, type TopicManifest } from '../../protocol/domain/archive.ts'
import { internalReplicas } from '../../protocol/domain/internal-topics.ts'
import { type RecordedDeletion, readArchiveManifests } from '../../storage/objects/archive-manifests.ts'
import { BackupError, ifDamaged, SeveralCauses } from '../../storage/objects/backup-error.ts'
import { EndMarks } from '../../storage/objects/end-marks.ts'
import type { Store } from '../../storage/objects/store.ts'
import { foreignReason } from './forks.ts'
import { chainExtents } from './extent-chain.ts'

export interface ArchivedTopic {
  readonly clusterId: string
  readonly topicId: TopicId
  /** Those that have chunks, in ascending order. */
  generations: number[]
  partitions: number
  bytes: number
  /** The date of the last upload. */
  modifiedMs: number
  /** Undefined if only version 0.5.0 has archived the topic. */
  described?: TopicManifest | undefined
  /** Set if its last generation has ended. */
  ended?: RecordedDeletion | undefined
}

const [topicsAtOnce, choicesMax] = [8, 100]

export const idOf = ({ clusterId, topicId }: ArchivedTopic): string => `${clusterId}/${topicId}`

/**
 * Returns the topics that have chunks, the one with the latest upload first.
 * @param cluster  its folder, or '' for all
 */
export async function listArchivedTopics (
  archive: Store,
  cluster: string,
  warn: (text: string) => void
): Promise<ArchivedTopic[]> {
  const topics = new Map<string, ArchivedTopic>()
  for await (const { name, bytes, modifiedMs } of archive.list(cluster)) {
    const [, id, generation, partition] = /^([\w-]+\/[\da-f]{32})-(\d+)\/(\d{1,5})\/[^/]+\.log$/.exec(name) ?? []
    if (id === undefined) continue
    const [clusterId, topicId] = id.split('/') as [string, TopicId]
    const topic = topics.get(id) ?? { clusterId, topicId, generations: [], partitions: 0, bytes: 0, modifiedMs }
    topics.set(id, topic)
    topic.generations = [...new Set([...topic.generations, Number(generation)])].sort((a, b) => a - b)
    topic.partitions = Math.max(topic.partitions, Number(partition) + 1)
    topic.bytes += bytes
    topic.modifiedMs = Math.max(topic.modifiedMs, modifiedMs)
  }
  await forEach([...topics.values()], topicsAtOnce, async topic => {
    for (const generation of topic.generations) {
      const read = async (part: string) =>
        await readArchiveManifests(archive, `${topic.clusterId}/`, generationFolder(topic.topicId, generation) + part)
          .catch(ifDamaged(({ message }) => warn(message)))
      topic.described = (await read('topic/'))?.[0]?.described ?? topic.described
      topic.ended = (await read('all/'))?.[0]?.ended
    }
    topic.partitions = Math.max(topic.partitions, topic.described?.partitions ?? 0)
  })
  return [...topics.values()].sort((a, b) => b.modifiedMs - a.modifiedMs)
}

/**
 * @param id  `CLUSTER/TOPIC_ID` or a topic's id, which then decides in place of the name
 * @param ownCluster  the id of the running cluster, which the choices mark
 * @throws BackupError  with the choices, unless exactly one topic fits
 */
export async function findArchivedTopic (
  archive: Store,
  name: string,
  id: string | undefined,
  warn: (text: string) => void,
  ownCluster?: string
): Promise<ArchivedTopic> {
  const cluster = id?.slice(0, id.indexOf('/') + 1) ?? ''
  const topicId = id?.slice(cluster.length).replaceAll('-', '')
  const all = await listArchivedTopics(archive, cluster, warn)
  const fitting = all.filter(one => id === undefined ? one.described?.topic === name : one.topicId === topicId)
  if (fitting.length === 1) return fitting[0]!
  if (all.length === 0) throw new BackupError('notFound', `${archive.url}/${cluster} holds no archived messages`)
  const [problem, count, choices] = fitting.length > 1
    ? ['usage', 'several topics', fitting] as const
    : ['notFound', 'no topic', all] as const
  const lines = choices.slice(0, choicesMax).map(one => describe(one, ownCluster))
  throw new SeveralCauses(
    problem,
    `${archive.url} knows ${count} as ${id ?? name}; put one of these ids after "replay"`,
    [...lines, ...choices.length > choicesMax ? ['and older ones'] : []]
  )
}

function describe (topic: ArchivedTopic, ownCluster: string | undefined): string {
  const { described, ended, partitions, bytes, modifiedMs } = topic
  const time = new Date(modifiedMs).toISOString().slice(0, 16).replace('T', ' ')
  return `${idOf(topic)} ${described?.topic ?? '(name unknown)'}${ended?.reason === 'topic' ? ' (deleted)' : ''}: ` +
    `${formatBytes(bytes)} in ${partitions} partition${partitions === 1 ? '' : 's'}, last upload ${time} UTC` +
    (topic.clusterId === ownCluster ? ' (this cluster)' : '')
}

/**
 * Describes a topic for a replay, like a backup that has left all messages in the archive. Absent offsets before
 * or after the uploads get only a warning, because an intact archive lacks some too.
 */
export async function asStoredTopic (
  archive: Store,
  found: ArchivedTopic,
  skipsDeleted: boolean,
  warn: (text: string) => void
) {
  const { clusterId, topicId, generations, partitions, described } = found
  const [copies, losses]: [PartitionCopy[], Loss[]] = [[], []]
  const marks = await EndMarks.read(archive, `${clusterId}/`, generationFolder(topicId, generations.at(-1)!))
  const absent: string[] = []
  let hasDeleted = false
  for (let partition = 0; partition < partitions; partition++) {
    const name = { topic: described?.topic ?? topicId, topicId, partition }
    let skippedEnd = 0
    const noteAbsent = (from: number, end: number): void => {
      const start = Math.max(from, skippedEnd)
      if (start < end) absent.push(`${start} to ${end - 1} of partition ${partition}`)
    }
    // A generation begins with what was still on the disks, which the previous one may have too.
    let reached = 0
    for (const generation of generations) {
      const folder = new ArchivedPartition(archive, clusterId, name, generation)
      const { rows: extents, foreign } = await chainExtents(folder, reached)
      losses.push(...lostHistory(name, foreign, foreignReason))
      const deletedEnd =
        await folder.deletedEnd(extents).catch(skipsDeleted ? undefined : ifDamaged(({ message }) => warn(message))) ??
          0
      if (skipsDeleted) skippedEnd = deletedEnd
      if (extents.length === 0) continue
      // An index outlives the first of its chunks, and their removal is no loss.
      const stored = (await folder.objects()).reduce(
        (min, { isIndex, start }) => isIndex ? min : Math.min(min, start),
        deletedEnd
      )
      const [start, { end }] = [
        Math.max(reached, extents[0]!.row.start, skipsDeleted ? deletedEnd : stored),
        extents.at(-1)!.row
      ]
      hasDeleted ||= Math.max(reached, extents[0]!.row.start, stored) < Math.min(end, deletedEnd)
      if (start >= end) continue
      if (reached === 0) noteAbsent(0, start)
      else {
        losses.push(
          ...lostHistory(name, [{ start: reached, end: start }], 'have never reached the archive, or have left it')
        )
      }
      const history = { generation, store: archive.url, start, rows: extents }
      copies.push({ ...name, ...snapshotBounds(end, 0 as Term), state: noState, chunks: [], cleanEnd: 0, history })
      reached = end
    }
    noteAbsent(reached, marks.end(partitionFolder(topicId, generations.at(-1)!, partition), 'last'))
  }
  if (absent.length > 0) {
    warn(
      `the replay lacks the offsets ${absent.join(', ')}; ` +
        'they were deleted or lost, were never uploaded, or held no messages'
    )
  }
  const topic: StoredTopic = {
    partitionCount: partitions,
    replicas: internalReplicas,
    config: { ...described?.config, [tieringSetting]: 'true' },
    copies,
    outcomesOf: () => undefined,
    committing: async () => []
  }
  return { topic, losses, hasDeleted }
}

/** A replay reads no snapshot. */
const noState = { name: '', bytes: 0, sha256: '' }
