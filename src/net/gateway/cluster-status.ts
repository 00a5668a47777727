/** Builds /cluster/status: the cluster according to this broker's metadata, for monitoring systems and operators. */
import type { UnfitCause } from '../../protocol/domain/unfitness.ts'
import { placementRisks, type PlacementRisks } from '../../protocol/domain/placement/risks.ts'
import {
  noActor,
  noNode,
  type ClusterImage,
  type PartitionImage,
  type TopicImage
} from '../../actors/controller/messages.ts'
import type { MemberId, NodeId, TopicId } from '../../base/ids.ts'
import { slotCounts } from '../../protocol/domain/message-slots.ts'

export interface ClusterStatus {
  /** The active controller, null while none is known. */
  readonly controller: NodeId | null
  /** Without a controller: the fields that nobody updates, and a sentence that says so. */
  readonly lastKnown?: readonly string[]
  readonly note?: string
  readonly featureLevel: number
  readonly brokers: readonly BrokerLine[]
  readonly partitions: number
  /** The number of partitions without a leader, as far as this broker knows. */
  readonly leaderless: number
  /** The number of partitions with replicas out of sync. Replicas that are being added do not count. */
  readonly underReplicated: number
  readonly reassigning: number
  readonly topics: readonly TopicLine[]
}

export interface BrokerLine {
  readonly nodeId: NodeId
  readonly name: string
  readonly host: string
  readonly port: number
  readonly raftHost: string
  readonly raftPort: number
  readonly rack: string | null
  readonly state: 'live' | 'fenced'
  /** Set if this broker cannot reach it. Fencing takes some seconds, and needs a controller. */
  readonly unreachable?: true
  /** Why the broker is unfit to lead; omitted if it is fit. */
  readonly unfit?: UnfitCause
  /** The number of replicas on this broker. */
  readonly replicas: number
  readonly leaders: number
  /** The number of this broker's replicas that are not in sync. */
  readonly behind: number
}

export interface TopicLine {
  readonly name: string
  readonly id: TopicId
  readonly partitions: readonly PartitionLine[]
}

export interface PartitionLine {
  readonly index: number
  readonly term: number
  readonly leader: NodeId | null
  readonly replicas: readonly NodeId[]
  readonly isr: readonly NodeId[]
  readonly underReplicated: boolean
  /** `adding` and `removing` are present only during a reassignment. */
  readonly adding?: readonly NodeId[]
  readonly removing?: readonly NodeId[]
}

const withoutController = {
  lastKnown: ['state', 'unfit', 'behind', 'isr', 'underReplicated', 'reassigning'],
  note: 'This broker knows no controller, so the fields in "lastKnown" may be outdated. It cannot tell whether an ' +
    '"unreachable" broker is down or only cut off from it, and counts the partitions of such a broker as leaderless.'
}

/** @param down  the peers that this broker's links report as down. They correct metadata that no controller updates. */
function unreachableBrokers ({ controller, brokers }: ClusterImage, down?: ReadonlySet<MemberId>): Set<NodeId> {
  return new Set(brokers.filter(({ member }) => controller === noNode && down?.has(member)).map(({ nodeId }) => nodeId))
}

export function clusterStatus (
  cluster: ClusterImage,
  topics: Iterable<TopicImage>,
  down?: ReadonlySet<MemberId>
): ClusterStatus {
  const controller = cluster.controller === noNode ? null : cluster.controller
  const unreachable = unreachableBrokers(cluster, down)
  const counts = new Map<NodeId, { replicas: number, leaders: number, behind: number }>(
    cluster.brokers.map(({ nodeId }) => [nodeId, { replicas: 0, leaders: 0, behind: 0 }])
  )
  const sums = { partitions: 0, leaderless: 0, underReplicated: 0, reassigning: 0 }
  const lines = [...topics].map(({ name, id, partitions }): TopicLine => ({
    name,
    id,
    partitions: partitions.map((partition, index) => {
      const line = partitionLine(partition, index, unreachable)
      sums.partitions++
      if (line.leader === null) sums.leaderless++
      if (line.underReplicated) sums.underReplicated++
      if (line.adding !== undefined) sums.reassigning++
      for (const nodeId of line.replicas) {
        const count = counts.get(nodeId)
        if (count === undefined) continue
        count.replicas++
        if (line.leader === nodeId) count.leaders++
        if (!line.isr.includes(nodeId)) count.behind++
      }
      return line
    })
  })).sort((a, b) => a.name < b.name ? -1 : 1)
  const brokers = cluster.brokers.map((
    { nodeId, member, name, host, port, raftHost, raftPort, rack, fenced, unfit }
  ): BrokerLine => ({
    nodeId,
    name,
    host,
    port,
    raftHost,
    raftPort,
    rack,
    state: fenced ? 'fenced' : 'live',
    ...down?.has(member) === true && { unreachable: true },
    ...unfit && { unfit },
    ...counts.get(nodeId)!
  })).sort((a, b) => a.nodeId - b.nodeId)
  const doubt = controller === null && withoutController
  return { controller, ...doubt, featureLevel: cluster.featureLevel, brokers, ...sums, topics: lines }
}

