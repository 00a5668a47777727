/**
 * Builds the snapshots of the metadata and of the group coordinators from what an import has read. That needs the
 * actors' tables, which is why this folder is separate from `backup/kafka`.
 */
import { partitionsMax } from '../../actors/controller/options.ts'
import { groupConfigDefaults, partitionBytesMax } from '../../actors/coordinator/groups/group-config.ts'
import type { GroupEntry, SavedOffset } from '../../actors/coordinator/groups/group-entry.ts'
import { GroupTable } from '../../actors/coordinator/groups/group-table.ts'
import type { KafkaGroup } from '../../backup/kafka/state/groups.ts'
import type { MovedState, MovedTopic } from '../../backup/kafka/state/moved-state.ts'
import { type OnObstacle, refuse } from '../../backup/kafka/state/obstacles.ts'
import { snapshotBounds } from '../../backup/manifest.ts'
import type { CutPartition, Cut, LogSource } from '../../backup/source.ts'
import type { MemberId, Offset, Term, TopicId } from '../../base/ids.ts'
import { featureRange } from '../../protocol/domain/versions.ts'
import { groupPartition } from '../../protocol/domain/group-partition.ts'
import { groupsTopic, internalConfig, internalReplicas } from '../../protocol/domain/internal-topics.ts'
import { LogEntries } from '../../replication/replica/log-entries.ts'
import { securityLimits } from '../../security/tables.ts'
import { metadataEntries, replicaState } from '../salvage/stored-states.ts'
import { settingsByDefault } from '../../config/cluster-defaults.ts'
import { allBrokers } from '../../config/replication-rates.ts'

// A state machine's log starts at 1, so that a replica that is added later needs the snapshot.
const end = 1 as Offset
const lastTerm = 1 as Term
const bounds = snapshotBounds(end, lastTerm)
const status = { firstOffset: end, end, bytes: 0, cleanEnd: 0, purgeEnd: 0 }
const emptyLog: LogSource = {
  status: async () => status,
  termAt: async offset => offset === end - 1 ? lastTerm : undefined,
  read: async () => ({ ...status, batches: new Uint8Array(0), previousTerm: lastTerm })
}
const groupsAsTopic: MovedTopic = {
  name: groupsTopic.name,
  // No topic of Kafka has this id, because it is not a UUID of version 4.
  topicId: 'c0'.repeat(16) as TopicId,
  config: internalConfig(groupsTopic),
  replicaCounts: Array.from({ length: groupsTopic.partitions }, () => internalReplicas)
}
const author = 'import'

type CheckLimit = (what: string, count: number, max: number) => void

/**
 * Returns the metadata, and the partitions of the group coordinators.
 * @param at  the time of the import, from which the retention of the offsets counts
 * @param onObstacle  learns of each limit of RingMQ that the state exceeds
 */
export function snapshotsOf (
  moved: MovedState,
  at: number,
  onObstacle: OnObstacle = refuse
): Pick<Cut, 'metadata' | 'partitions'> {
  const checkLimit: CheckLimit = (what, count, max) => {
    if (count <= max) return
    const cause = `the import has ${count} ${what}, and RingMQ holds at most ${max}`
    onObstacle({ cause, remedy: 'delete those that are not in use' })
  }
  return {
    metadata: { end, lastTerm, state: metadataOf(moved, checkLimit) },
    partitions: coordinatorsOf(moved, at, checkLimit)
  }
}

function metadataOf ({ topics, defaults, acls, quotas }: MovedState, checkLimit: CheckLimit): Uint8Array {
  const entries = metadataEntries()
  const { machine } = entries
  machine.apply({ kind: 'feature-finalized', level: featureRange.max })
  machine.apply({ kind: 'broker-config-changed', broker: allBrokers, config: defaults })
  // A moved topic omits the values that are built in, and must not inherit Kafka's defaults in their place.
  const builtIn = Object.keys(defaults).map(name => settingsByDefault.get(name)!)
    .flatMap(({ name, fallback }) => typeof fallback === 'string' ? [[name, fallback] as const] : [])
  const complete = topics.map(topic => ({ ...topic, config: { ...Object.fromEntries(builtIn), ...topic.config } }))
  for (const { name, topicId: id, config, replicaCounts } of [...complete, groupsAsTopic]) {
    // Only the number of members matters, because a restore places the replicas anew.
    const assignments = replicaCounts.map(length => Array.from({ length }, (_, index) => index + 1 as MemberId))
    const partitions = assignments.length
    const replicas = replicaCounts[0]!
    machine.apply({ kind: 'topic-created', name, id, config, partitions, replicas, assignments })
  }
  for (const acl of acls) machine.apply({ kind: 'acl-created', author, acl })
  for (const quota of quotas) machine.apply({ kind: 'quota-set', author, ...quota })
  checkLimit('partitions', machine.state.partitionCount, partitionsMax)
  checkLimit('ACLs', acls.length, securityLimits.acls)
  checkLimit('quotas', quotas.length, securityLimits.quotas)
  checkLimit('bytes of ACLs and quotas', machine.state.security.bytes, securityLimits.bytes)
  return entries.snapshot()
}

function coordinatorsOf (
  { topics, groups, groupSettings }: MovedState,
  at: number,
  checkLimit: CheckLimit
): CutPartition[] {
  const ids = new Map(topics.map(({ name, topicId }) => [name, topicId]))
  const tables = groupsAsTopic.replicaCounts.map(() => new GroupTable())
  const tableOf = (id: string): GroupTable => tables[groupPartition(id, tables.length)]!
  for (const [id, values] of groupSettings) tableOf(id).apply({ kind: 'settings', id, values })
  for (const group of groups) for (const entry of entriesOf(group, ids, at)) tableOf(group.id).apply(entry)
  return tables.map((table, partition) => {
    checkLimit('groups for one coordinator', table.usage.groups, groupConfigDefaults.groupsMax)
    checkLimit('bytes of groups for one coordinator', table.usage.bytes, partitionBytesMax)
    const state = async (): Promise<Uint8Array> => replicaState(new LogEntries(table), undefined).snapshot()
    return { topic: groupsAsTopic.name, topicId: groupsAsTopic.topicId, partition, bounds, log: emptyLog, state }
  })
}

function entriesOf (group: KafkaGroup, ids: ReadonlyMap<string, TopicId>, at: number): GroupEntry[] {
  const { id, type, protocolType, offsets } = group
  // Kafka's leader epochs differ from the terms, so a consumer that got one would suspect a truncation.
  const topics = Array.from(
    Map.groupBy(offsets.filter(({ topic }) => ids.has(topic)), ({ topic }) => ids.get(topic)!),
    ([topicId, entries]) =>
      [
        topicId,
        entries.map(({ partition, offset, metadata }): SavedOffset => [partition, offset, -1, metadata])
      ] as const
  )
  const committed: GroupEntry = { kind: 'offsets', id, at, topics }
  if (type === 'share' || type === 'consumer') return [{ kind: 'group-type', type, id, at }, committed]
  if (protocolType === '') return [committed]
  const empty = { generation: 1, protocolName: null, leader: '', members: [], assigned: false }
  return [{ kind: 'group', id, at, protocolType, ...empty }, committed]
}
