/** Pure functions that choose partition leaders and plan the necessary handovers. */
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { MemberId, PartitionIndex, TopicId } from '../../../base/ids.ts'
import type { LeadersTable, Leadership } from '../leaders-table.ts'
import { noNode, type ElectLeaders, type PartitionResult, type TransferLeaders } from '../messages.ts'
import { targetOf, type Assignment, type MetadataState, type TopicState } from '../metadata/state.ts'

export interface LeaderContext {
  readonly state: MetadataState
  readonly leaders: LeadersTable
  /** Whether a replica may become a leader: its broker is live and fit, and is neither stopping nor being drained. */
  readonly mayLead: (member: MemberId) => boolean
}

/** The replica that should become a partition's leader, or the reason why leadership is not transferred. */
export type Choice =
  { readonly to: MemberId } |
  { readonly to?: undefined, readonly errorCode: number, readonly errorMessage: string }

const rejection = (errorCode: number, errorMessage: string): Choice => ({ errorCode, errorMessage })

/** Returns the outcome of a preferred leader election. */
export function choosePreferred (
  assignment: Assignment,
  leadership: Leadership | undefined,
  { mayLead }: LeaderContext
): Choice {
  const preferred = targetOf(assignment)[0]!
  if (leadership?.leader === preferred) {
    return rejection(ErrorCode.ELECTION_NOT_NEEDED, 'the preferred replica leads already')
  }
  if (leadership === undefined) {
    return rejection(ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE, 'the partition has no leader that could hand over')
  }
  if (!leadership.inSync.includes(preferred) || !mayLead(preferred)) {
    return rejection(ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE, 'the preferred replica is out of sync or unavailable')
  }
  return { to: preferred }
}

/**
 * Chooses the successor of the current leader: `wanted` if given, which must be one of the replicas, otherwise the
 * eligible replica that leads the fewest partitions.
 */
export function chooseSuccessor (
  assignment: Assignment,
  leadership: Leadership | undefined,
  wanted: MemberId | undefined,
  { mayLead }: LeaderContext,
  leads: (member: MemberId) => number
): Choice {
  if (leadership === undefined) {
    return rejection(ErrorCode.LEADER_NOT_AVAILABLE, 'the partition has no leader that could hand over')
  }
  if (wanted !== undefined) {
    if (wanted === leadership.leader) {
      return rejection(ErrorCode.ELECTION_NOT_NEEDED, 'the broker is already the leader')
    }
    return leadership.inSync.includes(wanted) && mayLead(wanted)
      ? { to: wanted }
      : rejection(ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE, 'the replica is out of sync or unavailable')
  }
  const others = targetOf(assignment).filter(member =>
    member !== leadership.leader && leadership.inSync.includes(member) && mayLead(member)
  )
  if (others.length === 0) {
    return rejection(ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE, 'no other in-sync replica is available')
  }
  return { to: others.reduce((best, member) => leads(member) < leads(best) ? member : best) }
}

export interface Election {
  readonly topic: string
  readonly partition: PartitionIndex
  readonly found: { readonly topic: TopicState, readonly assignment: Assignment } | undefined
}

/** Yields the partitions that a request lists, or all partitions if `partitions` is null. */
export function* electionsOf (
  partitions: ReadonlyArray<{ readonly topic: string, readonly partition: number }> | null,
  state: MetadataState
): Generator<Election> {
  if (partitions === null) {
    for (const topic of state.topics.values()) {
      for (const [partition, assignment] of topic.partitions.entries()) {
        yield { topic: topic.name, partition: partition as PartitionIndex, found: { topic, assignment } }
      }
    }
    return
  }
  for (const { topic: name, partition } of partitions) {
    const topic = state.topicByName(name)
    const assignment = topic?.partitions[partition]
    yield {
      topic: name,
      partition: partition as PartitionIndex,
      found: topic === undefined || assignment === undefined ? undefined : { topic, assignment }
    }
  }
}

export interface LeaderChange {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly from: MemberId
  readonly to: MemberId
}

export interface Awaited extends LeaderChange {
  /** The partition's index in the results of the request. */
  readonly index: number
}

export function planHandOver (
  request: Pick<ElectLeaders, 'kind' | 'preferred' | 'partitions'> | Pick<TransferLeaders, 'kind' | 'partitions'>,
  context: LeaderContext
): { readonly results: PartitionResult[], readonly awaited: readonly Awaited[] } {
  const { state, leaders } = context
  const results: PartitionResult[] = []
  const awaited: Awaited[] = []
  const given = new Map<MemberId, number>()
  const leads = (member: MemberId): number => state.loadOf(member).leaders + (given.get(member) ?? 0)
  let position = 0
  for (const { topic: name, partition, found } of electionsOf(request.partitions, state)) {
    const wanted = request.kind === 'transfer-leaders' ? request.partitions[position]!.to : noNode
    position++
    const respond = (errorCode: number, errorMessage: string | null): void => {
      results.push({ topic: name, partition, errorCode, errorMessage })
    }
    if (found === undefined) {
      respond(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, 'there is no such partition')
      continue
    }
    const leadership = leaders.get(found.topic.id, partition)
    const choice = request.kind === 'transfer-leaders'
      ? transferChoice(found.assignment, leadership, wanted, context, leads)
      : request.preferred
      ? choosePreferred(found.assignment, leadership, context)
      : uncleanChoice(leadership)
    if (choice.to !== undefined) {
      awaited.push({
        index: results.length,
        topicId: found.topic.id,
        partition,
        to: choice.to,
        from: leadership!.leader
      })
      given.set(choice.to, (given.get(choice.to) ?? 0) + 1)
      respond(ErrorCode.NONE, null)
    } else if (request.partitions !== null || choice.errorCode !== ErrorCode.ELECTION_NOT_NEEDED) {
      respond(choice.errorCode, choice.errorMessage)
    }
  }
  return { results, awaited }
}

function transferChoice (
  assignment: Assignment,
  leadership: Leadership | undefined,
  wanted: number,
  context: LeaderContext,
  leads: (member: MemberId) => number
): Choice {
  if (wanted === noNode) return chooseSuccessor(assignment, leadership, undefined, context, leads)
  // While a broker's data folder is replaced, the partition lists both the old and the new folder as replicas. Use the
  // one that remains after the reassignment.
  const member = targetOf(assignment).find(member => context.state.nodeOf(member) === wanted)
  return member === undefined
    ? rejection(ErrorCode.REPLICA_NOT_AVAILABLE, `broker ${wanted} holds no replica of the partition`)
    : chooseSuccessor(assignment, leadership, member, context, leads)
}

function uncleanChoice (leadership: Leadership | undefined): Choice {
  return leadership !== undefined
    ? rejection(ErrorCode.ELECTION_NOT_NEEDED, 'the partition has a leader')
    : rejection(
      ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE,
      'an unclean election would lose acknowledged writes: no replica becomes the leader without a majority'
    )
}
