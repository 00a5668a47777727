/**
 * Chooses the voters of the metadata group. All other brokers are learners. A voter that is merely unreachable stays a
 * voter for however long that lasts, because replacing it after a timeout could produce two groups that each consider
 * the other dead.
 *
 * A voter whose node returns with a new data folder is replaced by that folder. One that is drained or unregistered is
 * replaced from the rack with the fewest voters. While all voters are alive, one is also replaced if that spreads them
 * over more racks.
 *
 * A majority of two voters is both, so a single voter gets company only from two brokers at once. If there are two
 * voters nevertheless, one that is no founder and holds no replica becomes a learner. Otherwise both keep their votes,
 * because each then has every committed change.
 */
import type { MemberId, NodeId } from '../../../base/ids.ts'
import { lowest } from '../../../protocol/domain/placement/layout.ts'
import { Racks } from '../../../protocol/domain/placement/racks.ts'
import { isJoint, type Configuration } from '../../../replication/raft/configuration.ts'
import type { Target } from '../../../replication/raft/membership.ts'
import type { BrokerState, MetadataState } from '../metadata/state.ts'
import { currentMembers } from './candidates.ts'
import { hasMajority } from './mover.ts'
import { replaced } from './reassignment.ts'

export interface VotersWanted {
  readonly state: MetadataState
  readonly configuration: Configuration
  /** The desired number of voters, if there are enough brokers. */
  readonly count: number
  /** Whether the broker is known to work. */
  readonly isAlive: (broker: BrokerState) => boolean
  /** The active controller, which keeps its vote if there is a choice. */
  readonly self: MemberId
  /** The brokers that founded the cluster. */
  readonly founders: readonly NodeId[]
}

/**
 * Returns the voters and non-voting members (learners) that the metadata Raft group should have. Returns undefined
 * while an earlier membership change is in progress, because only one may run at a time.
 */
export function metadataGroup (wanted: VotersWanted): Target | undefined {
  const { state, configuration, count, isAlive, self, founders } = wanted
  if (isJoint(configuration)) return undefined
  const brokers = [...state.brokers.values()].sort((a, b) => a.nodeId - b.nodeId)
  const brokerOf = (member: MemberId): BrokerState | undefined => state.brokers.get(state.nodeOf(member)!)
  const racks = new Racks(Array.from(state.members.keys(), id => ({ id, rack: brokerOf(id)?.rack ?? null })))
  const able = brokers.filter(one => !one.fenced && !one.draining && isAlive(one)).map(({ member }) => member)

  // A broker that returns with a new data folder is a new Raft member. Its old member votes until the new one is alive.
  let voters: readonly MemberId[] = currentMembers(configuration.voters, state)
    .map((current, index) => able.includes(current) ? current : configuration.voters[index]!)
  voters = [...new Set(voters)]
  const isLeaving = (voter: MemberId): boolean => brokerOf(voter)?.draining ?? state.isRetired(voter)
  const staying = (): MemberId[] => voters.filter(voter => !isLeaving(voter))
  const bestSpare = (without?: MemberId): MemberId | undefined => {
    return lowest(able.filter(one => !voters.includes(one)), one => racks.neighbours(one, staying(), without))
  }
  const leastNeeded = (among: readonly MemberId[]): MemberId =>
    lowest(
      among,
      one => Number(able.includes(one)),
      one => -racks.neighbours(one, among),
      one => Number(one === self),
      one => -one
    )!

  for (const voter of voters.filter(isLeaving)) {
    const spare = bestSpare()
    if (spare !== undefined) voters = replaced(voters, voter, spare)
    else if (brokerOf(voter) === undefined) voters = voters.filter(other => other !== voter)
  }
  // A drained voter without a successor keeps its vote, unless the others would have no majority once it is stopped.
  if (2 * staying().length <= voters.length && hasMajority(staying(), new Set(able))) voters = staying()
  const before = voters
  for (let spare = bestSpare(); voters.length < count && spare !== undefined; spare = bestSpare()) {
    voters = [...voters, spare]
  }
  if (voters.length === 2 && count > 2) {
    // Earlier versions gave the second broker a vote. It is given up where nothing else depends on that broker.
    const hasStake = (voter: MemberId): boolean =>
      founders.includes(state.nodeOf(voter)!) || state.loadOf(voter).replicas > 0 || !able.includes(voter)
    const needed = before.length === 1 ? before : voters.filter(hasStake)
    if (before.length === 1 || hasMajority(needed, new Set(able))) voters = needed
  }
  if (state.limitsVoters && hasMajority(voters, new Set(able))) {
    while (voters.length > count) voters = voters.toSpliced(voters.indexOf(leastNeeded(voters)), 1)
  }
  if (voters.length === 0) voters = configuration.voters
  while (voters.every(voter => able.includes(voter))) {
    const crowded = leastNeeded(voters)
    const spare = bestSpare(crowded)
    if (spare === undefined || racks.gain(voters, crowded, spare) <= 0) break
    voters = replaced(voters, crowded, spare)
  }
  const learners = brokers.map(({ member }) => member).filter(member => !voters.includes(member))
  return { voters, learners: learners.toSorted((a, b) => a - b) }
}
