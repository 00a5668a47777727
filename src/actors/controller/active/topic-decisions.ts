/**
 * Decides requests about topics. These functions return records for valid changes and errors for the rest, and change
 * no state.
 */
import { isThrottledReplicas } from '../../../config/replication-rates.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { NodeId, TopicId } from '../../../base/ids.ts'
import { internalTopic, isInternal } from '../../../protocol/domain/internal-topics.ts'
import { keyPartitionsSetting, pinnedPartitions, pinWarning } from '../../../protocol/domain/key-partitions.ts'
import { newLevel } from '../../../protocol/domain/versions.ts'
import { uuidHex } from '../../../base/prng.ts'
import { topicNameProblem } from '../../../config/topic-config.ts'
import { success } from '../outcome.ts'
import { rejectedTopic, zeroId } from '../replies.ts'
import { alteredConfig, configProblem, newConfig } from './config-decisions.ts'
import { Draft, problem, type Problem, type TopicContext } from './draft.ts'
import type {
  ConfigRequest,
  CreatePartitions,
  CreateTopics,
  DeleteTopics,
  NamedResult,
  PartitionsRequest,
  TopicRequest,
  TopicResult,
  TopicsDeleted
} from '../messages.ts'
import type { Members, MetadataRecord, TopicCreated } from '../metadata/record.ts'
import { targetOf, type MetadataState } from '../metadata/state.ts'
import { switchProblem } from './tiering-decisions.ts'
import { retrySourceKey } from '../../../protocol/domain/dead-letters.ts'

export interface Decision<Result> {
  readonly records: readonly MetadataRecord[]
  readonly results: readonly Result[]
}

const namedTwice = problem(ErrorCode.INVALID_REQUEST, 'the topic is named twice in one request')
const internalProblem = (name: string): Problem =>
  problem(
    ErrorCode.INVALID_TOPIC_EXCEPTION,
    `${name} is an internal topic: only the cluster can create or change it`
  )

export function decideCreateTopics (
  { topics }: Pick<CreateTopics, 'topics'>,
  context: TopicContext
): Decision<TopicResult> {
  const records: TopicCreated[] = []
  const names = new Set<string>()
  const draft = new Draft(context)
  const results = topics.map(topic => {
    const decided = names.has(topic.name) ? namedTwice : createTopic(topic, context, draft)
    names.add(topic.name)
    if ('errorCode' in decided) return rejectedTopic(topic, decided.errorCode, decided.errorMessage)
    records.push(decided)
    const { name, id, partitions, replicas, config } = decided
    // With two replicas the majority is both, so no write is acknowledged while either one is down.
    const warning = replicas === 2
      ? 'two replicas survive the loss of a disk, but accept no writes while one is down: three keep accepting writes'
      : null
    return { name, id, errorCode: ErrorCode.NONE, errorMessage: warning, partitions, replicas, config }
  })
  return { records, results }
}

function createTopic (topic: TopicRequest, context: TopicContext, draft: Draft): TopicCreated | Problem {
  const { state, random, defaultPartitions, defaultReplicas = state.defaultReplicas } = context
  const { name } = topic
  const manual = topic.assignments ?? []
  const partitions = manual.length > 0 ? manual.length : topic.partitions === -1 ? defaultPartitions : topic.partitions
  const nameProblem = topicNameProblem(name)
  if (nameProblem !== undefined) return problem(ErrorCode.INVALID_TOPIC_EXCEPTION, nameProblem)
  if (state.topicByName(name) !== undefined) {
    return problem(ErrorCode.TOPIC_ALREADY_EXISTS, `topic ${name} exists already`)
  }
  if (internalTopic(name) !== undefined) return internalProblem(name)
  const decided = newConfig(topic.config)
  if (decided.problem !== undefined) return problem(ErrorCode.INVALID_CONFIG, decided.problem)
  if (partitions < 1) return problem(ErrorCode.INVALID_PARTITIONS, 'a topic has at least one partition')
  const crowded = draft.capacityProblem(partitions)
  if (crowded !== undefined) return crowded
  const assignments = manual.length > 0
    ? manualAssignments(manual, state)
    : draft.assign(partitions, topic.replicas === -1 ? defaultReplicas : topic.replicas, [])
  if ('errorCode' in assignments) return assignments
  const replicas = assignments[0]!.length
  const { config } = decided
  const { brokers, brokerConfigs, endedArchives } = state
  const facts = { brokers, brokerConfigs, endedArchives, archive: context.archive }
  const wrong = configProblem(config, facts) ?? switchProblem({}, config, facts)
  if (wrong !== undefined) return problem(ErrorCode.INVALID_CONFIG, wrong)
  const shortage = draft.reserve(name, assignments, Boolean(config[retrySourceKey]))
  if (shortage !== undefined) return shortage
  const id = uuidHex(random) as TopicId
  const choice = state.featureLevel >= newLevel && choiceOf(topic, context, draft)
  return { kind: 'topic-created', name, id, partitions, replicas, config, assignments, ...choice }
}

