/** CreateTopics, CreatePartitions and DeleteTopics, which are forwarded to the controller. */
import type {
  NamedResult,
  PartitionsRequest,
  TopicRequest,
  TopicResult
} from '../../../../actors/controller/messages.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { NodeId, TopicId } from '../../../../base/ids.ts'
import type { RequestOf, ResponseOf } from '../../../../protocol/api.ts'
import type { createPartitions } from '../../../../protocol/apis/create-partitions.ts'
import type { createTopics } from '../../../../protocol/apis/create-topics.ts'
import type { deleteTopics } from '../../../../protocol/apis/delete-topics.ts'
import { zeroUuid } from '../../../../protocol/schema.ts'
import type { Handler, RequestContext } from '../../request-context.ts'
import { askController, clientTimeoutMs, controllerDeadlineMs } from '../ask-controller.ts'
import { topicDescriber } from './configs.ts'
import { repeated } from '../distinct.ts'
import { withPins } from '../pending/waiting-keys.ts'
import { continueLater } from '../respond-later.ts'
import { chargeMutations, rejectOverQuota } from './mutation-quota.ts'
import { newTopicSettings } from './topic-defaults.ts'

type WantedTopic = RequestOf<typeof createTopics>['topics'][number]

const namedTwice = { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: 'the topic is named twice in one request' }

export const handleCreateTopics: Handler<'createTopics'> = (exchange, request, context) => {
  type Response = ResponseOf<typeof createTopics>
  const twice = repeated(request.topics.map(({ name }) => name))
  const problems = request.topics.map(topic => twice.has(topic.name) ? undefined : problemOf(topic))
  const topics = request.topics.filter(({ name }, i) => !twice.has(name) && problems[i] === undefined).map(topic =>
    topicRequest(topic, context)
  )
  const rejected = [
    ...request.topics.flatMap(({ name }, i) =>
      problems[i] === undefined ? [] : [{ name, ...problems[i], configs: [] }]
    ),
    ...[...twice].map(name => ({ name, ...namedTwice, configs: [] }))
  ]
  const describe = topicDescriber(context)
  const succeeded = (results: readonly TopicResult[]): Response => ({
    topics: [
      ...rejected,
      ...results.map(({ name, id, errorCode, errorMessage, partitions, replicas, config }) => ({
        name,
        topicId: id,
        errorCode,
        errorMessage,
        numPartitions: partitions,
        replicationFactor: replicas,
        configs: errorCode === ErrorCode.NONE ? describe(config) : []
      }))
    ]
  })
  if (topics.length === 0) {
    exchange.respond(succeeded([]))
    return true
  }
  const timeoutMs = clientTimeoutMs(request.timeoutMs)
  const failed = (errorCode: number, errorMessage: string): Response => ({
    topics: [...rejected, ...topics.map(({ name }) => ({ name, errorCode, errorMessage, configs: [] }))]
  })
  if (rejectOverQuota(exchange, failed)) return true
  askController(
    exchange,
    context,
    { kind: 'create-topics', topics, validateOnly: request.validateOnly, timeoutMs },
    controllerDeadlineMs(timeoutMs),
    failed,
    ({ results }) => {
      if (!request.validateOnly) chargeMutations(exchange, results, ({ partitions }) => partitions)
      return succeeded(results)
    }
  )
  return true
}

function topicRequest (
  { name, numPartitions, replicationFactor, assignments, configs }: WantedTopic,
  context: RequestContext
): TopicRequest {
  const isManual = assignments.length > 0
  const byIndex = assignments.toSorted((a, b) => a.partitionIndex - b.partitionIndex)
  return {
    name,
    partitions: isManual ? assignments.length : numPartitions,
    replicas: isManual ? assignments[0]!.brokerIds.length : replicationFactor,
    // MessagePack, which carries the request to the controller's thread, cannot decode the key `__proto__`. The key is
    // renamed, so that the controller rejects it like any other unknown setting.
    config: newTopicSettings(
      Object.fromEntries(configs.map(({ name, value }) => [name === '__proto__' ? '(__proto__)' : name, value!])),
      context
    ),
    assignments: isManual ? byIndex.map(({ brokerIds }) => brokerIds as NodeId[]) : null
  }
}

function problemOf (topic: WantedTopic): Omit<NamedResult, 'name'> | undefined {
  const empty = topic.configs.find(({ value }) => value === null)
  return empty === undefined
    ? assignmentProblem(topic)
    : { errorCode: ErrorCode.INVALID_CONFIG, errorMessage: `${empty.name} has no value` }
}

