/**
 * Chooses the voters of the metadata group. All other brokers are learners. A voter that is merely unreachable stays a
 * voter for however long that lasts, because replacing it after a timeout could produce two groups that each consider
 * the other dead. A voter is replaced when its node returns with a new data folder, is drained, or is unregistered.
 */
import type { MemberId } from '../../../base/ids.ts'
import { isJoint, type Configuration } from '../../../raft/configuration.ts'
import type { Target } from '../../../raft/membership.ts'
import type { BrokerState, MetadataState } from '../metadata/state.ts'

export interface VotersWanted {
  readonly state: MetadataState
  readonly configuration: Configuration
  /** The desired number of voters, if there are enough brokers. */
  readonly count: number
  /** Whether the broker's session has not expired and its link is up. */
  readonly isAlive: (broker: BrokerState) => boolean
}

/**
 * Returns the voters and non-voting members (learners) that the metadata Raft group should have. Returns undefined
 * while an earlier membership change is in progress, because only one may run at a time.
 */
export function metadataGroup ({ state, configuration, count, isAlive }: VotersWanted): Target | undefined {
  if (isJoint(configuration)) return undefined
  const voters: MemberId[] = []
  const spares = sparesOf(state, configuration, isAlive)
  for (const voter of configuration.voters) {
    const successor = successorOf(voter, state, spares)
    if (successor === undefined) continue
    voters.push(successor)
    const index = spares.findIndex(({ member }) => member === successor)
    if (index >= 0) spares.splice(index, 1)
  }
  while (voters.length < count && spares.length > 0) {
    const racks = voters.map(voter => rackOf(voter, state))
    const fresh = spares.findIndex(({ rack }) => rack !== null && !racks.includes(rack))
    voters.push(...spares.splice(Math.max(fresh, 0), 1).map(({ member }) => member))
  }
  if (voters.length === 0) voters.push(...configuration.voters)
  const learners = [...state.brokers.values()].map(({ member }) => member).filter(member => !voters.includes(member))
  return { voters, learners: learners.toSorted((a, b) => a - b) }
}

/** Returns the brokers that could become voters. */
function sparesOf (
  state: MetadataState,
  { voters }: Configuration,
  isAlive: (broker: BrokerState) => boolean
): BrokerState[] {
  return [...state.brokers.values()]
    .filter(broker => !broker.fenced && !broker.draining && isAlive(broker) && !voters.includes(broker.member))
    .toSorted((a, b) => a.nodeId - b.nodeId)
}

/**
 * Returns the member that should vote in place of `voter`, which is `voter` itself unless it is leaving for good.
 * Returns undefined if it is to be removed without a replacement.
 */
function successorOf (voter: MemberId, state: MetadataState, spares: readonly BrokerState[]): MemberId | undefined {
  const broker = state.brokers.get(state.nodeOf(voter)!)
  const retired = state.isRetired(voter)
  if (broker === undefined) return retired ? spares[0]?.member : voter
  if (broker.draining) return spares[0]?.member ?? voter
  // A broker that returns with a new data folder is a new Raft member. Its old member stays a voter until the new one
  // is alive.
  return retired && spares.some(({ member }) => member === broker.member) ? broker.member : voter
}

function rackOf (voter: MemberId, state: MetadataState): string | null {
  return state.brokers.get(state.nodeOf(voter)!)?.rack ?? null
}