function choiceOf (
  { replicas, assignments, config }: TopicRequest,
  { defaultReplicas }: TopicContext,
  draft: Draft
): Pick<TopicCreated, 'hasChosenReplicas'> {
  if (assignments?.length) return { hasChosenReplicas: true }
  // A consumer copies the number of the original topic, whoever chose that.
  if (config[retrySourceKey]) return { hasChosenReplicas: false }
  if (defaultReplicas === undefined) return { hasChosenReplicas: replicas !== -1 }
  // The command line asks for fewer replicas by itself if the brokers are too few for the configured default.
  return defaultReplicas > draft.brokers ? {} : { hasChosenReplicas: true }
}

export function decideCreatePartitions (
  { topics }: Pick<CreatePartitions, 'topics'>,
  context: TopicContext
): Decision<NamedResult> {
  const records: MetadataRecord[] = []
  const names = new Set<string>()
  const draft = new Draft(context)
  const results = topics.map(topic => {
    const decided = names.has(topic.name) ? namedTwice : createPartitions(topic, context, draft)
    names.add(topic.name)
    if ('errorCode' in decided) return { name: topic.name, ...decided }
    const before = context.state.topicByName(topic.name)!
    let pinned = pinnedPartitions(before)
    if (pinned === 0 && topic.pinsKeys === true) {
      pinned = before.partitions.length
      // The pin comes first, so that no broker reports the new partitions without it.
      const config = { ...before.config, [keyPartitionsSetting]: String(pinned) }
      records.push({ kind: 'topic-config-changed', id: before.id, config })
    }
    records.push(decided)
    const warning = pinned > 0 ? pinWarning(topic.name, pinned) : null
    return { name: topic.name, errorCode: ErrorCode.NONE, errorMessage: warning }
  })
  return { records, results }
}

function createPartitions (
  { name, count, assignments: manual }: PartitionsRequest,
  { state }: TopicContext,
  draft: Draft
): MetadataRecord | Problem {
  const topic = state.topicByName(name)
  if (topic === undefined) return problem(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `there is no topic ${name}`)
  if (isInternal(topic)) return internalProblem(name)
  const have = topic.partitions.length
  const added = count - have
  if (added === 0) return problem(ErrorCode.INVALID_PARTITIONS, `topic ${name} has ${have} partitions already`)
  if (added < 0) {
    return problem(ErrorCode.INVALID_PARTITIONS, `topic ${name} has ${have} partitions; it cannot have fewer`)
  }
  if (manual !== null && manual.length !== added) {
    return problem(
      ErrorCode.INVALID_REPLICA_ASSIGNMENT,
      `${added} partitions are added, and replicas given for ${manual.length}`
    )
  }
  const crowded = draft.capacityProblem(added)
  if (crowded !== undefined) return crowded
  const existing = topic.partitions.map(targetOf)
  const replicas = existing[0]!.length
  const assignments = manual !== null ? manualAssignments(manual, state) : draft.assign(added, replicas, existing)
  if ('errorCode' in assignments) return assignments
  if (assignments[0]!.length !== replicas) {
    return problem(
      ErrorCode.INVALID_REPLICA_ASSIGNMENT,
      `the partitions of topic ${name} have ${replicas} replicas; ${assignments[0]!.length} are given`
    )
  }
  const shortage = draft.reserve(name, assignments)
  if (shortage !== undefined) return shortage
  return { kind: 'partitions-added', id: topic.id, assignments }
}

