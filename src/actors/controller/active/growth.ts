/**
 * Gives three replicas to the partitions whose number of replicas nobody chose, once the cluster has the brokers. The
 * moves are ordinary ones, and nothing else is stored, so a new active controller goes on where the last one stopped.
 * Their leaders throttle them; see broker/partitions/replication-quotas.ts.
 */
import type { PartitionIndex } from '../../../base/ids.ts'
import { lacksReplicas, safeReplicas } from '../../../protocol/domain/placement/risks.ts'
import type { Capacities } from '../capacities.ts'
import type { PartitionReassigned } from '../metadata/record.ts'
import { runningMoves } from './move-limiter.ts'
import { type Chosen, completions, type LimiterContext, withoutTroubled } from './mover.ts'
import type { Sessions } from './sessions.ts'

/** The most partitions that grow at a time. */
export const growingMax = 8
/**
 * The controller knows the sizes of brokers, but not those of partitions. A new replica's disk must therefore have
 * room for all that the partition's brokers hold, times this margin.
 */
const roomFactor = 1.25

/** Returns the next few moves. They all start from the same brokers, and wait until no other move advances. */
export function growthMoves (
  context: LimiterContext,
  sessions: Pick<Sessions, 'isReady' | 'freeBytesOf'>,
  capacities: Capacities | undefined
): PartitionReassigned[] {
  const { state, limiter } = context
  const fit = withoutTroubled(context).candidates.filter(({ nodeId, member, isTroubled }) =>
    isTroubled !== true && !limiter.isUnfit(member) && sessions.isReady(nodeId)
  )
  if (fit.length < safeReplicas || runningMoves(state).some(move => limiter.waitOf(move) === undefined)) return []
  for (const alike of Map.groupBy(lacking(context), ({ from }) => String(from.toSorted())).values()) {
    const holders = fit.filter(({ member }) => alike[0]!.from.includes(member))
    const some = alike.slice(0, growingMax)
    const bytes = roomFactor * Math.max(...holders.map(({ bytes }) => bytes))
    const receivers = fit.filter(one =>
      !holders.includes(one) && sessions.freeBytesOf(one.nodeId) > bytes &&
      capacities?.shortage(one.member, state.loadOf(one.member).replicas, some.length, state) === undefined
    )
    // Stopping at two replicas would make a partition less available than it is with one.
    if (holders.length < alike[0]!.from.length || holders.length + receivers.length < safeReplicas) continue
    const moves = completions(some, { state, candidates: [...holders, ...receivers] }, safeReplicas)
      .filter(({ id, partition, replicas: target }) =>
        limiter.admits({ id, partition, assignment: state.topics.get(id)!.partitions[partition]!, target })
      )
    if (moves.length > 0) return moves
  }
  return []
}

/** Yields the partitions that should grow, and that have a leader and no other move. */
function* lacking ({ state, limiter }: LimiterContext): Generator<Chosen> {
  const replicasOf = (name: string): number | undefined => state.topicByName(name)?.partitions[0]!.replicas.length
  for (const topic of state.topics.values()) {
    if (topic.hasChosenReplicas !== false) continue
    const { id, partitions } = topic
    for (const [index, assignment] of partitions.entries()) {
      const { replicas: from, origin } = assignment
      if (origin !== null || !lacksReplicas(topic, from.length, replicasOf) || state.movePlan.has(id, index)) continue
      const partition = index as PartitionIndex
      if (limiter.waitOf({ id, partition, assignment, target: from }) === undefined) yield { topic, partition, from }
    }
  }
}
