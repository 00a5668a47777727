/**
 * Finds the partitions that must move because a replica is leaving: its broker is being drained, or its data folder was
 * lost and the node has returned with a new one.
 */
import type { MemberId, NodeId, PartitionIndex } from '../../../base/ids.ts'
import { isClosed, isInternal } from '../../../domain/internal-topics.ts'
import { brokersToKeep, shrunk } from '../../../domain/placement/drain.ts'
import { placeMissing } from '../../../domain/placement/planner.ts'
import { allPlanBrokers, type Candidate, currentFolders } from './candidates.ts'
import { type Members, type PartitionReassigned, sameMembers } from '../metadata/record.ts'
import { targetOf, type MetadataState, type TopicState } from '../metadata/state.ts'
import { addedBy, type Move, type MoveKind, originOf, type Pace, type Wait } from './pace.ts'
import { moveTo, replaced } from './reassignment.ts'

export interface MoverContext {
  readonly state: MetadataState
  /** The running brokers that may be assigned partitions. */
  readonly candidates: readonly Candidate[]
}

export interface PacedContext extends MoverContext {
  readonly pace: Pace
}

/** A move that a partition needs. For a drain, `target` is only an example, because the planner chooses the brokers. */
type Change =
  Move &
  ({ readonly step: 'repair' } | { readonly step: 'drain', readonly chosen: Chosen } | {
    readonly step: 'wait'
    readonly wait: Wait
  })

/** Returns the reassignments that may start now to move replicas off drained brokers and lost data folders. */
export function neededMoves (context: PacedContext): PartitionReassigned[] {
  const { state, pace } = context
  const live = liveMembers(state)
  const repairs: PartitionReassigned[] = []
  const drains: Chosen[] = []
  for (const change of neededChanges(context, kind => pace.hasPlace(kind))) {
    const { assignment, target } = change
    // No other broker can take over a repair, and one that has refused some writes may accept others.
    if (change.step === 'repair' && pace.admits(change, true)) repairs.push(moveTo(change, assignment, target)!)
    if (change.step !== 'drain' || pace.isRepairing(change)) continue
    // A partition without a majority has nothing to lose, and a broker that only the controller misses still copies.
    if (pace.admits(change, !hasMajority(originOf(assignment), live))) drains.push(change.chosen)
  }
  return [...repairs, ...completions(drains, withoutTroubled(context))]
}

/** Leaves out the brokers that a move would have to wait for. */
export function withoutTroubled ({ state, candidates, pace }: PacedContext): MoverContext {
  return { state, candidates: candidates.filter(({ member }) => pace.troubleOf(member) === undefined) }
}

/**
 * Yields the moves that repairs and drains need, and that have not started.
 * @param isWanted  lets a large drain skip the partitions that would find no place anyway
 */
export function* neededChanges (
  context: PacedContext,
  isWanted: (kind: MoveKind) => boolean = () => true
): Generator<Change> {
  const { state } = context
  const leaving = new Map<MemberId, MoveKind>()
  for (const member of [...state.loadedMembers(), ...state.moving().flatMap(({ assignment }) => assignment.removing)]) {
    const broker = state.brokers.get(state.nodeOf(member)!)
    if (mustLeave(member, state)) leaving.set(member, broker?.draining === true && !broker.fenced ? 'drain' : 'repair')
  }
  if (leaving.size === 0) return
  for (const topic of state.topics.values()) {
    // While consumer groups migrate from memory into `__consumer_offsets`, that topic must stay on the broker that
    // holds them.
    if (isClosed(topic)) continue
    for (const [partition, assignment] of topic.partitions.entries()) {
      const { replicas, origin } = assignment
      if (!replicas.some(member => leaving.has(member) && (origin !== null || isWanted(leaving.get(member)!)))) continue
      const move = { id: topic.id, partition: partition as PartitionIndex, assignment, target: targetOf(assignment) }
      const change = repairOf(move, context) ?? drainOf(move, topic, context)
      if (change !== undefined) yield change
    }
  }
}

