/** The APIs that describe the brokers and the metadata quorum, and drain, remove and admit a broker. */
import {
  noNode,
  type BrokerImage,
  type BrokerStatus,
  type QuorumDescribed,
  type QuorumMember,
  type RebalanceDescribed
} from '../../../../actors/controller/messages.ts'
import type { ListenerConfig } from '../../../../config/listeners.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { NodeId } from '../../../../base/ids.ts'
import type { ResponseOf } from '../../../../protocol/api.ts'
import type { clusterStatus } from '../../../../protocol/apis/cluster-status.ts'
import type { describeCluster } from '../../../../protocol/apis/describe-cluster.ts'
import type { describeQuorum } from '../../../../protocol/apis/describe-quorum.ts'
import type { admitBroker } from '../../../../protocol/apis/admit-broker.ts'
import type { drainBroker } from '../../../../protocol/apis/drain-broker.ts'
import type { rebalance } from '../../../../protocol/apis/rebalance.ts'
import type { unregisterBroker } from '../../../../protocol/apis/unregister-broker.ts'
import { zeroUuid } from '../../../../protocol/schema.ts'
import { clusterStatus as describeImage } from '../../../gateway/cluster-status.ts'
import { allOnListener, onListener } from '../../listener-addresses.ts'
import type { Handler, RequestContext } from '../../request-context.ts'
import { askController } from '../ask-controller.ts'
import { clusterOperations, operationsNotRequested } from '../authorized-operations.ts'

const deadlineMs = 30_000
/** The name of the metadata topic in Kafka's tools, and its name in RingMQ. */
const metadataTopics = new Set(['__cluster_metadata', '__metadata'])
const endpointBrokers = 1
const endpointControllers = 2

/** Returns the live brokers that have this listener, or only this broker until the controller has reported any. */
export function liveBrokers (
  { metadata, options }: RequestContext,
  listener: ListenerConfig
): ReadonlyArray<Pick<BrokerImage, 'host' | 'port' | 'rack'> & { readonly nodeId: number }> {
  const { nodeId, host, port } = options.broker
  const live = allOnListener(metadata.live, listener)
  if (live.length > 0) return live
  return [onListener(metadata.broker(nodeId as NodeId), listener) ?? { nodeId, host, port, rack: null }]
}

/**
 * Returns the controller id for clients: the active controller, or this broker if none is known or it lacks the
 * listener. Either works, because every broker forwards requests to the active controller.
 */
export function controllerOf ({ metadata, options }: RequestContext, listener: ListenerConfig): number {
  const { controller } = metadata.cluster
  const broker = metadata.broker(controller)
  const isHidden = broker !== undefined && onListener(broker, listener) === undefined
  return controller === noNode || isHidden ? options.broker.nodeId : controller
}

export const handleDescribeCluster: Handler<'describeCluster'> = (exchange, request, context) => {
  const { endpointType, includeFencedBrokers, includeClusterAuthorizedOperations } = request
  const isKnown = endpointType === endpointBrokers
  const { listener } = exchange.session
  const live = liveBrokers(context, listener).map(({ nodeId, host, port, rack }) => ({
    brokerId: nodeId,
    host,
    port,
    rack
  }))
  const fenced = includeFencedBrokers
    ? allOnListener(context.metadata.cluster.brokers, listener).filter(({ fenced }) => fenced)
    : []
  exchange.respond(
    {
      errorCode: isKnown
        ? ErrorCode.NONE
        : endpointType === endpointControllers
        ? ErrorCode.MISMATCHED_ENDPOINT_TYPE
        : ErrorCode.UNSUPPORTED_ENDPOINT_TYPE,
      errorMessage: isKnown ? null : "controllers listen on the brokers' own addresses",
      endpointType,
      clusterId: context.options.broker.clusterId,
      controllerId: controllerOf(context, listener),
      brokers: isKnown
        ? [
          ...live,
          ...fenced.map(({ nodeId, host, port, rack }) => ({ brokerId: nodeId, host, port, rack, isFenced: true }))
        ]
        : [],
      clusterAuthorizedOperations: includeClusterAuthorizedOperations ? clusterOperations : operationsNotRequested
    } satisfies ResponseOf<typeof describeCluster>
  )
  return true
}