/** The numbers of unhealthy partitions among those that have a replica on this broker. */
export interface OwnPartitions {
  /** Partitions without a leader, as far as this broker knows. */
  readonly leaderless: number
  /** Partitions that this broker leads and that have replicas out of sync. Each is counted by one broker only. */
  readonly underReplicated: number
}

export function ownPartitions (
  cluster: ClusterImage,
  topics: Iterable<TopicImage>,
  down?: ReadonlySet<MemberId>
): OwnPartitions {
  const { self } = cluster
  const live = liveBrokers(cluster).difference(unreachableBrokers(cluster, down))
  const counts = { leaderless: 0, underReplicated: 0 }
  for (const { partitions } of topics) {
    for (const partition of partitions) {
      const { leader, replicas, adding, removing } = partition
      if (leader === self && live.has(self)) {
        if (isUnderReplicated(partition)) counts.underReplicated++
      } else if (!live.has(leader) && (replicas.includes(self) || adding.includes(self) || removing.includes(self))) {
        counts.leaderless++
      }
    }
  }
  return counts
}

/**
 * Counts this broker's replicas that have a live leader and are not in sync with it. Replicas that are being added do
 * not count, because no majority depends on them yet.
 * @param mustBeOpen  whether a replica that is not open yet counts even if its leader calls it in sync
 */
export function replicasBehind (cluster: ClusterImage, topics: Iterable<TopicImage>, mustBeOpen = false): number {
  const { self } = cluster
  const live = liveBrokers(cluster)
  let count = 0
  for (const { partitions } of topics) {
    for (const partition of partitions) {
      const isMember = holdersOf(partition).includes(self) && !partition.adding.includes(self)
      const isBehind = !partition.isr.includes(self) || (mustBeOpen && partition.actor === noActor)
      if (isMember && live.has(partition.leader) && isBehind) count++
    }
  }
  return count
}

/** Counts the partitions of the whole cluster that have no live leader, like Kafka's OfflinePartitionsCount. */
export function offlinePartitions (
  cluster: ClusterImage,
  topics: Iterable<TopicImage>,
  down?: ReadonlySet<MemberId>
): number {
  const live = liveBrokers(cluster).difference(unreachableBrokers(cluster, down))
  let count = 0
  for (const { partitions } of topics) count += partitions.filter(({ leader }) => !live.has(leader)).length
  return count
}

/** Counts each broker's replicas that are out of sync with a leader. Replicas that are being added do not count. */
export function replicasBehindByBroker (topics: Iterable<TopicImage>): Map<NodeId, number> {
  const counts = new Map<NodeId, number>()
  for (const { partitions } of topics) {
    for (const partition of partitions) {
      const { leader, isr, adding } = partition
      if (leader === noNode || !isUnderReplicated(partition)) continue
      for (const node of holdersOf(partition)) {
        if (!isr.includes(node) && !adding.includes(node)) counts.set(node, (counts.get(node) ?? 0) + 1)
      }
    }
  }
  return counts
}

/** Finds what one failure would stop. A moving partition is judged by the replicas that it will have. */
export function risksOf ({ brokers, placement }: ClusterImage, topics: Iterable<TopicImage>): PlacementRisks {
  return placementRisks(
    brokers.map(({ nodeId: id, rack }) => ({ id, rack, isDraining: placement?.draining.includes(id) === true })),
    placement?.voters ?? [],
    Iterator.from(topics).flatMap(({ name: topic, partitions }) =>
      partitions.map(({ replicas, removing }, partition) => {
        return { topic, partition, replicas: replicas.filter(id => !removing.includes(id)) }
      })
    )
  )
}

function liveBrokers ({ brokers }: ClusterImage): Set<NodeId> {
  return new Set(brokers.filter(({ fenced }) => !fenced).map(({ nodeId }) => nodeId))
}

export function holdersOf ({ replicas, adding, removing }: PartitionImage): readonly NodeId[] {
  // During a reassignment both old and new replicas hold the partition.
  return adding.length + removing.length === 0 ? replicas : [...new Set([...replicas, ...adding, ...removing])]
}

function isUnderReplicated (partition: PartitionImage): boolean {
  return partition.isr.length < holdersOf(partition).length - partition.adding.length
}

function partitionLine (partition: PartitionImage, index: number, unreachable: ReadonlySet<NodeId>): PartitionLine {
  const { term, leader, isr, adding, removing } = partition
  return {
    index,
    term,
    leader: leader === noNode || unreachable.has(leader) ? null : leader,
    replicas: holdersOf(partition),
    isr,
    underReplicated: isUnderReplicated(partition),
    ...adding.length + removing.length > 0 ? { adding, removing } : {}
  }
}

/**
 * Returns, for each topic with ordered messages, how many of its slots belong to each partition. A slot is a hash
 * bucket of message groups.
 * @param topicsMax  the most topics to return
 */
export function orderedSlots (topics: Iterable<TopicImage>, topicsMax: number): Map<string, number[]> {
  const counts = new Map<string, number[]>()
  for (const { name, partitions, slots } of topics) {
    if (slots !== undefined && counts.size < topicsMax) counts.set(name, slotCounts(slots, partitions.length))
  }
  return counts
}