/** Replaces lost folders by those that their brokers run on now. A move that waits for another broker gives way. */
function repairOf (move: Move, context: PacedContext): Change | undefined {
  const { state, candidates, pace } = context
  const renewed = (members: Members): Members | undefined => {
    const current = members.map(old => candidates.find(({ nodeId }) => nodeId === state.nodeOf(old))?.member ?? old)
    return sameMembers(current, members) ? undefined : current
  }
  const origin = originOf(move.assignment)
  const repaired = renewed(origin)
  const awaited = pace.waitOf(move)?.member
  const isHeldUp = awaited !== undefined && addedBy(move).includes(awaited) && !repaired?.includes(awaited)
  const resumes = state.movePlan.has(move.id, move.partition) || origin.some(member => isDraining(member, state))
  const target = (isHeldUp && resumes ? repaired : undefined) ?? renewed(move.target)
  return target && { ...move, target, step: 'repair' }
}

/** Replaces or drops the replicas on drained brokers. If the new replica's disk has filled up, another one is tried. */
function drainOf (move: Move, topic: TopicState, context: PacedContext): Change | undefined {
  const { state, pace } = context
  const origin = originOf(move.assignment)
  const isNew = (member: MemberId): boolean => !currentFolders(origin, state).includes(member)
  const isHeldUp = move.target.some(member => isNew(member) && pace.troubleOf(member) === 'full')
  const from = isHeldUp && origin.some(member => isDraining(member, state)) ? origin : move.target
  let target = from
  let wait: Wait | undefined
  for (const member of from.filter(member => mustLeave(member, state))) {
    const own = state.brokers.get(state.nodeOf(member)!)
    const spare = own?.draining === false ? [own] : [...state.brokers.values()]
      .filter(({ nodeId, draining }) => !draining && target.every(other => state.nodeOf(other) !== nodeId))
    const to = spare.find(({ member }) => pace.troubleOf(member) === undefined)
    if (to !== undefined) target = replaced(target, member, to.member)
    else if (own?.draining && target.length > brokersToKeep(target.length, isInternal(topic))) {
      target = target.filter(other => other !== member)
    } else wait = spare[0] ? { cause: pace.troubleOf(spare[0].member)!, member: spare[0].member } : { cause: 'broker' }
  }
  if (target === from) return wait && { ...move, step: 'wait', wait }
  return { ...move, target, step: 'drain', chosen: { topic, partition: move.partition, from } }
}

/** Returns the brokers' loads after a drain of this one, as the moves would be planned now. */
export function loadsAfterDrain (nodeId: NodeId, { state: before, candidates }: MoverContext): MetadataState['loads'] {
  const state = before.clone()
  state.apply({ kind: 'broker-draining', nodeId, draining: true })
  const chosen = [...state.topics.values()].flatMap(topic =>
    topic.partitions.map((assignment, partition) => ({ topic, partition, from: targetOf(assignment) }))
      .filter(({ from }) => from.some(member => mustLeave(member, state)))
  )
  for (const move of completions(chosen, { state, candidates })) state.apply(move)
  return state.loads
}

export interface Chosen {
  readonly topic: TopicState
  readonly partition: number
  /** The replicas that the plan starts from. */
  readonly from: Members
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
      partitions: some.map(({ from }) => ({ replicas: currentFolders(from, state), wanted })),
      fixed: all.filter((_, partition) => !indexes.has(partition))
    }
  })
  const planned = placeMissing({ brokers: allPlanBrokers(candidates, state), loads: state.loads, topics }).flat()
  return [...byTopic.values()].flat().flatMap(({ topic, partition, from }, index) => {
    const assignment = topic.partitions[partition]!
    // A replica moves from a lost data folder to its broker's new one only once that is live.
    const placed = Array.from(
      new Set(planned[index] as Members),
      member =>
        candidates.some(candidate => candidate.member === member)
          ? member
          : from.find(old => state.nodeOf(old) === state.nodeOf(member))!
    )
    const target = shrunk(placed, isInternal(topic), member => isDraining(member, state))
    return moveTo({ id: topic.id, partition: partition as PartitionIndex }, assignment, target) ?? []
  })
}

function liveMembers ({ brokers }: MetadataState): ReadonlySet<MemberId> {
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