/** Validates a manual assignment of replicas to brokers, leaving out the checks that need the list of brokers. */
function assignmentProblem (
  { numPartitions, replicationFactor, assignments }: WantedTopic
): Omit<NamedResult, 'name'> | undefined {
  if (assignments.length === 0) return undefined
  const count = assignments.length
  if (numPartitions !== -1) {
    return {
      errorCode: ErrorCode.INVALID_REQUEST,
      errorMessage:
        `replicas are assigned to ${count} partitions: the number of partitions must be -1, not ${numPartitions}`
    }
  }
  const replicas = assignments[0]!.brokerIds.length
  if (replicationFactor !== -1) {
    return {
      errorCode: ErrorCode.INVALID_REQUEST,
      errorMessage: `replicas are assigned: their number must be -1, not ${replicationFactor}`
    }
  }
  const errorCode = ErrorCode.INVALID_REPLICA_ASSIGNMENT
  if (
    new Set(assignments.map(({ partitionIndex }) => partitionIndex)).size < count ||
    assignments.some(({ partitionIndex }) => partitionIndex < 0 || partitionIndex >= count)
  ) {
    return { errorCode, errorMessage: `the ${count} assigned partitions are not those from 0 to ${count - 1}` }
  }
  const uneven = assignments.find(({ brokerIds }) => brokerIds.length !== replicas)
  if (uneven !== undefined) {
    return {
      errorCode,
      errorMessage:
        `partition ${uneven.partitionIndex} is given ${uneven.brokerIds.length} replicas, others ${replicas}`
    }
  }
  return undefined
}

export const handleCreatePartitions: Handler<'createPartitions'> = (exchange, request, context) => {
  type Response = ResponseOf<typeof createPartitions>
  const twice = repeated(request.topics.map(({ name }) => name))
  const rejected = [...twice].map(name => ({ name, ...namedTwice }))
  const topics = request.topics.filter(({ name }) => !twice.has(name)).map(({ name, count, assignments }) => ({
    name,
    count,
    assignments: assignments?.map(({ brokerIds }) => brokerIds as NodeId[]) ?? null
  }))
  if (topics.length === 0) {
    exchange.respond({ results: rejected } satisfies Response)
    return true
  }
  const added = new Map(
    topics.map(({ name, count }) => [name, count - (context.metadata.byName(name)?.partitions.length ?? 0)])
  )
  const timeoutMs = clientTimeoutMs(request.timeoutMs)
  const failed = (errorCode: number, errorMessage: string): Response => ({
    results: [...rejected, ...topics.map(({ name }) => ({ name, errorCode, errorMessage }))]
  })
  if (rejectOverQuota(exchange, failed)) return true
  const create = (topics: readonly PartitionsRequest[], timeoutMs: number): void =>
    askController(
      exchange,
      context,
      { kind: 'create-partitions', topics, validateOnly: request.validateOnly, timeoutMs },
      controllerDeadlineMs(timeoutMs),
      failed,
      ({ results }): Response => {
        if (!request.validateOnly) chargeMutations(exchange, results, ({ name }) => added.get(name)!)
        return { results: [...rejected, ...results] }
      }
    )
  const { gateway } = context
  const deadline = gateway.now + timeoutMs
  const leftMs = (): number => clientTimeoutMs(Math.floor(deadline - gateway.now))
  if (request.validateOnly) create(topics, timeoutMs)
  else continueLater(exchange, withPins(gateway, topics, timeoutMs).then(pinned => create(pinned, leftMs())))
  return true
}

export const handleDeleteTopics: Handler<'deleteTopics'> = (exchange, request, context) => {
  type Response = ResponseOf<typeof deleteTopics>
  const isNamedOnce = ({ name, topicId }: { readonly name: string | null, readonly topicId: string }): boolean =>
    (name === null) !== (topicId === zeroUuid)
  const errorMessage = 'a topic is named either by its name or by its id'
  const rejected = request.topics.filter(topic => !isNamedOnce(topic)).map(({ name, topicId }) => ({
    name,
    topicId,
    errorCode: ErrorCode.INVALID_REQUEST,
    errorMessage
  }))
  const topics = [
    ...request.topicNames.map(name => ({ name, id: null })),
    ...request.topics.filter(isNamedOnce).map(({ name, topicId }) => ({
      name,
      id: name === null ? topicId as TopicId : null
    }))
  ]
  if (topics.length === 0) {
    exchange.respond({ topics: rejected } satisfies Response)
    return true
  }
  const known = topics.flatMap(({ name, id }) => context.metadata.find(name ?? '', id ?? '') ?? [])
  const sizes = new Map<TopicId | null, number>(known.map(({ id, partitions }) => [id, partitions.length]))
  const failed = (errorCode: number, errorMessage: string): Response => ({
    topics: [
      ...rejected,
      ...topics.map(({ name, id }) => ({ name, topicId: id ?? zeroUuid, errorCode, errorMessage }))
    ]
  })
  if (rejectOverQuota(exchange, failed)) return true
  askController(
    exchange,
    context,
    { kind: 'delete-topics', topics },
    controllerDeadlineMs(request.timeoutMs),
    failed,
    ({ results }): Response => {
      chargeMutations(exchange, results, ({ id }) => sizes.get(id) ?? 0)
      return {
        topics: [
          ...rejected,
          ...results.map(({ name, id, errorCode, errorMessage }) => ({
            name,
            topicId: id ?? zeroUuid,
            errorCode,
            errorMessage
          }))
        ]
      }
    }
  )
  return true
}
