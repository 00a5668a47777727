/** Describes the cluster's brokers to the planner, which knows each by the member id of its current data folder. */
import type { MemberId, NodeId } from '../../../base/ids.ts'
import type { PlanBroker } from '../../../protocol/domain/placement/layout.ts'
import type { Members } from '../metadata/record.ts'
import type { MetadataState } from '../metadata/state.ts'

/** A broker that may be assigned partitions. */
export interface EligibleBroker {
  readonly nodeId: NodeId
  readonly member: MemberId
  readonly rack: string | null
  /** The disk usage that the broker last reported. */
  readonly bytes: number
  /** Whether its disk is full or stalled, a link is cut, or it is silent. It then gets new replicas last. */
  readonly isTroubled?: boolean
}

export function planBrokers (candidates: readonly EligibleBroker[], state: PlanBroker['state']): PlanBroker[] {
  return candidates.map(({ member, rack, bytes }) => ({ id: member, rack, bytes, state }))
}

/** Lists the brokers for a plan that moves replicas to the `live` ones. A removed broker counts as draining. */
export function allPlanBrokers (live: readonly EligibleBroker[], state: MetadataState): PlanBroker[] {
  const others = state.members.keys().filter(id => !live.some(({ member }) => member === id)).map((id): PlanBroker => {
    const { rack = null, draining = state.isRetired(id) } = state.brokers.get(state.nodeOf(id)!) ?? {}
    return { id, rack, bytes: 0, state: draining ? 'draining' : 'absent' }
  })
  return [...planBrokers(live, 'live'), ...others]
}

/** Replaces lost data folders by their brokers' current ones, so that no broker is given a partition twice. */
export function currentMembers (members: Members, state: MetadataState): Members {
  return members.map(member => state.memberOf(state.nodeOf(member)!) ?? member)
}