/** Decides a DeleteTopics request. As in Kafka, a topic listed twice is not deleted, and gets one error result. */
export function decideDeleteTopics (
  { topics }: Pick<DeleteTopics, 'topics'>,
  state: MetadataState
): Decision<TopicsDeleted['results'][number]> {
  const records: MetadataRecord[] = []
  const found = topics.map(({ name, id }) => ({
    name,
    id,
    topic: name === null ? state.topics.get(id ?? zeroId) : state.topicByName(name)
  }))
  const byTopic = Map.groupBy(
    found,
    ({ name, id, topic }) => topic?.id ?? (name === null ? `unknown id ${id}` : `unknown name ${name}`)
  )
  const results = Array.from(byTopic.values(), ([first, again]) => {
    const { name, id, topic } = first!
    const named = { name: topic?.name ?? name, id: topic?.id ?? id }
    if (again !== undefined) return { name, id, ...namedTwice }
    if (topic === undefined) {
      const errorCode = name === null ? ErrorCode.UNKNOWN_TOPIC_ID : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
      return { ...named, ...problem(errorCode, 'there is no such topic') }
    }
    if (isInternal(topic)) return { ...named, ...internalProblem(topic.name) }
    records.push({ kind: 'topic-deleted', id: topic.id })
    return { ...named, ...success }
  })
  return { records, results }
}

export function decideAlterConfigs (
  topics: readonly ConfigRequest[],
  state: MetadataState,
  archive?: TopicContext['archive']
): Decision<NamedResult> {
  const records: MetadataRecord[] = []
  const names = new Set<string>()
  const results = topics.map(request => {
    const decided = names.has(request.topic) ? namedTwice : alterConfig(request, state, archive)
    names.add(request.topic)
    if ('errorCode' in decided) return { name: request.topic, ...decided }
    records.push(...decided)
    return { name: request.topic, ...success }
  })
  return { records, results }
}

function alterConfig (
  request: ConfigRequest,
  state: MetadataState,
  archive: TopicContext['archive']
): MetadataRecord[] | Problem {
  const nameProblem = topicNameProblem(request.topic)
  if (nameProblem !== undefined) return problem(ErrorCode.INVALID_TOPIC_EXCEPTION, nameProblem)
  const topic = state.topicByName(request.topic)
  if (topic === undefined) return problem(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `there is no topic ${request.topic}`)
  // Users may not configure an internal topic. Replication throttles are the exception, because its replicas move
  // between brokers like those of any other topic.
  const onlyThrottles = !request.replace && request.changes.length > 0 &&
    request.changes.every(({ name }) => isThrottledReplicas(name))
  if (isInternal(topic) && !onlyThrottles) return internalProblem(topic.name)
  const { brokers, brokerConfigs, endedArchives } = state
  const facts = { brokers, brokerConfigs, endedArchives, archive }
  const altered = alteredConfig(topic.config, request, facts)
  if (altered.problem !== undefined) return problem(ErrorCode.INVALID_CONFIG, altered.problem)
  return altered.changed ? [{ kind: 'topic-config-changed', id: topic.id, config: altered.config }] : []
}

/** Validates a manual assignment. Any registered broker is accepted, even one that is currently down. */
function manualAssignments (assignments: ReadonlyArray<readonly NodeId[]>, state: MetadataState): Members[] | Problem {
  const replicas = assignments[0]!.length
  const members: Members[] = []
  for (const nodes of assignments) {
    const decided = membersOfNodes(nodes, state)
    if ('errorCode' in decided) return decided
    if (nodes.length !== replicas) {
      return problem(ErrorCode.INVALID_REPLICA_ASSIGNMENT, 'all partitions of a topic have the same number of replicas')
    }
    members.push(decided)
  }
  return members
}

/** Maps broker ids to their current Raft member ids, in order, or returns why they are no valid replica list. */
export function membersOfNodes (nodes: readonly NodeId[], state: MetadataState): Members | Problem {
  if (nodes.length === 0) return problem(ErrorCode.INVALID_REPLICA_ASSIGNMENT, 'a partition has at least one replica')
  if (new Set(nodes).size !== nodes.length) {
    return problem(ErrorCode.INVALID_REPLICA_ASSIGNMENT, `broker named twice in ${nodes.join(', ')}`)
  }
  const members = nodes.map(node => state.memberOf(node))
  const unknown = nodes[members.indexOf(undefined)]
  if (unknown !== undefined) return problem(ErrorCode.INVALID_REPLICA_ASSIGNMENT, `there is no broker ${unknown}`)
  return members as Members
}
