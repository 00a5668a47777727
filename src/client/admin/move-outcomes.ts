/**
 * Compares a view of the cluster with what an operator has asked for. A partition that no longer moves need not have
 * arrived: its move may have been cancelled, replaced or dropped from the plan.
 */
import { safeReplicas } from '../../protocol/domain/placement/risks.ts'
import { type BrokerStatus, type ClusterStatus, type InTopic, keyOf } from './cluster-admin.ts'
import type { PlacementView } from './placement-view.ts'

/** Where a partition should end up. */
export interface Goal extends InTopic {
  /** Tells the topic from a later one with the same name. */
  readonly topicId: string | undefined
  readonly from: readonly number[]
  readonly to: readonly number[]
}

type Destination = Pick<Goal, 'topic' | 'partition' | 'to'>

export type Outcome = 'open' | 'arrived' | 'missed' | 'deleted'

/** Returns the goals of moves that are about to start. A later move of a partition replaces an earlier one. */
export function goalsOf (moves: readonly Destination[], { partitions }: PlacementView): Goal[] {
  return Array.from(new Map(moves.map(move => [keyOf(move), move])), ([key, { topic, partition, to }]) => {
    const { topicId, replicas = [], adding } = partitions.get(key) ?? {}
    return { topic, partition, topicId, from: replicas.filter(id => !adding!.includes(id)), to }
  })
}

/** Returns the moves that the controller's plan has left. */
export function plannedIn ({ partitions }: PlacementView): Destination[] {
  return [...partitions.values()].flatMap(one => one.planned === undefined ? [] : [{ ...one, to: one.planned }])
}

export function runningIn ({ partitions }: PlacementView): Destination[] {
  return [...partitions.values()].filter(({ isMoving }) => isMoving).map(one => ({ ...one, to: one.target }))
}

export function outcomeOf (goal: Goal, view: PlacementView): Outcome {
  const now = view.partitions.get(keyOf(goal))
  if (now === undefined || now.topicId !== goal.topicId) return 'deleted'
  if (now.planned !== undefined && meets(now.planned, goal)) return 'open'
  if (!meets(now.target, goal)) return 'missed'
  // A broker that loses its disk during a move starts again in a new folder, which the list of moves does not show.
  const isCopying = view.unlistedCount > 0 && goal.to.some(id => !goal.from.includes(id) && !now.inSync.includes(id))
  return now.isMoving || isCopying ? 'open' : 'arrived'
}

function meets (replicas: readonly number[], { from, to }: Goal): boolean {
  // The controller adds replicas by itself, but never those that an operator has taken away.
  const sizeMax = to.length < from.length ? to.length : Math.max(to.length, safeReplicas)
  if (replicas.length > sizeMax || !to.every(id => replicas.includes(id))) return false
  // Data that has arrived stays arrived if an operator chooses another leader meanwhile.
  const onlyReorders = from.length === to.length && to.every(id => from.includes(id))
  return !onlyReorders || replicas[0] === to[0]
}

export type DrainOutcome =
  { readonly kind: 'removed' | 'undone' } |
  { readonly kind: 'draining', readonly replicasLeft: number, readonly isVoteNeeded: boolean }

/** A broker may be stopped once it has no replicas left and the metadata has a majority without it. */
export function drainOutcome (id: number, { status, partitions, unlistedCount }: PlacementView): DrainOutcome {
  const broker = status.brokers.find(({ nodeId }) => nodeId === id)
  if (broker === undefined) return { kind: 'removed' }
  if (!broker.draining) return { kind: 'undone' }
  const visible = [...partitions.values()].filter(({ replicas }) => replicas.includes(id)).length
  // The controller's count includes hidden topics. Before 0.5.0 it lacks the replicas that are on their way out.
  const hidden = partitions.size < status.partitions ? unlistedCount : 0
  return {
    kind: 'draining',
    replicasLeft: Math.max(visible, broker.replicas + hidden),
    isVoteNeeded: isVoteNeeded(id, status)
  }
}

export const isDrained = ({ nodeId, draining, replicas }: BrokerStatus, status: ClusterStatus): boolean =>
  draining && replicas === 0 && !isVoteNeeded(nodeId, status)

function isVoteNeeded (id: number, status: ClusterStatus): boolean {
  const isUp = (voter: number): boolean => status.brokers.some(({ nodeId, fenced }) => nodeId === voter && !fenced)
  const voters = status.voters.map(({ nodeId }) => nodeId)
  return voters.includes(id) && 2 * voters.filter(one => one !== id && isUp(one)).length <= voters.length
}
