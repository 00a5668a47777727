/**
 * Finds the partitions that must move because a replica is leaving: its broker is being drained, or its data folder was
 * lost and the node has returned with a new one.
 */
import type { MemberId, NodeId, PartitionIndex } from '../../../base/ids.ts'
import { isInternal } from '../../../protocol/domain/internal-topics.ts'
import { brokersToKeep, shrunk } from '../../../protocol/domain/placement/drain.ts'
import { placeMissing } from '../../../protocol/domain/placement/planner.ts'
import { allPlanBrokers, type EligibleBroker, currentMembers } from './candidates.ts'
import { type Members, type PartitionReassigned, sameMembers } from '../metadata/record.ts'
import { targetOf, type BrokerState, type MetadataState, type TopicState } from '../metadata/state.ts'
import { addedBy, type Move, type MoveKind, originOf, type MoveLimiter, type Wait } from './move-limiter.ts'
import { moveTo, replaced } from './reassignment.ts'

export interface MoverContext {
  readonly state: MetadataState
  /** The running brokers that may be assigned partitions. */
  readonly candidates: readonly EligibleBroker[]
}

export interface LimiterContext extends MoverContext {
  readonly limiter: MoveLimiter
}

/** What a partition needs. For a drain, `target` is only an example, because the planner chooses the brokers. */
type Need =
  { readonly step: 'repair', readonly target: Members } |
  { readonly step: 'drain', readonly target: Members, readonly from: Members } |
  { readonly step: 'wait', readonly target: Members, readonly wait: Wait }

interface Change extends Move {
  readonly topic: TopicState
  readonly need: Need
}

/** Returns the reassignments that may start now to move replicas off drained brokers and lost data folders. */
export function neededMoves (context: LimiterContext): PartitionReassigned[] {
  const { state, limiter } = context
  const live = liveMembers(state)
  const repairs: PartitionReassigned[] = []
  const [toFit, toAny]: [Chosen[], Chosen[]] = [[], []]
  for (const change of neededChanges(context, kind => limiter.hasPlace(kind))) {
    const { topic, partition, assignment, target, need } = change
    // No other broker can take over a repair, and one that has refused some writes may accept others.
    if (need.step === 'repair' && limiter.admits(change, true)) repairs.push(moveTo(change, assignment, target)!)
    if (need.step !== 'drain' || limiter.isRepairing(change)) continue
    // A partition without a majority has nothing to lose, and a broker that only the controller misses still copies.
    if (!limiter.admits(change, !hasMajority(originOf(assignment), live))) continue
    const drains = target.some(member => !need.from.includes(member) && limiter.isUnfit(member)) ? toAny : toFit
    drains.push({ topic, partition, from: need.from })
  }
  const able = withoutTroubled(context)
  const fit = { state, candidates: able.candidates.filter(({ member }) => !limiter.isUnfit(member)) }
  return [...repairs, ...completions(toFit, fit), ...completions(toAny, able)]
}

/** Leaves out the brokers that a move would have to wait for. */
export function withoutTroubled ({ state, candidates, limiter }: LimiterContext): MoverContext {
  return { state, candidates: candidates.filter(({ member }) => limiter.troubleOf(member) === undefined) }
}

/**
 * Yields the moves that repairs and drains need, and that have not started.
 * @param isWanted  lets a large drain skip the partitions that would find no place anyway
 */
