/** Creates the internal topics, and brings them to their full replication factor once there are enough brokers. */
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { TopicId } from '../../../base/ids.ts'
import {
  closedConfig,
  groupsTopic,
  internalConfig,
  internalReplicas,
  internalTopic,
  internalTopics,
  isClosed,
  isInternal
} from '../../../protocol/domain/internal-topics.ts'
import { uuidHex } from '../../../base/prng.ts'
import { success } from '../outcome.ts'
import { rejectedTopic } from '../replies.ts'
import { closedGroups, type OpenGroups } from '../group-handover.ts'
import { Draft, problem, type Problem, type TopicContext } from './draft.ts'
import type { CreateInternalTopic, TopicResult } from '../messages.ts'
import { type Chosen, completions, type MoverContext } from './mover.ts'
import type { MetadataRecord, PartitionReassigned, TopicCreated } from '../metadata/record.ts'
import { targetOf, type MetadataState, type TopicState } from '../metadata/state.ts'
import type { Decision } from './topic-decisions.ts'
import { levelFor } from '../../../protocol/domain/versions.ts'

/**
 * Creates an internal topic. Repeated or concurrent requests create it only once. If a user's topic took the name
 * before it was reserved, that topic is renamed.
 */
export function decideInternalTopic (
  { name }: Pick<CreateInternalTopic, 'name'>,
  context: TopicContext
): Decision<TopicResult> {
  const { state } = context
  const present = state.topicByName(name)
  if (present !== undefined && isInternal(present)) {
    const { id, partitions, config } = present
    const replicas = targetOf(partitions[0]!).length
    return { records: [], results: [{ name, id, ...success, partitions: partitions.length, replicas, config }] }
  }
  const created = createTopic(name, context)
  if ('errorCode' in created) {
    return { records: [], results: [rejectedTopic({ name, config: {} }, created.errorCode, created.errorMessage)] }
  }
  const { id, partitions, replicas, config } = created
  return {
    records: [...renameConflicting(name, state), created],
    results: [{ name, id, ...success, partitions, replicas, config }]
  }
}

function renameConflicting (name: string, state: MetadataState): MetadataRecord[] {
  const present = state.topicByName(name)
  return present === undefined ? [] : [{ kind: 'topic-renamed', id: present.id, name: freeName(`${name}.user`, state) }]
}

function createTopic (name: string, context: TopicContext): TopicCreated | Problem {
  const topic = internalTopic(name)
  if (topic === undefined) {
    return problem(ErrorCode.INVALID_TOPIC_EXCEPTION, `${name} is not an internal topic`)
  }
  const { partitions, level } = topic
  if (context.state.featureLevel < level) {
    return problem(ErrorCode.UNSUPPORTED_VERSION, `${name} needs feature level ${level}`)
  }
  const draft = new Draft(context)
  const shortage = draft.shortage(partitions)
  if (shortage !== undefined) return shortage
  const assignments = draft.assign(partitions, Math.min(internalReplicas, draft.brokers), [])
  if ('errorCode' in assignments) return assignments
  return {
    kind: 'topic-created',
    name,
    id: uuidHex(context.random) as TopicId,
    partitions,
    replicas: assignments[0]!.length,
    config: internalConfig(topic),
    assignments
  }
}

function freeName (wanted: string, state: MetadataState): string {
  let name = wanted
  for (let number = 2; state.topicByName(name) !== undefined; number++) name = `${wanted}-${number}`
  return name
}

// ---- migration of in-memory groups

/**
 * Returns the records that create `__consumer_offsets` when an existing cluster is raised to the feature level of
 * internal topics. Until then, the live broker with the lowest node id holds the consumer groups in memory, so it gets
 * all partitions of the topic. The topic is created closed: it serves no clients until that broker has written the
 * groups into it.
 */
