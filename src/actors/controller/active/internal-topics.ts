/** The topics that the cluster makes for itself: how they come to be, and how they get all their replicas once there are brokers for them. */
import { ErrorCode } from '../../../base/domain/error-code.ts'
import type { MemberId, PartitionIndex, TopicId } from '../../../base/domain/ids.ts'
import {
  closedConfig,
  groupsTopic,
  internalConfig,
  internalReplicas,
  internalTopic,
  internalTopics,
  internalTopicsLevel,
  isClosed,
  isInternal
} from '../../../base/domain/internal-topics.ts'
import { uuidHex } from '../../../base/prng.ts'
import { rejectedTopic } from '../replies.ts'
import { closedGroups, type OpenGroups } from '../group-handover.ts'
import { chooseReplacement } from './assignment.ts'
import { Draft, problem, type Problem, type TopicContext } from './draft.ts'
import type { CreateInternalTopic, TopicResult } from '../messages.ts'
import type { MoverContext } from './mover.ts'
import type { Members, MetadataRecord, PartitionReassigned, TopicCreated } from '../metadata/record.ts'
import { targetOf, type MetadataState, type TopicState } from '../metadata/state.ts'
import { moveTo } from './reassignment.ts'
import type { Decision } from './topic-decisions.ts'

/** Asking again, or by several brokers at once, makes nothing more. A user's topic of that name, of a time before it meant anything, gets another one. */
export function decideInternalTopic (
  { name }: Pick<CreateInternalTopic, 'name'>,
  context: TopicContext
): Decision<TopicResult> {
  const { state } = context
  const present = state.topicByName(name)
  if (present !== undefined && isInternal(present)) {
    const { id, partitions, config } = present
    return {
      records: [],
      results: [{
        name,
        id,
        errorCode: ErrorCode.NONE,
        errorMessage: null,
        partitions: partitions.length,
        replicas: targetOf(partitions[0]!).length,
        config
      }]
    }
  }
  const created = createTopic(name, context)
  if ('errorCode' in created) {
    return { records: [], results: [rejectedTopic({ name, config: {} }, created.errorCode, created.errorMessage)] }
  }
  const { id, partitions, replicas, config } = created
  return {
    records: [...nameFreed(name, state), created],
    results: [{ name, id, errorCode: ErrorCode.NONE, errorMessage: null, partitions, replicas, config }]
  }
}

function nameFreed (name: string, state: MetadataState): MetadataRecord[] {
  const present = state.topicByName(name)
  return present === undefined ? [] : [{ kind: 'topic-renamed', id: present.id, name: freeName(`${name}.user`, state) }]
}

function createTopic (name: string, context: TopicContext): TopicCreated | Problem {
  const topic = internalTopic(name)
  if (topic === undefined) {
    return problem(ErrorCode.INVALID_TOPIC_EXCEPTION, `the cluster makes no topic ${name} for itself`)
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

// ---- groups that were in memory

/**
 * What comes with the feature level of internal topics in a cluster that has worked below it. The live broker with the lowest number has
 * the groups in memory. So it alone gets their topic, which stays closed until that broker has written them into it.
 */
export function groupsToCome (level: number, { state, random }: TopicContext): MetadataRecord[] {
  // Nobody can have committed an offset where there is no topic.
  if (state.featureLevel >= internalTopicsLevel || level < internalTopicsLevel || state.topics.size === 0) return []
  const [holder] = [...state.brokers.values()].filter(({ fenced }) => !fenced).sort((a, b) => a.nodeId - b.nodeId)
  if (holder === undefined) return []
  const { name, partitions } = groupsTopic
  return [...nameFreed(name, state), {
    kind: 'topic-created',
    name,
    id: uuidHex(random) as TopicId,
    partitions,
    replicas: 1,
    config: closedConfig(groupsTopic),
    assignments: Array.from({ length: partitions }, () => [holder.member])
  }]
}

/** `isLost`: nobody has the groups any more. A word that comes late, or twice, finds the topic open. */
export function decideOpenGroups ({ isLost }: Pick<OpenGroups, 'isLost'>, context: TopicContext): MetadataRecord[] {
  const closed = closedGroups(context.state)
  if (closed === undefined) return []
  return isLost
    ? recreate(closed.topic, context)
    : [{ kind: 'topic-config-changed', id: closed.topic.id, config: internalConfig(groupsTopic) }]
}

/** Another topic, so that nothing which the old one's broker still does can meet it. */
function recreate ({ id, name }: TopicState, context: TopicContext): MetadataRecord[] {
  const created = createTopic(name, context)
  return 'errorCode' in created ? [] : [{ kind: 'topic-deleted', id }, created]
}

/**
 * Waits for the broker that has the groups in memory, and gives them up with it. A broker that is only paused or cut off may still have them,
 * and must not coordinate them beside the new topic:
 *
 * ```
 *   silent for a session ──▶ fenced, committed ── as long again ──▶ the topic is made anew, open and empty
 *                                └─▶ the broker hears of that, or of no active controller: either way it answers no group any more
 * ```
 * It counts from the committed word, as a controller that was paused finds everybody silent, and may have been deposed.
 */
export class LostGroups {
  readonly #graceMs: number
  /** Since when the broker has been fenced. */
  #since: number | undefined

  /** @param graceMs  longer than any broker believes in a leader that it does not hear */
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

/** Returns at most `count` records that give internal topics the replicas which there were no brokers for before. */
export function missingReplicas ({ state, candidates }: MoverContext, count: number): PartitionReassigned[] {
  const records: PartitionReassigned[] = []
  if (candidates.length < internalReplicas) return records
  const loads = candidates.map(candidate => ({ ...candidate }))
  for (const { name } of internalTopics) {
    const topic = state.topicByName(name)
    if (topic === undefined || !isInternal(topic) || isClosed(topic)) continue
    const targets = topic.partitions.map(targetOf)
    for (const [partition, assignment] of topic.partitions.entries()) {
      if (records.length >= count) return records
      if (targets[partition]!.length >= internalReplicas || assignment.origin !== null) continue
      const target = targets[partition] = leastLeaderFirst(
        completed(targets[partition]!, state, loads),
        targets.toSpliced(partition, 1)
      )
      const record = moveTo({ id: topic.id, partition: partition as PartitionIndex }, assignment, target)
      if (record !== undefined) records.push(record)
    }
  }
  return records
}

function completed (
  present: Members,
  state: MetadataState,
  loads: Array<MoverContext['candidates'][number] & { replicas: number }>
): Members {
  let members = present
  while (members.length < internalReplicas) {
    const brokers = members.map(member => state.nodeOf(member))
    const racks = brokers.map(nodeId => state.brokers.get(nodeId!)?.rack ?? null)
    const chosen = chooseReplacement(loads.filter(({ nodeId }) => !brokers.includes(nodeId)), members, racks)
    if (chosen === undefined) break
    loads.find(({ member }) => member === chosen)!.replicas++
    members = [...members, chosen]
  }
  return members
}

/** One of them leads all partitions as long as it is alone: now they are shared out. */
function leastLeaderFirst (members: Members, others: readonly Members[]): Members {
  const leads = (member: MemberId): number => others.filter(([leader]) => leader === member).length
  const leader = members.reduce((least, member) => leads(member) < leads(least) ? member : least)
  return [leader, ...members.filter(member => member !== leader)]
}
