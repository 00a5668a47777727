/** Reads the groups of all types with their offsets. */
import { groupsTopic } from '../../../domain/internal-topics.ts'
import { describeShareGroupOffsets } from '../../../protocol/apis/describe-share-group-offsets.ts'
import { listGroups } from '../../../protocol/apis/list-groups.ts'
import { offsetFetch } from '../../../protocol/apis/offset-fetch.ts'
import { BackupError } from '../../backup-error.ts'
import { checkCode, type KafkaPort } from '../kafka-port.ts'
import type { KafkaTopic } from '../topics.ts'
import { assignmentsOf } from './assignments.ts'
import { leadersOf, listFromAll } from './coordinators.ts'
import { checkRight, inParts, someNames } from './requests.ts'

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
  /** Whether a member is assigned an imported topic. It is looked up only if some topic is excluded. */
  readonly isAssigned: boolean
  /** In the order of topics and partitions. */
  readonly offsets: readonly GroupOffset[]
}

type Row =
  { readonly index: number, readonly errorCode: number } &
  (
    { readonly committedOffset: number, readonly metadata: string | null } | { readonly startOffset: number }
  )
interface Fetched {
  readonly groupId: string
  readonly errorCode: number
  readonly topics: ReadonlyArray<{ readonly name: string, readonly partitions: readonly Row[] }>
}

/** Returns the groups in the order of their ids, with their offsets in these topics. */
export async function readGroups (
  port: KafkaPort,
  topics: readonly KafkaTopic[],
  hasExclusions: boolean
): Promise<KafkaGroup[]> {
  const counts = new Map(topics.map(({ name, partitions }) => [name, partitions.length]))
  const all = await port.retrying(
    'list the groups',
    async () => await listFromAll(port, { topic: groupsTopic.name, describe: committedOffsets, list })
  )
  return all.sort((a, b) => a.id < b.id ? -1 : 1)

  async function list (node: number): Promise<KafkaGroup[]> {
    const { errorCode, groups } = await port.request(node, listGroups, {}, { versions: [4, 5] })
    checkRight(errorCode, 'list the groups', 'Describe on the cluster')
    const ids = (isShare: boolean): string[] =>
      groups.filter(({ groupType }) => /^share$/i.test(groupType) === isShare).map(({ groupId }) => groupId)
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
    const assigned = await assignmentsOf(port, node, found.filter(({ hasMembers }) => hasExclusions && hasMembers))
    return found.map(group => ({
      ...group,
      isAssigned: assigned.get(group.id)?.some(name => counts.has(name)) === true
    }))
  }

  async function committedOffsets (node: number, ids: string[]): Promise<readonly Fetched[]> {
    const groups = ids.map(groupId => ({ groupId, topics: null }))
    return (await port.request(node, offsetFetch, { groups }, { versions: [8, 9] })).groups
  }

  async function startOffsets (node: number, ids: string[]): Promise<readonly Fetched[]> {
    if (await port.versionOf(node, describeShareGroupOffsets) === undefined) {
      const text = `only Kafka 4.1 or later reports the offsets of share groups; upgrade it, or delete ${
        someNames(ids)
      }`
      throw new BackupError('rejected', text)
    }
    // Kafka reports -1 and no error if it cannot reach a share coordinator.
    await leadersOf(port, '__share_group_state')
    const groups = ids.map(groupId => ({ groupId, topics: null }))
    return (await port.request(node, describeShareGroupOffsets, { groups })).groups
  }
}

function offsetsOf ({ groupId, topics }: Fetched, partitionCounts: ReadonlyMap<string, number>): GroupOffset[] {
  return topics.toSorted((a, b) => a.name < b.name ? -1 : 1).flatMap(({ name: topic, partitions }) =>
    partitions.filter(({ index }) => index < (partitionCounts.get(topic) ?? 0)).map(row => {
      checkCode(row.errorCode, `read the offset of the group ${groupId} in ${topic}-${row.index}`)
      return 'startOffset' in row
        ? { topic, partition: row.index, offset: row.startOffset, metadata: '' }
        : { topic, partition: row.index, offset: row.committedOffset, metadata: row.metadata ?? '' }
    }).sort((a, b) => a.partition - b.partition)
  )
}
