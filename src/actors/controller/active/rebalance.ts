/**
 * Stores the plan of a rebalance, and starts its moves as earlier ones end. A planned move only names the brokers that
 * a partition should end up on. Its progress is read from the partition's assignment, so a repeated request and a new
 * active controller both find nothing to do twice. These functions change no state.
 */
import type { MemberId, PartitionIndex } from '../../../base/ids.ts'
import { rebalanceLevel } from '../../../base/versions.ts'
import { ErrorCode } from '../../../domain/error-code.ts'
import { isClosed } from '../../../domain/internal-topics.ts'
import { MovePlan } from '../metadata/move-plan.ts'
import { type Members, type MetadataRecord, type PlannedMove, sameMembers } from '../metadata/record.ts'
import { type MetadataState, targetOf } from '../metadata/state.ts'
import type { Rebalance, RebalanceDescribed } from '../rebalance-messages.ts'
import type { Capacities } from '../capacities.ts'
import { allowed, denied, type Verdict } from './cluster-decisions.ts'
import { hasMajority, liveMembers, type MoverContext } from './mover.ts'
import { moveBack, moveTo } from './reassignment.ts'
import { membersOfNodes } from './topic-decisions.ts'

/** The most moves in one request, and the most that end in one record. This keeps the records small. */
const recordMovesMax = 1000

export function decideRebalance (
  { moves, bytesPerSecond, limitsVoters, cancels }: Omit<Rebalance, 'replyTo' | 'correlation'>,
  state: MetadataState,
  capacities?: Capacities
): Verdict {
  if (state.featureLevel < rebalanceLevel) {
    const message = `a rebalance needs feature level ${rebalanceLevel}: upgrade all brokers`
    return denied(ErrorCode.UNSUPPORTED_VERSION, message)
  }
  if (cancels) return { ...allowed(), records: cancellation(state) }
  if (moves.length > recordMovesMax) {
    return denied(ErrorCode.INVALID_REQUEST, `a request may add at most ${recordMovesMax} moves`)
  }
  const added: PlannedMove[] = []
  for (const { topic: name, partition, replicas } of moves) {
    const members = membersOfNodes(replicas, state)
    if ('errorCode' in members) return denied(members.errorCode, `${name}/${partition}: ${members.errorMessage}`)
    // A topic that was deleted while the plan was made is no reason to reject the rest.
    const topic = state.topicByName(name)
    if (topic?.partitions[partition] !== undefined) added.push([topic.id, partition as PartitionIndex, replicas])
  }
  const shortage = added.length === 0 ? undefined : capacities && shortageOf(added, state, capacities)
  if (shortage !== undefined) return denied(ErrorCode.INVALID_REPLICA_ASSIGNMENT, shortage)
  const records: MetadataRecord[] = limitsVoters && !state.limitsVoters ? [{ kind: 'voters-limited' }] : []
  if (added.length > 0 || (bytesPerSecond >= 0 && state.movePlan.size > 0)) {
    records.push({ kind: 'move-plan-changed', added, ...bytesPerSecond >= 0 && { bytesPerSecond } })
  }
  return allowed(...records)
}

/** Returns why a broker lacks the files or memory for what it would hold after the plan with these further moves. */
function shortageOf (added: readonly PlannedMove[], state: MetadataState, capacities: Capacities): string | undefined {
  const plan = new MovePlan(state.movePlan.pack())
  plan.apply({ added })
  const after = state.loads.clone()
  for (const move of plan.moves()) {
    const present = targetOf(state.topics.get(move[0])!.partitions[move[1]]!)
    after.count(present, -1)
    after.count(validTarget(move, state) ?? present, 1)
  }
  return capacities.shortageAfter(after, state)
}

function cancellation (state: MetadataState): MetadataRecord[] {
  const records: MetadataRecord[] = state.movePlan.size === 0 ? [] : [{ kind: 'move-plan-cancelled' }]
  for (const move of state.movePlan.moves()) {
    const [id, partition] = move
    const target = validTarget(move, state)
    if (target === undefined) continue
    const assignment = state.topics.get(id)!.partitions[partition]!
    const record = sameMembers(target, targetOf(assignment)) ? moveBack({ id, partition }, assignment) : undefined
    if (record !== undefined) records.push(record)
  }
  return records
}

export function describePlan (
  { movePlan: plan, topics }: MetadataState,
  listsMoves: boolean
): Pick<RebalanceDescribed, 'total' | 'left' | 'bytesPerSecond' | 'moves'> {
  const moves = Array.from(listsMoves ? plan.moves() : [], ([id, partition, replicas]) => {
    return { topic: topics.get(id)!.name, partition, replicas }
  })
  return { total: plan.total, left: plan.size, bytesPerSecond: plan.bytesPerSecond, moves }
}

/** Starts up to `count` planned moves, and removes from the plan those that are complete or obsolete. */
export function plannedMoves ({ state, candidates }: MoverContext, count: number): MetadataRecord[] {
  const records: MetadataRecord[] = []
  const ended: PlannedMove[] = []
  const live = liveMembers(state)
  const canReceive = (member: MemberId): boolean => candidates.some(candidate => candidate.member === member)
  for (const move of state.movePlan.moves()) {
    if (ended.length === recordMovesMax) break
    const [id, partition] = move
    const target = validTarget(move, state)
    if (target === undefined) {
      ended.push(move)
      continue
    }
    const assignment = state.topics.get(id)!.partitions[partition]!
    const record = moveTo({ id, partition }, assignment, target)
    if (record === undefined) {
      if (assignment.origin === null) ended.push(move)
      continue
    }
    if (records.length >= count) break
    // A move that cannot advance stays in the plan, or all such moves would copy at once when a broker returns.
    const hasMajorities = hasMajority(assignment.origin ?? assignment.replicas, live) && hasMajority(target, live)
    if (record.origin === undefined) ended.push(move)
    if (record.origin === undefined || (hasMajorities && record.adding.every(canReceive))) records.push(record)
  }
  if (ended.length > 0) records.push({ kind: 'move-plan-changed', ended: ended.map(([id, index]) => [id, index]) })
  return records
}

/** Returns undefined if the move would undo a drain or a removal, or leave the partition with fewer replicas. */
function validTarget ([id, partition, nodes]: PlannedMove, state: MetadataState): Members | undefined {
  const topic = state.topics.get(id)!
  if (isClosed(topic) || nodes.some(node => state.brokers.get(node)?.draining !== false)) return undefined
  return nodes.length < targetOf(topic.partitions[partition]!).length
    ? undefined
    : nodes.map(node => state.memberOf(node)!)
}