export function groupsToCome (level: number, { state, random }: TopicContext): MetadataRecord[] {
  // A cluster without topics has no committed offsets to migrate.
  if (state.featureLevel >= levelFor.internalTopics || level < levelFor.internalTopics || state.topics.size === 0) {
    return []
  }
  const [holder] = [...state.brokers.values()].filter(({ fenced }) => !fenced).sort((a, b) => a.nodeId - b.nodeId)
  if (holder === undefined) return []
  const { name, partitions } = groupsTopic
  return [...renameConflicting(name, state), {
    kind: 'topic-created',
    name,
    id: uuidHex(random) as TopicId,
    partitions,
    replicas: 1,
    config: closedConfig(groupsTopic),
    assignments: Array.from({ length: partitions }, () => [holder.member])
  }]
}

/**
 * Returns the metadata records that finish moving consumer groups from memory into `__consumer_offsets`. They open that
 * topic to clients, or recreate it empty if the groups are lost. If it is already open, there are none.
 */
export function decideOpenGroups ({ isLost }: Pick<OpenGroups, 'isLost'>, context: TopicContext): MetadataRecord[] {
  const closed = closedGroups(context.state)
  if (closed === undefined) return []
  return isLost
    ? recreate(closed.topic, context)
    : [{ kind: 'topic-config-changed', id: closed.topic.id, config: internalConfig(groupsTopic) }]
}

/** Recreates the topic under a new id, so that delayed writes to the old topic cannot end up in the new one. */
function recreate ({ id, name }: TopicState, context: TopicContext): MetadataRecord[] {
  const created = createTopic(name, context)
  return 'errorCode' in created ? [] : [{ kind: 'topic-deleted', id }, created]
}

/**
 * During an upgrade, one broker migrates the consumer groups from its memory into `__consumer_offsets`. This class
 * gives the groups up and recreates the topic if that broker stays down. A broker that is only paused or cut off may
 * still have the groups, and must stop coordinating them before the new topic opens:
 *
 * ```
 *   silent for a session ──▶ fenced, committed ── another session ──▶ the topic is recreated, open and empty
 *                                └─▶ the broker learns of it, or loses the active controller;
 *                                    either way it stops serving groups
 * ```
 * The second wait starts when the fencing is committed, because a controller that was paused sees all brokers as
 * silent, and may have been deposed.
 */
export class LostGroups {
  readonly #graceMs: number
  /** Since when the broker that holds the in-memory consumer groups is known to be down. Undefined while it is up. */
  #since: number | undefined

  /**
   * @param graceMs How long to wait after the broker is declared down before giving up its groups. This must be longer
   *   than a broker keeps serving groups after it is cut off from the cluster.
   */
  constructor (graceMs: number) {
    this.#graceMs = graceMs
  }

  check (context: TopicContext, committed: MetadataState, now: number): MetadataRecord[] {
    const { state } = context
    const closed = closedGroups(state)
    if (closed === undefined) return []
    const nodeId = state.nodeOf(closed.holder)!
    this.#since = committed.brokers.get(nodeId)?.fenced === true ? this.#since ?? now : undefined
    const isReplaced = state.brokers.get(nodeId)?.member !== closed.holder
    return isReplaced || (this.#since !== undefined && now - this.#since >= this.#graceMs)
      ? recreate(closed.topic, context)
      : []
  }
}

// ---- replicas

/** Returns the reassignments that add replicas to internal topics created with too few brokers. They are few. */
export function missingReplicas (context: MoverContext): PartitionReassigned[] {
  if (context.candidates.length < internalReplicas) return []
  const chosen: Chosen[] = []
  for (const { name } of internalTopics) {
    const topic = context.state.topicByName(name)
    if (topic === undefined || !isInternal(topic) || isClosed(topic)) continue
    for (const [partition, { replicas, origin }] of topic.partitions.entries()) {
      if (origin === null && replicas.length < internalReplicas) chosen.push({ topic, partition, from: replicas })
    }
  }
  return completions(chosen, context, internalReplicas)
}
