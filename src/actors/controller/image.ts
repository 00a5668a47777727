/**
 * Builds the view of the cluster that network actors serve to clients, from the metadata, the known leaders and the
 * local replicas. The view identifies brokers by node id, whereas the metadata uses Raft member ids, one per data
 * folder.
 */
import type { ActorId, MemberId, NodeId, TopicId } from '../../base/ids.ts'
import type { KeptRetention } from './kept-retention.ts'
import type { Leadership, LeadersTable } from './leaders-table.ts'
import { noNode, type BrokerImage, type ClusterImage, type PartitionImage, type TopicImage } from './messages.ts'
import { othersRetention } from './metadata/others-retention.ts'
import { laterFields, type Members } from './metadata/record.ts'
import type { Assignment, BrokerState, MetadataState, TopicState } from './metadata/state.ts'
import type { PlacementImage } from './rebalance-messages.ts'

export interface ImageSources {
  readonly state: MetadataState
  readonly leaders: LeadersTable
  readonly self: NodeId
  readonly actorOf: (topic: TopicState, partition: number) => ActorId
}

export function topicImage (topic: TopicState, sources: ImageSources): TopicImage {
  const { id, name, config, partitions, slots, slotRelease, hasChosenReplicas } = topic
  return {
    id,
    name,
    config,
    partitions: partitions.map((assignment, partition) => partitionImage(topic, partition, assignment, sources)),
    ...slots === undefined ? {} : { slots },
    ...slotRelease === undefined ? {} : { slotRelease },
    ...hasChosenReplicas === undefined ? {} : { hasChosenReplicas }
  }
}

export function partitionImage (
  topic: TopicState,
  partition: number,
  assignment: Assignment,
  { state, leaders, self, actorOf }: ImageSources
): PartitionImage {
  const leadership = presentLeadership(topic.id, partition, state, leaders)
  const nodes = nodesOf(assignment, state)
  return {
    actor: actorOf(topic, partition),
    // Report the term even if the leader of that term has left the cluster, because clients ignore updates with an
    // older term.
    term: leaders.get(topic.id, partition)?.term ?? 0 as PartitionImage['term'],
    leader: liveLeader(leadership, state, self),
    thread: leadership?.thread,
    ...nodes,
    isr: leadership === undefined
      ? []
      : nodes.replicas.filter(node => leadership.inSync.some(member => nodeOf(member, state) === node)),
    offline: nodes.replicas.filter(node => !isLive(node, state, self))
  }
}

const isLive = (node: NodeId, state: MetadataState, self: NodeId): boolean =>
  !(state.brokers.get(node)?.fenced ?? node !== self)

/** Returns the broker that leads a partition, or {@link noNode} if the last known one is down or has stepped down. */
export function liveLeader (leadership: Leadership | undefined, state: MetadataState, self: NodeId): NodeId {
  const leader = leadership === undefined || leadership.isWithdrawn === true ? noNode : nodeOf(leadership.leader, state)
  return isLive(leader, state, self) ? leader : noNode
}

/**
 * Returns a partition's leader and in-sync replicas without retired members, that is, replaced data folders and
 * unregistered brokers.
 */
export function presentLeadership (
  id: TopicId,
  partition: number,
  state: MetadataState,
  leaders: LeadersTable
): Leadership | undefined {
  const leadership = leaders.get(id, partition)
  if (leadership === undefined || state.isRetired(leadership.leader)) return undefined
  return leadership.inSync.some(member => state.isRetired(member))
    ? { ...leadership, inSync: leadership.inSync.filter(member => !state.isRetired(member)) }
    : leadership
}

export interface Nodes {
  readonly replicas: readonly NodeId[]
  readonly adding: readonly NodeId[]
  readonly removing: readonly NodeId[]
}

/**
 * Converts a partition's replicas from Raft member ids to broker ids. A broker gets a new member id with a new data
 * folder, so it can be in both `adding` and `removing`. It is then listed in neither.
 */
