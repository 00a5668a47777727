/** Reads the groups of all types with their offsets. */
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { groupsTopic } from '../../../protocol/domain/internal-topics.ts'
import { describeShareGroupOffsets } from '../../../protocol/apis/describe-share-group-offsets.ts'
import { listGroups } from '../../../protocol/apis/list-groups.ts'
import { offsetFetch } from '../../../protocol/apis/offset-fetch.ts'
import { BackupError } from '../../../storage/objects/backup-error.ts'
import { checkCode, type KafkaIo } from '../kafka-io.ts'
import type { KafkaTopic } from '../topics.ts'
import { assignmentsOf } from './assignments.ts'
import { leadersOf, listFromAll } from './coordinators.ts'
import { checkRight, inParts, someNames } from './requests.ts'
import { checkUnstarted, shareTopic } from './share-log.ts'

export interface GroupOffset {
  readonly topic: string
  readonly partition: number
  /** The committed offset, or a share group's start offset. It is -1 if Kafka reports none. */
  readonly offset: number
  readonly metadata: string
}

export interface KafkaGroup {
  readonly id: string
  /** `classic`, `consumer`, `share` or `streams`. */
  readonly type: string
  readonly protocolType: string
  readonly hasMembers: boolean
  /** Whether a member reads an imported topic. It is false unless {@link GroupLookups} asks for it. */
  readonly isAssigned: boolean
  /** Whether an open transaction holds an offset in an imported topic. It too is looked up only on demand. */
  readonly isCommitting: boolean
  /** In the order of topics and partitions. */
  readonly offsets: readonly GroupOffset[]
}

/** What an import must know about the groups if other clients may still be running. */
export type GroupLookups = Readonly<Record<'assignments' | 'commits' | 'awaitsRebalances', boolean>>

type Entry =
  { readonly index: number, readonly errorCode: number } &
  (
    { readonly committedOffset: number, readonly metadata: string | null } | { readonly startOffset: number }
  )
interface Fetched {
  readonly groupId: string
  readonly errorCode: number
  readonly topics: ReadonlyArray<{ readonly name: string, readonly partitions: readonly Entry[] }>
}

/** Returns the groups in the order of their ids, with their offsets in these topics. */
export async function readGroups (
  io: KafkaIo,
  topics: readonly KafkaTopic[],
  lookups: GroupLookups
): Promise<KafkaGroup[]> {
  const counts = new Map(topics.map(({ name, partitions }) => [name, partitions.length]))
  const topicIds = new Map(topics.map(({ name, topicId }) => [name, topicId]))
  const describe = async (node: number, ids: string[]) =>
    (await committedOffsets(node, ids)).map(({ groupId: id, errorCode }) => ({ id, errorCode }))
  return await io.retrying('list the groups', async () => {
    const all = await listFromAll(io, { topic: groupsTopic.name, describe, list })
    const unstarted = all.filter(({ type }) => type === 'share').flatMap(({ id, offsets }) =>
      offsets.filter(({ offset }) => offset < 0).map(one => ({ ...one, id, topicId: topicIds.get(one.topic)! }))
    )
    await checkUnstarted(io, unstarted)
    return all.sort((a, b) => a.id < b.id ? -1 : 1)
  })

  async function list (node: number): Promise<KafkaGroup[]> {
    const { errorCode, groups } = await io.request(node, listGroups, {}, { versions: [4, 5] })
    checkRight(errorCode, 'list the groups', 'Describe on the cluster')
    const ids = (isShare: boolean): string[] =>
      groups.filter(({ groupType }) => /^share$/i.test(groupType) === isShare).map(({ groupId }) => groupId)
    // This precedes the offsets, which then show a transaction that commits in between.
    const committing = new Set<string>()
    for (const id of lookups.commits ? ids(false) : []) if (await isCommitting(node, id)) committing.add(id)
    const fetched = [
      ...await inParts(ids(false), part => committedOffsets(node, part)),
      ...await inParts(ids(true), part => startOffsets(node, part))
    ]
    for (const [code, alike] of Map.groupBy(fetched, group => group.errorCode)) {
      const action = `read the offsets of the group ${someNames(alike.map(({ groupId }) => groupId))}`
      checkRight(code, action, 'Describe on every group')
    }
    const offsets = new Map(fetched.map(group => [group.groupId, offsetsOf(group, counts)]))
    const found = groups.map(({ groupId, groupType, groupState, protocolType }) => ({
      id: groupId,
      type: groupType.toLowerCase() || 'classic',
      protocolType,
      hasMembers: !/^(empty|dead)$/i.test(groupState),
      offsets: offsets.get(groupId)!
    }))
    const active = found.filter(({ hasMembers }) => lookups.assignments && hasMembers)
    const withOffsets = new Set(fetched.filter(group => group.topics.length > 0).map(({ groupId }) => groupId))
    const assigned = await assignmentsOf(io, node, active, id => {
      // The offsets of a group already show what it reads. Without any, it may read every topic.
      if (withOffsets.has(id)) return []
      return lookups.awaitsRebalances ? undefined : [...counts.keys()]
    })
    return found.map(group => ({
      ...group,
      isCommitting: committing.has(group.id),
      isAssigned: assigned.get(group.id)?.some(name => counts.has(name)) === true
    }))
  }

  async function committedOffsets (node: number, ids: string[]): Promise<readonly Fetched[]> {
    const groups = ids.map(groupId => ({ groupId, topics: null }))
    return (await io.request(node, offsetFetch, { groups }, { versions: [8, 9] })).groups
  }

  /** Names every partition, because Kafka would otherwise leave out those whose first commit is pending. */
  async function isCommitting (node: number, groupId: string): Promise<boolean> {
    const named = topics.map(({ name, partitions }) => ({ name, partitionIndexes: partitions.map(one => one.index) }))
    const request = { groups: [{ groupId, topics: named }], requireStable: true }
    const group = (await io.request(node, offsetFetch, request, { versions: [8, 9] })).groups[0]!
    checkRight(group.errorCode, `read the offsets of the group ${someNames([groupId])}`, 'Describe on every group')
    return group.topics.some(one => one.partitions.some(entry => entry.errorCode === ErrorCode.UNSTABLE_OFFSET_COMMIT))
  }

  async function startOffsets (node: number, ids: string[]): Promise<readonly Fetched[]> {
    if (await io.versionOf(node, describeShareGroupOffsets) === undefined) {
      const text = `only Kafka 4.1 or later reports the offsets of share groups; upgrade it, or delete ${
        someNames(ids)
      }`
      throw new BackupError('rejected', text)
    }
    // This names a missing coordinator at once, whereas Kafka would try it for half a minute.
    await leadersOf(io, shareTopic)
    const groups = ids.map(groupId => ({ groupId, topics: null }))
    return (await io.request(node, describeShareGroupOffsets, { groups })).groups
  }
}

function offsetsOf ({ groupId, topics }: Fetched, partitionCounts: ReadonlyMap<string, number>): GroupOffset[] {
  return topics.toSorted((a, b) => a.name < b.name ? -1 : 1).flatMap(({ name: topic, partitions }) =>
    partitions.filter(({ index }) => index < (partitionCounts.get(topic) ?? 0)).map(entry => {
      checkCode(entry.errorCode, `read the offset of the group ${groupId} in ${topic}-${entry.index}`)
      return 'startOffset' in entry
        ? { topic, partition: entry.index, offset: entry.startOffset, metadata: '' }
        : { topic, partition: entry.index, offset: entry.committedOffset, metadata: entry.metadata ?? '' }
    }).sort((a, b) => a.partition - b.partition)
  )
}
