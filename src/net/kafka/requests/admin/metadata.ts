/** Metadata and DescribeTopicPartitions, served from this thread's copy of the metadata. */
import { noNode, type PartitionImage, type TopicImage } from '../../../../actors/controller/messages.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { internalTopic, isInternal } from '../../../../protocol/domain/internal-topics.ts'
import { pinnedPartitions } from '../../../../protocol/domain/key-partitions.ts'
import { newLevel } from '../../../../protocol/domain/versions.ts'
import { withInherited } from '../../../../config/cluster-defaults.ts'
import { topicNameProblem } from '../../../../config/topic-config.ts'
import type { RequestOf, ResponseOf } from '../../../../protocol/api.ts'
import type { describeTopicPartitions } from '../../../../protocol/apis/describe-topic-partitions.ts'
import type { metadata } from '../../../../protocol/apis/metadata.ts'
import { zeroUuid } from '../../../../protocol/schema.ts'
import { holdersOf } from '../../../gateway/cluster-status.ts'
import { onListener } from '../../listener-addresses.ts'
import type { Exchange } from '../../session.ts'
import type { Handler, RequestContext } from '../../request-context.ts'
import type { ThreadAddresses } from '../../thread-addresses.ts'
import { callForClient } from '../ask-one.ts'
import { clusterOperations, operationsNotRequested, topicOperations } from '../authorized-operations.ts'
import { retrySourceKey } from '../../../../protocol/domain/dead-letters.ts'
import { controllerOf, liveBrokers } from './cluster.ts'
import { distinctBy } from '../distinct.ts'
import { respondWithBrokers, seemsUp } from '../doubtful-lookups.ts'
import { chargeMutations } from './mutation-quota.ts'
import { newTopicSettings } from './topic-defaults.ts'

type MetadataRequest = RequestOf<typeof metadata>
type MetadataResponse = ResponseOf<typeof metadata>
type NamedTopic = NonNullable<MetadataRequest['topics']>[number]
type MetadataTopic = MetadataResponse['topics'][number]
type PagedResponse = ResponseOf<typeof describeTopicPartitions>

/** If a response has more partitions than this, the client's next request waits until the response is sent. */
const largePartitions = 1000
/** How long a request that auto-creates a topic waits for the partitions to have leaders. */
const autoCreateMs = 5000
/** Clients that use an earlier version of Metadata do not know LISTENER_NOT_FOUND, and would not retry. */
const listenerErrorVersion = 6
/**
 * The outcomes of an automatic creation after which the client should ask again. It gets LEADER_NOT_AVAILABLE, because
 * some clients retry no other error of Metadata.
 */
const mayYetAppear: ReadonlySet<number> = new Set([
  ErrorCode.NONE,
  ErrorCode.TOPIC_ALREADY_EXISTS,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_CONTROLLER
])

export const handleMetadata: Handler<'metadata'> = (exchange, requested, context) => {
  // Version 0 has no null, so an empty list means all topics.
  const request = exchange.version === 0 && requested.topics?.length === 0 ? { ...requested, topics: null } : requested
  exchange.session.comparesBrokers ||= request.comparesBrokers
  const missing = namesToCreate(request, context)
  if (missing.length === 0) {
    const response = describe(exchange, request, context)
    if (response.topics.reduce((sum, topic) => sum + topic.partitions.length, 0) > largePartitions) {
      exchange.session.holdForLargeResponse()
    }
    respondWithBrokers(exchange, response, context)
    return true
  }
  const creation = {
    kind: 'create-topics',
    topics: missing.map(name => ({ name, partitions: -1, replicas: -1, config: newTopicSettings({}, context) })),
    validateOnly: false,
    timeoutMs: autoCreateMs
  } as const
  callForClient(exchange, context, context.gateway.controller, creation, autoCreateMs * 2, reply => {
    const results = reply.kind === 'topics-created' ? reply.results : []
    chargeMutations(exchange, results, ({ partitions }) => partitions)
    const errors = new Map<string | null | undefined, number>(
      missing.map(name => [name, ErrorCode.LEADER_NOT_AVAILABLE])
    )
    for (const result of results) {
      const { name, errorCode } = result
      if (!mayYetAppear.has(errorCode)) {
        errors.set(name, errorCode)
        context.noteRefusedCreation(exchange.session, result)
      } else if (errorCode !== ErrorCode.REQUEST_TIMED_OUT && context.metadata.byName(name) !== undefined) {
        // After a timeout, the topic may be in the metadata but still lack leaders.
        errors.delete(name)
      }
    }
    const response = describe(exchange, request, context)
    // librdkafka keeps the leader epochs of a deleted topic, and would ignore the new topic's leaders as outdated. An
    // unknown epoch resets them. Kafka first calls the topic unknown, which does so too, but fails waiting messages.
    const withoutEpochs = new Set<MetadataTopic['name']>(exchange.session.isLibrdkafka ? missing : [])
    const topics = response.topics.map(({ partitions, ...topic }) => ({
      ...topic,
      errorCode: errors.get(topic.name) ?? topic.errorCode,
      partitions: withoutEpochs.has(topic.name) ? partitions.map(one => ({ ...one, leaderEpoch: -1 })) : partitions
    }))
    respondWithBrokers(exchange, { ...response, topics }, context)
  })
  return true
}