type Partition = ResponseOf<typeof describeQuorum>['topics'][number]['partitions'][number]
type ReplicaState = NonNullable<Partition['currentVoters']>[number]

export const handleDescribeQuorum: Handler<'describeQuorum'> = (exchange, request, context) => {
  type Response = ResponseOf<typeof describeQuorum>
  const isRequested = (name: string, index: number): boolean => metadataTopics.has(name) && index === 0
  const respond = (partition: Omit<Partition, 'index'>, nodes: Response['nodes'] = []): Response => ({
    errorCode: ErrorCode.NONE,
    topics: request.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ index }) =>
        isRequested(name, index)
          ? { index, ...partition }
          : {
            index,
            errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
            errorMessage: 'only the metadata quorum can be described'
          }
      )
    })),
    nodes
  })
  if (!request.topics.some(({ name, partitions }) => partitions.some(({ index }) => isRequested(name, index)))) {
    exchange.respond(respond({ errorCode: ErrorCode.NONE }))
    return true
  }
  askController(
    exchange,
    context,
    { kind: 'describe-quorum' },
    deadlineMs,
    (errorCode, errorMessage): Response => respond({ errorCode, errorMessage }),
    (
      { errorCode, errorMessage, leader, term, highWatermark, voters, observers, brokers }: QuorumDescribed
    ): Response => {
      const replica = (member: QuorumMember): ReplicaState =>
        replicaState(member, { leader, highWatermark, nowMs: context.options.wallMs?.() ?? -1 })
      const listeners = brokers.filter(({ nodeId }) => voters.some(voter => voter.nodeId === nodeId))
        .map(({ nodeId, raftHost, raftPort }) => ({
          // A broker without `raft_addr` has no listener for other brokers.
          nodeId,
          listeners: raftPort === 0 ? [] : [{ name: 'CONTROLLER', host: raftHost, port: raftPort }]
        }))
      return respond({
        errorCode,
        errorMessage,
        leaderId: leader,
        leaderEpoch: term,
        highWatermark,
        currentVoters: voters.map(replica),
        observers: observers.map(replica)
      }, listeners)
    }
  )
  return true
}

interface Quorum {
  readonly leader: NodeId
  readonly highWatermark: number
  /** The wall-clock time, or -1 if there is no clock. The response then has no timestamps. */
  readonly nowMs: number
}

/** Describes one replica of the metadata quorum. The leader has no fetch time and is always caught up. */
function replicaState (
  { nodeId, directoryId, endOffset, silentMs }: QuorumMember,
  { leader, highWatermark, nowMs }: Quorum
): ReplicaState {
  const heardMs = nowMs < 0 || silentMs < 0 || nodeId === leader ? -1 : Math.round(nowMs - silentMs)
  return {
    replicaId: nodeId,
    replicaDirectoryId: uuidOf(directoryId),
    logEndOffset: endOffset,
    lastFetchTimestamp: heardMs,
    lastCaughtUpTimestamp: nodeId === leader ? nowMs : endOffset >= highWatermark ? heardMs : -1
  }
}

const uuidOf = (directoryId: string): string => {
  const digits = directoryId.replaceAll('-', '')
  return /^[0-9a-f]{32}$/.test(digits) ? digits : zeroUuid
}

export const handleClusterStatus: Handler<'clusterStatus'> = (exchange, _request, context) => {
  type Response = ResponseOf<typeof clusterStatus>
  const { clusterId } = context.options.broker
  const member = (
    { member, nodeId, directoryId, endOffset, silentMs }: QuorumMember
  ): NonNullable<Response['voters']>[number] => ({
    memberId: member,
    nodeId,
    directoryId: uuidOf(directoryId),
    endOffset,
    silentMs: Math.round(silentMs)
  })
  askController(
    exchange,
    context,
    { kind: 'describe-quorum' },
    deadlineMs,
    (errorCode, errorMessage): Response => ({
      errorCode,
      errorMessage,
      clusterId,
      controllerId: context.metadata.cluster.controller
    }),
    (quorum: QuorumDescribed): Response => ({
      errorCode: quorum.errorCode,
      errorMessage: quorum.errorMessage,
      clusterId,
      controllerId: quorum.leader,
      term: quorum.term,
      highWatermark: quorum.highWatermark,
      featureLevel: quorum.featureLevel,
      partitions: quorum.partitions,
      leaderless: quorum.leaderless,
      underReplicated: quorum.underReplicated,
      reassigning: quorum.reassigning,
      waitingMoves: quorum.waitingMoves ?? [],
      lastBackup: context.metadata.cluster.lastBackup ?? null,
      voters: (quorum.errorCode === ErrorCode.NONE ? quorum.voters : knownVoters(context)).map(member),
      observers: quorum.observers.map(member),
      brokers: [...quorum.brokers, ...unlisted(quorum, context)].map(({ member, silentMs, ...broker }) => ({
        ...broker,
        unfit: context.metadata.broker(broker.nodeId)?.unfit ?? null,
        memberId: member,
        silentMs: Math.round(silentMs)
      }))
    })
  )
  return true
}

