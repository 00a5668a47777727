/**
 * Finds the partitions that must move because a replica is leaving: its broker is being drained, or its data folder was
 * lost and the node has returned with a new one. Only a few partitions move at a time, because each new replica copies
 * the whole log over the network.
 */
import type { MemberId, NodeId, PartitionIndex } from '../../../base/ids.ts'
import { isClosed, isInternal } from '../../../domain/internal-topics.ts'
import { chooseReplacement, type Candidate } from './assignment.ts'
import type { Members, PartitionReassigned } from '../metadata/record.ts'
import { targetOf, type MetadataState } from '../metadata/state.ts'
import { moveTo, replaced } from './reassignment.ts'

/**
 * The controller starts reassignments of its own (to empty a broker, or to replace or add replicas) only while fewer
 * than this many reassignments are making progress.
 */
export const movesMax = 100

export interface MoverContext {
  readonly state: MetadataState
  /** The brokers that may be assigned partitions. */
  readonly candidates: readonly Candidate[]
}

/** Returns up to `count` reassignments that move replicas off drained brokers and lost data folders, if possible. */
export function neededMoves ({ state, candidates }: MoverContext, count: number): PartitionReassigned[] {
  const leaving = new Set([...state.loadedMembers()].filter(member => mustLeave(member, state)))
  const records: PartitionReassigned[] = []
  if (leaving.size === 0 || count <= 0) return records
  const loads = candidates.map(candidate => ({ ...candidate }))
  const live = liveMembers(state)
  for (const topic of state.topics.values()) {
    // While consumer groups migrate from memory into `__consumer_offsets`, that topic must stay on the broker that
    // holds them.
    if (isClosed(topic)) continue
    for (const [partition, assignment] of topic.partitions.entries()) {
      const before = targetOf(assignment)
      if (!before.some(member => leaving.has(member))) continue
      // If most of a partition's replicas are down, its move must wait until a broker returns. Limit the number of such
      // waiting moves too, because they would then all start to copy at once.
      const wouldWait = assignment.origin === null && !hasMajority(before, live)
      if (wouldWait && state.movingCount + records.length >= movesMax) continue
      const after = withoutLeaving(before, leaving, state, loads, isInternal(topic))
      const record = moveTo({ id: topic.id, partition: partition as PartitionIndex }, assignment, after)
      if (record !== undefined) records.push(record)
      if (records.length >= count) return records
    }
  }
  return records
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

function liveMembers ({ brokers }: MetadataState): ReadonlySet<MemberId> {
  return new Set(brokers.values().filter(({ fenced }) => !fenced).map(({ member }) => member))
}

function hasMajority (members: Members, live: ReadonlySet<MemberId>): boolean {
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
      const needed = isInternal(topic) ? 1 : target.length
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

/**
 * Returns the replica list in the same order, with a substitute for each leaving replica. A replica without a
 * substitute stays.
 * @param shrinks  whether a replica on a drained broker is dropped even without a substitute, provided that others
 *   remain. This suits internal topics, whose replication factor no user chose.
 */
function withoutLeaving (
  before: Members,
  leaving: ReadonlySet<MemberId>,
  state: MetadataState,
  loads: Array<Candidate & { replicas: number }>,
  shrinks: boolean
): Members {
  let after = before
  for (const member of before) {
    if (!leaving.has(member)) continue
    const substitute = substituteFor(member, after, leaving, state, loads)
    if (substitute === undefined) {
      if (shrinks && after.length > 1 && isDraining(member, state)) after = after.filter(other => other !== member)
      continue
    }
    after = replaced(after, member, substitute)
    const taken = loads.find(candidate => candidate.member === substitute)
    if (taken !== undefined) taken.replicas++
  }
  return after
}

function substituteFor (
  member: MemberId,
  present: Members,
  leaving: ReadonlySet<MemberId>,
  state: MetadataState,
  loads: readonly Candidate[]
): MemberId | undefined {
  const successor = state.memberOf(state.nodeOf(member)!)
  // The broker came back with a new data folder. Move the replica to that folder, but only once the broker is live.
  if (successor !== undefined && successor !== member && state.brokers.get(state.nodeOf(member)!)!.draining === false) {
    return present.includes(successor) || !loads.some(candidate => candidate.member === successor)
      ? undefined
      : successor
  }
  const stay = present.filter(other => other !== member)
  const racks = stay.filter(other => !leaving.has(other)).map(other =>
    state.brokers.get(state.nodeOf(other)!)?.rack ?? null
  )
  // Exclude the brokers that already have a replica of this partition, even in another data folder.
  const nodes = new Set(stay.map(other => state.nodeOf(other)))
  return chooseReplacement(loads.filter(({ nodeId }) => !nodes.has(nodeId)), present, racks)
}