export function namesToCreate ({ topics, allowAutoTopicCreation }: MetadataRequest, context: RequestContext): string[] {
  if (topics === null || !allowAutoTopicCreation || !context.options.autoCreateTopics || !context.metadata.ready) {
    return []
  }
  const mayBeMade = (name: string | null): name is string =>
    name !== null && context.metadata.byName(name) === undefined && topicNameProblem(name) === undefined &&
    internalTopic(name) === undefined
  return [...new Set(topics.map(({ name }) => name).filter(mayBeMade))]
}

/** Java's clients send an empty name when they ask by topic id. */
const isById = ({ name, topicId }: NamedTopic): boolean => name === null || (name === '' && topicId !== zeroUuid)

function describe (exchange: Exchange, request: MetadataRequest, context: RequestContext): MetadataResponse {
  const { topics } = request
  const { threads } = context.options
  const { listener } = exchange.session
  const topicAuthorizedOperations = request.includeTopicAuthorizedOperations ? topicOperations : operationsNotRequested
  const { ready, cluster } = context.metadata
  // Asking another broker costs little, so the response is in doubt even during a short election.
  const isInDoubt = cluster.brokers.length > 1 && (context.metadata.isInDoubt || cluster.controller === noNode)
  // Clients give up on a topic that is called unknown, unless they know to ask another broker.
  const canDenyTopics = ready && (!isInDoubt || request.comparesBrokers)
  const described = topics === null
    ? listedTopics(exchange, context, request.nameFilter).map(topic => ({
      ...describeTopic(exchange, topic, context, threads),
      topicAuthorizedOperations
    }))
    : distinctBy(topics, topic => isById(topic) ? `id ${topic.topicId}` : `name ${topic.name}`).map(topic => {
      const { name, topicId } = topic
      const image = isById(topic) ? context.metadata.byId(topicId) : context.metadata.byName(name!)
      if (image !== undefined && shownCount(exchange, image, context) === 0) {
        // librdkafka retries this error of a topic, whereas it caches a partition without a leader, and fails on it.
        return { errorCode: ErrorCode.LEADER_NOT_AVAILABLE, name: image.name, topicId: image.id, partitions: [] }
      }
      if (image !== undefined) return { ...describeTopic(exchange, image, context, threads), topicAuthorizedOperations }
      const errorCode = isById(topic)
        ? ErrorCode.UNKNOWN_TOPIC_ID
        : topicNameProblem(name!) !== undefined
        ? ErrorCode.INVALID_TOPIC_EXCEPTION
        : canDenyTopics
        ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        : ErrorCode.LEADER_NOT_AVAILABLE
      // An empty name stays empty. Kafka returns null, after which Java's consumer stops updating its metadata.
      return { errorCode, name, topicId, partitions: [] }
    })
  return {
    brokers: [...liveBrokers(context, listener), ...threads?.nodes(context.metadata, listener) ?? []],
    clusterId: context.options.broker.clusterId,
    controllerId: controllerOf(context, listener),
    topics: described,
    isInDoubt: isInDoubt && request.comparesBrokers,
    responderId: request.comparesBrokers ? cluster.self : noNode,
    originId: !request.comparesBrokers ? null : ready ? cluster.originId ?? null : '',
    clusterAuthorizedOperations: request.includeClusterAuthorizedOperations ? clusterOperations : operationsNotRequested
  }
}

/** RingMQ's own clients see new partitions at once. They wait for leaders, and a backup must not miss a topic. */
function shownCount ({ session }: Exchange, topic: TopicImage, { gateway }: RequestContext): number {
  return session.comparesBrokers ? topic.partitions.length : gateway.newPartitions.shownCount(topic)
}

export function listedTopics (exchange: Exchange, context: RequestContext, filter?: readonly string[]): TopicImage[] {
  const wanted = new Set(filter)
  const isWanted = ({ name, config: { [retrySourceKey]: source = '' } }: TopicImage): boolean =>
    wanted.size === 0 || wanted.has(name) || wanted.has(name.slice(0, name.lastIndexOf('.') + 1)) ||
    wanted.has(source.slice(0, source.indexOf('/') + 1))
  return [...context.metadata.topics()].filter(topic => isWanted(topic) && shownCount(exchange, topic, context) > 0)
}

