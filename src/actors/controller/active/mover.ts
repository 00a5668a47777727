/**
 * Finds the partitions that must move because a replica is leaving: its broker is being drained, or its data folder was
 * lost and the node has returned with a new one. Only a few partitions move at a time, because each new replica copies
 * the whole log over the network.
 */
import type { MemberId, NodeId, PartitionIndex } from '../../../base/ids.ts'
import { isClosed, isInternal } from '../../../domain/internal-topics.ts'
import { brokersToKeep, shrunk } from '../../../domain/placement/drain.ts'
import { placeMissing } from '../../../domain/placement/planner.ts'
import { allPlanBrokers, type Candidate, currentFolders } from './candidates.ts'
import type { Members, PartitionReassigned } from '../metadata/record.ts'
import { targetOf, type MetadataState, type TopicState } from '../metadata/state.ts'
import { moveTo } from './reassignment.ts'

/**
 * The controller starts reassignments of its own (for drains, lost folders and rebalances) only while fewer
 * than this many reassignments are making progress.
 */
export const movesMax = 100

export interface MoverContext {
  readonly state: MetadataState
  /** The brokers that may be assigned partitions. */
  readonly candidates: readonly Candidate[]
}

/** Returns up to `count` reassignments that move replicas off drained brokers and lost data folders, if possible. */
export function neededMoves (context: MoverContext, count: number): PartitionReassigned[] {
  const { state } = context
  const leaving = new Set([...state.loadedMembers()].filter(member => mustLeave(member, state)))
  if (leaving.size === 0) return []
  const live = liveMembers(state)
  const { movingCount } = state
  const chosen: Chosen[] = []
  for (const topic of state.topics.values()) {
    // While consumer groups migrate from memory into `__consumer_offsets`, that topic must stay on the broker that
    // holds them.
    if (isClosed(topic)) continue
    for (const [partition, assignment] of topic.partitions.entries()) {
      if (chosen.length >= count) return completions(chosen, context)
      const before = targetOf(assignment)
      if (!before.some(member => leaving.has(member) && canLeave(member, before, topic, context))) continue
      // If most of a partition's replicas are down, its move must wait until a broker returns. Limit the number of such
      // waiting moves too, because they would then all start to copy at once.
      const wouldWait = assignment.origin === null && !hasMajority(before, live)
      if (!wouldWait || movingCount + chosen.length < movesMax) chosen.push({ topic, partition })
    }
  }
  return completions(chosen, context)
}

/** Returns the brokers' loads after a drain of this one, as the moves would be planned now. */
export function loadsAfterDrain (nodeId: NodeId, { state: before, candidates }: MoverContext): MetadataState['loads'] {
  const state = before.clone()
  state.apply({ kind: 'broker-draining', nodeId, draining: true })
  for (const move of neededMoves({ state, candidates }, Infinity)) state.apply(move)
  return state.loads
}

export interface Chosen {
  readonly topic: TopicState
  readonly partition: number
}

/** Returns the moves that replace these partitions' leaving replicas, and give each at least `wanted` replicas. */
export function completions (chosen: readonly Chosen[], context: MoverContext, wanted = 0): PartitionReassigned[] {
  if (chosen.length === 0) return []
  const { state, candidates } = context
  const byTopic = Map.groupBy(chosen, ({ topic }) => topic)
  const topics = Array.from(byTopic, ([topic, some]) => {
    const all = topic.partitions.map(assignment => currentFolders(targetOf(assignment), state))
    const indexes = new Set(some.map(({ partition }) => partition))
    return {
      partitions: some.map(({ partition }) => ({ replicas: all[partition]!, wanted })),
      fixed: all.filter((_, partition) => !indexes.has(partition))
    }
  })
  const planned = placeMissing({ brokers: allPlanBrokers(candidates, state), loads: state.loads, topics }).flat()
  return [...byTopic.values()].flat().flatMap(({ topic, partition }, index) => {
    const assignment = topic.partitions[partition]!
    // A replica moves from a lost data folder to its broker's new one only once that is live.
    const replaced = Array.from(
      new Set(planned[index] as Members),
      member =>
        candidates.some(candidate => candidate.member === member)
          ? member
          : targetOf(assignment).find(old => state.nodeOf(old) === state.nodeOf(member))!
    )
    const target = shrunk(replaced, isInternal(topic), member => isDraining(member, state))
    return moveTo({ id: topic.id, partition: partition as PartitionIndex }, assignment, target) ?? []
  })
}

/**
 * Returns the number of moves that can advance. A move to a dead broker, or of a partition without a live majority,
 * copies nothing and may never end, so it must not keep others from starting.
 */
export function advancingMoves (state: MetadataState): number {
  const live = liveMembers(state)
  let count = 0
  for (const { assignment } of state.moving()) {
    const { adding, origin, replicas } = assignment
    const hasMajorities = hasMajority(origin ?? replicas, live) && hasMajority(targetOf(assignment), live)
    if (hasMajorities && adding.every(one => live.has(one))) count++
  }
  return count
}

export function liveMembers ({ brokers }: MetadataState): ReadonlySet<MemberId> {
  return new Set(brokers.values().filter(({ fenced }) => !fenced).map(({ member }) => member))
}

export function hasMajority (members: Members, live: ReadonlySet<MemberId>): boolean {
  return 2 * members.filter(one => live.has(one)).length > members.length
}

/**
 * Returns the number of replicas that a broker still holds in any of its data folders, including those being removed.
 */
export function replicasLeft (nodeId: NodeId, state: MetadataState): number {
  const members = foldersOf(nodeId, state)
  let count = members.reduce((sum, member) => sum + state.loadOf(member).replicas, 0)
  for (const { assignment } of state.moving()) if (assignment.removing.some(member => members.includes(member))) count++
  return count
}

/**
 * Returns the smallest number of brokers that could take over a broker's replicas, or 0 if it has none. One broker is
 * enough for an internal topic.
 */
export function brokersNeeded (nodeId: NodeId, state: MetadataState): number {
  const members = foldersOf(nodeId, state)
  let most = 0
  for (const topic of state.topics.values()) {
    for (const assignment of topic.partitions) {
      const target = targetOf(assignment)
      const needed = brokersToKeep(target.length, isInternal(topic))
      if (needed > most && target.some(member => members.includes(member))) most = needed
    }
  }
  return most
}

function foldersOf (nodeId: NodeId, state: MetadataState): MemberId[] {
  return [...state.members].filter(([, known]) => known.nodeId === nodeId).map(([member]) => member)
}

function mustLeave (member: MemberId, state: MetadataState): boolean {
  return state.isRetired(member) || isDraining(member, state)
}

function isDraining (member: MemberId, state: MetadataState): boolean {
  return state.brokers.get(state.nodeOf(member)!)?.draining === true
}

/** Whether a leaving replica can be replaced or dropped now. The others must not use up the quota of moves. */
function canLeave (member: MemberId, all: Members, topic: TopicState, { state, candidates }: MoverContext): boolean {
  if (all.length > brokersToKeep(all.length, isInternal(topic)) && isDraining(member, state)) return true
  const node = state.nodeOf(member)!
  return state.brokers.get(node)?.draining === false
    ? candidates.some(({ nodeId }) => nodeId === node)
    : candidates.some(({ nodeId }) => all.every(other => state.nodeOf(other) !== nodeId))
}