export function nodesOf (
  { replicas, adding, removing }: Pick<Assignment, 'replicas' | 'adding' | 'removing'>,
  state: MetadataState
): Nodes {
  const comes = toNodes(adding, state)
  const goes = toNodes(removing, state)
  return {
    replicas: toNodes(replicas, state),
    adding: comes.length === 0 ? comes : comes.filter(node => !goes.includes(node)),
    removing: goes.length === 0 ? goes : goes.filter(node => !comes.includes(node))
  }
}

function toNodes (members: Members, state: MetadataState): NodeId[] {
  const nodes: NodeId[] = []
  for (const member of members) {
    const node = nodeOf(member, state)
    if (!nodes.includes(node)) nodes.push(node)
  }
  return nodes
}

function nodeOf (member: MemberId, state: MetadataState): NodeId {
  return state.nodeOf(member) ?? noNode
}

export interface Self {
  readonly nodeId: NodeId
  readonly member: MemberId
  readonly retention: Pick<KeptRetention, 'registration' | 'brokerConfigs'>
  /** This broker's replica of the metadata group. */
  readonly replica: { readonly configuration: { readonly voters: Members } }
  readonly lag?: { readonly isBehind: boolean }
}

/**
 * @param controller the Raft member id of the active controller, or 0 if none is known
 * @param threadPorts the client port of each thread, by broker; see {@link BrokerImage}
 */
export function clusterImage (
  state: MetadataState,
  self: Self,
  controller: MemberId,
  threadPorts: ReadonlyMap<MemberId, readonly number[]>
): ClusterImage {
  const { registration, brokerConfigs } = self.retention
  const brokers = [...state.brokers.values()].filter(({ nodeId }) => nodeId !== self.nodeId).map(brokerImage)
  const own = state.brokers.get(self.nodeId)
  // This broker lists itself with its current address, because the one in the metadata may predate a restart.
  brokers.push(
    brokerImage({ ...registration, nodeId: self.nodeId, member: self.member, fenced: own?.fenced ?? false })
  )
  return {
    brokers: brokers.toSorted((a, b) => a.nodeId - b.nodeId).map(broker => ({
      ...broker,
      epoch: state.brokers.get(broker.nodeId)?.epoch,
      threadPorts: threadPorts.get(broker.member)
    })),
    controller: nodeOf(controller, state),
    self: self.nodeId,
    // Just after a start, the record that has raised the level may not be known to be committed.
    featureLevel: Math.max(state.featureLevel, registration.features.min),
    othersRetention: othersRetention(state, self.member),
    placement: placementImage(state, self.replica.configuration.voters),
    ...self.lag?.isBehind === true && { isBehind: true },
    ...Object.keys(brokerConfigs).length === 0 ? {} : { brokerConfigs },
    ...state.silences.length === 0 ? {} : { silences: state.silences },
    ...state.prefixQuotas && { prefixQuotas: state.prefixQuotas },
    ...state.security.quotas.size > 0 && { hasQuotas: true },
    ...state.originId !== undefined && { originId: state.originId },
    ...state.lastBackup && { lastBackup: state.lastBackup }
  }
}

function placementImage (state: MetadataState, voters: Members): PlacementImage {
  return {
    voters: toNodes(voters, state),
    draining: [...state.brokers.values()].filter(({ draining }) => draining).map(({ nodeId }) => nodeId),
    defaultReplicas: state.defaultReplicas,
    moveBytesPerSecond: state.movePlan.bytesPerSecond
  }
}

export function brokerImage (
  broker: Omit<BrokerState, 'epoch' | 'draining' | 'features' | 'directoryId'>
): BrokerImage {
  const { nodeId, member, name, host, port, raftHost, raftPort, rack, fenced } = broker
  return { nodeId, member, name, host, port, raftHost, raftPort, rack, fenced, ...laterFields(broker) }
}