/** @param threads  if given, leaders are reported as individual threads instead of brokers */
function describeTopic (
  exchange: Exchange,
  topic: TopicImage,
  context: RequestContext,
  threads?: ThreadAddresses
): MetadataTopic {
  const { name, id } = topic
  const internal = isInternal(topic)
  // DescribeTopicPartitions shows a new topic that it is asked for by name, because tools do not retry it.
  const count = shownCount(exchange, topic, context) || topic.partitions.length
  const partitions = topic.partitions.slice(0, count).map((partition, index) =>
    describePartition(exchange, partition, index, context, internal ? undefined : threads)
  )
  const keyPartitions = exchange.session.comparesBrokers ? pinnedPartitions(topic) : 0
  const idTtlMs = exchange.session.comparesBrokers ? idTtlMsOf(topic, context) : -1
  return { errorCode: ErrorCode.NONE, name, topicId: id, isInternal: internal, partitions, keyPartitions, idTtlMs }
}

function idTtlMsOf ({ config }: TopicImage, { options, metadata: { cluster } }: RequestContext): number {
  const by = config['ringmq.dedup']
  if (by !== 'id' && (by !== 'content' || cluster.featureLevel < newLevel)) return 0
  const name = 'ringmq.dedup.ttl.ms'
  return Number(withInherited(config, cluster)[name] ?? options.brokerSettings.get(name)?.value ?? -1)
}

function describePartition (
  { api, version, session: { listener } }: Exchange,
  partition: PartitionImage,
  index: number,
  context: RequestContext,
  threads: ThreadAddresses | undefined
): MetadataTopic['partitions'][number] {
  const { metadata } = context
  const { term, leader, isr, offline } = partition
  // If the leader's broker is considered down (fenced), report no leader, so that clients wait for the next one.
  const broker = metadata.broker(leader)
  const isUp = seemsUp(broker, partition.replicas.length === 1, context)
  const isLed = isUp && onListener(broker, listener) !== undefined
  const namesListener = isUp && (api.name !== 'metadata' || version >= listenerErrorVersion)
  return {
    errorCode: isLed ? ErrorCode.NONE : namesListener ? ErrorCode.LISTENER_NOT_FOUND : ErrorCode.LEADER_NOT_AVAILABLE,
    index,
    leaderId: isLed ? threads?.leaderOf(partition, metadata, listener) ?? leader : -1,
    leaderEpoch: term === 0 ? -1 : term,
    // During a reassignment, both the old and the new replicas are listed.
    replicaNodes: holdersOf(partition),
    isrNodes: isr,
    offlineReplicas: metadata.cluster.controller !== noNode
      ? offline
      : holdersOf(partition).filter(id => !seemsUp(metadata.broker(id), false, context))
  }
}

export const handleDescribeTopicPartitions: Handler<'describeTopicPartitions'> = (exchange, request, context) => {
  const { topics, cursor, responsePartitionLimit } = request
  const names = (topics.length > 0
    ? [...new Set(topics.map(topic => topic.name))]
    : listedTopics(exchange, context).map(topic => topic.name)).toSorted()
  const described: Array<PagedResponse['topics'][number]> = []
  let nextCursor: PagedResponse['nextCursor'] = null
  let remaining = Math.min(Math.max(1, responsePartitionLimit), 2000)
  for (const name of names) {
    if (cursor !== null && name < cursor.topicName) continue
    if (remaining === 0) {
      nextCursor = { topicName: name, partitionIndex: 0 }
      break
    }
    const image = context.metadata.byName(name)
    if (image === undefined) {
      described.push({
        errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        name,
        topicId: zeroUuid,
        partitions: [],
        topicAuthorizedOperations: topicOperations
      })
      continue
    }
    const start = cursor !== null && name === cursor.topicName ? Math.max(0, cursor.partitionIndex) : 0
    const topic = describeTopic(exchange, image, context)
    const page = topic.partitions.slice(start, start + remaining)
    described.push({
      ...topic,
      topicId: image.id,
      partitions: page.map(partition => ({ ...partition, eligibleLeaderReplicas: [], lastKnownElr: [] })),
      topicAuthorizedOperations: topicOperations
    })
    remaining -= page.length
    if (start + page.length < topic.partitions.length) {
      nextCursor = { topicName: name, partitionIndex: start + page.length }
      break
    }
  }
  exchange.respond({ topics: described, nextCursor } satisfies PagedResponse)
  return true
}
