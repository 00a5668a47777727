/** The controller's request for rebalances, and what it publishes about placement. */
import type { NodeId } from '../../base/ids.ts'
import type { Reply, Request } from '../../runtime/actor.ts'
import type { Outcome } from './outcome.ts'

export interface NamedMove {
  readonly topic: string
  readonly partition: number
  /** The replicas after the move, preferred leader first. */
  readonly replicas: readonly NodeId[]
}

/** Changes or describes the planned moves. */
export interface Rebalance extends Request<RebalanceDescribed> {
  readonly kind: 'rebalance'
  /** Moves to add to the plan. Each replaces an earlier one of the same partition. */
  readonly moves: readonly NamedMove[]
  /** The new throttle: 0 for none, or -1 to keep it. */
  readonly bytesPerSecond: number
  /** Makes the metadata group give up the voters beyond `controller_voters`. */
  readonly limitsVoters: boolean
  /** Drops the plan, and takes back its running moves. The other changes are then ignored. */
  readonly cancels: boolean
  readonly listsMoves: boolean
}

/** The plan as it was before the request. */
export interface RebalanceDescribed extends Reply, Outcome {
  readonly kind: 'rebalance-described'
  readonly total: number
  readonly left: number
  readonly bytesPerSecond: number
  readonly surplusVoters: number
  readonly moves: readonly NamedMove[]
}

export interface PlacementImage {
  /** The brokers that vote in the metadata group. */
  readonly voters: readonly NodeId[]
  readonly draining: readonly NodeId[]
  /** The replicas of a new topic where `default_replication_factor` is not set. */
  readonly defaultReplicas: number
  /** The throttle of the running rebalance, or 0 for none. */
  readonly moveBytesPerSecond: number
}