export function* neededChanges (
  context: LimiterContext,
  isWanted: (kind: MoveKind) => boolean = () => true
): Generator<Change> {
  const { state } = context
  const leaving = new Map<MemberId, MoveKind>()
  for (const member of [...state.loadedMembers(), ...state.moving().flatMap(({ assignment }) => assignment.removing)]) {
    const broker = state.brokers.get(state.nodeOf(member)!)
    if (mustLeave(member, state)) leaving.set(member, broker?.draining === true && !broker.fenced ? 'drain' : 'repair')
  }
  if (leaving.size === 0) return
  // Partitions at rest on the same replicas need the same, and thousands of them may wait for hours.
  const needs = new Map<string, Need | undefined>()
  for (const topic of state.topics.values()) {
    for (const [partition, assignment] of topic.partitions.entries()) {
      const { replicas, origin } = assignment
      if (!replicas.some(member => leaving.has(member) && (origin !== null || isWanted(leaving.get(member)!)))) continue
      const [id, index] = [topic.id, partition as PartitionIndex]
      const key = origin === null ? `${isInternal(topic)} ${replicas.join()}` : `${id}-${partition}`
      if (!needs.has(key)) {
        const move = { id, partition: index, assignment, target: targetOf(assignment) }
        needs.set(key, repairOf(move, context) ?? drainOf(move, topic, context))
      }
      const need = needs.get(key)
      if (need !== undefined) yield { id, partition: index, assignment, target: need.target, topic, need }
    }
  }
}

/** Replaces lost folders by those that their brokers run on now. A move that waits for another broker gives way. */
function repairOf (move: Move, { state, candidates, limiter }: LimiterContext): Need | undefined {
  const renewed = (members: Members): Members | undefined => {
    const current = members.map(old => candidates.find(({ nodeId }) => nodeId === state.nodeOf(old))?.member ?? old)
    return sameMembers(current, members) ? undefined : current
  }
  const repaired = renewed(originOf(move.assignment))
  const awaited = repaired && limiter.waitOf(move)?.member
  const isHeldUp = awaited !== undefined && addedBy(move).includes(awaited) && !repaired!.includes(awaited)
  const target = isHeldUp ? repaired : renewed(move.target)
  return target && { step: 'repair', target }
}

/** Replaces or drops the replicas on drained brokers. If a new replica's broker fails, another one is tried. */
function drainOf (move: Move, topic: TopicState, { state, limiter }: LimiterContext): Need | undefined {
  const origin = originOf(move.assignment)
  const held = limiter.waitOf(move)
  // A change of the broker discards what has been copied, so a brief absence or a stall is no reason for one.
  const hasFailed = (member: MemberId): boolean =>
    state.brokers.get(state.nodeOf(member)!)?.fenced === true ||
    (held?.member === member && held.cause === 'unfit') || ['full', 'disk', 'cut'].includes(limiter.troubleOf(member)!)
  const isHeldUp = move.target.some(member => !currentMembers(origin, state).includes(member) && hasFailed(member))
  const from = isHeldUp && origin.some(member => isDraining(member, state)) ? origin : move.target
  let target = from
  let wait: Wait | undefined
  for (const member of from.filter(member => mustLeave(member, state))) {
    const own = state.brokers.get(state.nodeOf(member)!)
    const spare = (own?.draining === false ? [own] : spareBrokers(target, state)).map(({ member }) => member)
    const able = spare.filter(one => limiter.troubleOf(one) === undefined)
    const to = able.find(one => !limiter.isUnfit(one)) ?? able[0]
    if (to !== undefined) target = replaced(target, member, to)
    else if (spare[0] !== undefined) wait = { cause: limiter.troubleOf(spare[0])!, member: spare[0] }
    else if (own?.draining && target.length > brokersToKeep(target.length, isInternal(topic))) {
      target = target.filter(other => other !== member)
    } else wait = { cause: 'broker' }
  }
  return target === from ? wait && { step: 'wait', target: move.target, wait } : { step: 'drain', target, from }
}

/** Returns the brokers that could take a further replica of a partition, now or once they have recovered. */
function spareBrokers (members: Members, state: MetadataState): BrokerState[] {
  return [...state.brokers.values()]
    .filter(({ nodeId, draining }) => !draining && members.every(member => state.nodeOf(member) !== nodeId))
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
    const all = topic.partitions.map(assignment => currentMembers(targetOf(assignment), state))
    const indexes = new Set(some.map(({ partition }) => partition))
    return {
      partitions: some.map(({ from }) => ({ replicas: currentMembers(from, state), wanted })),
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
    const mayShrink = isInternal(topic) && spareBrokers(placed, state).length === 0
    const target = shrunk(placed, mayShrink, member => isDraining(member, state))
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