/** Lists the voters from this broker's metadata, for when no controller responds. */
function knownVoters ({ metadata: { cluster } }: RequestContext): QuorumMember[] {
  return cluster.brokers.filter(({ nodeId }) => cluster.placement?.voters.includes(nodeId))
    .map(({ member, nodeId }) => ({ member, nodeId, directoryId: '', endOffset: -1, silentMs: -1 }))
}

/**
 * Describes the brokers that the controller's reply lacks, from this broker's metadata. After an error those are all
 * brokers. Otherwise it can only be this one, because a standalone broker never registers.
 */
function unlisted ({ errorCode, brokers }: QuorumDescribed, { metadata }: RequestContext): BrokerStatus[] {
  const { self } = metadata.cluster
  if (brokers.some(({ nodeId }) => nodeId === self)) return []
  return describeImage(metadata.cluster, metadata.topics()).brokers
    .filter(({ nodeId }) => nodeId === self || errorCode !== ErrorCode.NONE)
    .map(({ nodeId, replicas, leaders, behind }) => {
      const silentMs = nodeId === self ? 0 : -1
      return { ...metadata.broker(nodeId)!, draining: false, leaving: false, replicas, leaders, behind, silentMs }
    })
}

export const handleDrainBroker: Handler<'drainBroker'> = (exchange, { brokerId, drain }, context) => {
  type Response = ResponseOf<typeof drainBroker>
  askController(
    exchange,
    context,
    { kind: 'drain-broker', nodeId: brokerId as NodeId, drain },
    deadlineMs,
    (errorCode, errorMessage): Response => ({ errorCode, errorMessage }),
    ({ errorCode, errorMessage, partitionsLeft }): Response => ({
      errorCode,
      errorMessage,
      replicasLeft: partitionsLeft
    })
  )
  return true
}

export const handleUnregisterBroker: Handler<'unregisterBroker'> = (exchange, { brokerId }, context) => {
  type Response = ResponseOf<typeof unregisterBroker>
  askController(
    exchange,
    context,
    { kind: 'remove-broker', nodeId: brokerId as NodeId },
    deadlineMs,
    (errorCode, errorMessage): Response => ({ errorCode, errorMessage }),
    ({ errorCode, errorMessage }): Response => ({ errorCode, errorMessage })
  )
  return true
}

export const handleAdmitBroker: Handler<'admitBroker'> = (exchange, { brokerId, name, validateOnly }, context) => {
  type Response = ResponseOf<typeof admitBroker>
  askController(
    exchange,
    context,
    { kind: 'admit-broker', nodeId: brokerId as NodeId, name, validateOnly },
    deadlineMs,
    (errorCode, errorMessage): Response => ({ errorCode, errorMessage }),
    ({ errorCode, errorMessage, nodeId }): Response => ({ errorCode, errorMessage, brokerId: nodeId })
  )
  return true
}

export const handleRebalance: Handler<'rebalance'> = (exchange, request, context) => {
  type Response = ResponseOf<typeof rebalance>
  askController(
    exchange,
    context,
    {
      ...request,
      kind: 'rebalance',
      moves: request.moves.map(move => ({ ...move, replicas: move.replicas as NodeId[] }))
    },
    deadlineMs,
    (errorCode, errorMessage): Response => ({ errorCode, errorMessage }),
    (reply: RebalanceDescribed): Response => reply
  )
  return true
}
