/**
 * Chooses the clock to follow among those of several brokers. Each is given as its offset from the monotonic time.
 *
 * In a dispute that has never had a majority, a new delay counts from its leader's clock, so a leader that is ahead
 * makes it late.
 *
 * A restart forgets the others' time, so a wrong clock must be corrected before the cluster shrinks to its broker.
 */
import { clockToleranceMs } from '../../base/timing/dates.ts'

export interface PeerClock {
  readonly offsetMs: number
  /** Whether a majority has agreed with this clock, it has not jumped since, and its deliveries follow it. */
  readonly isConfirmed: boolean
  /** The date that the peer uses instead, if it says that its clock is stale. */
  readonly estimate?: number | undefined
}

export interface Clocks {
  readonly own: number
  /** The clocks of the peers that have responded lately. */
  readonly peers: readonly PeerClock[]
  /** Those of them that are not stale. See floor.ts. */
  readonly voters: readonly PeerClock[]
  /** The date that this broker uses instead of its own clock, if that is stale. */
  readonly estimate: number | undefined
  /** The number of brokers in the cluster, including those that are down. */
  readonly brokers: number
  /** The date that a majority has last agreed on since this broker started. */
  readonly confirmed: number | undefined
  /** A date that has passed for sure, because the broker has run until then. */
  readonly passed: number
  /** A clock below `before` was never set. The date of the last run plus the time since the start stands in for it. */
  readonly unset: { readonly before: number, readonly standIn: number }
  /** Whether the own clock is known to be wrong. It must then come closer, so that it does not flap at the limit. */
  readonly isCorrected: boolean
}

export interface Agreement {
  readonly chosen: number
  /** Whether all clocks are stale, so that `chosen` may be too early by any amount. */
  readonly isEstimate?: true
  /** Set if the clocks disagree and none has a majority. */
  readonly dispute?: {
    readonly forDeliveries: number
    readonly forDeletions: number
    /** The clock that differs most from the own. */
    readonly farthest: number
  }
}

export const agrees = (a: number, b: number, toleranceMs = clockToleranceMs): boolean => Math.abs(a - b) <= toleranceMs

/** Returns undefined if the peers that have responded are too few, and none of them contradicts this broker. */
export function agreementOf (clocks: Clocks): Agreement | undefined {
  const { own, peers, voters, estimate, brokers, confirmed, passed, unset, isCorrected } = clocks
  const all = [own, ...peers.map(({ offsetMs }) => offsetMs)].sort((a, b) => a - b)
  const votes = [...estimate === undefined ? [own] : [], ...voters.map(({ offsetMs }) => offsetMs)].sort((a, b) =>
    a - b
  )
  if (votes.length === 0) {
    // The broker that ran last knows best. Its date may have been wrong too, so deletions do not rely on it.
    const chosen = Math.max(own, estimate!, ...peers.map(peer => peer.estimate ?? -Infinity))
    return { chosen, isEstimate: true, dispute: { forDeliveries: chosen, forDeletions: all[0]!, farthest: chosen } }
  }
  const isMajority = ({ length }: readonly number[]): boolean => 2 * length > brokers
  const isLikeOwn = (clock: number): boolean => agrees(clock, own, clockToleranceMs / (isCorrected ? 2 : 1))
  // A broker that is left alone must not outvote those that have corrected it.
  if (isMajority(votes.filter(isLikeOwn)) && !(isCorrected && brokers === 1)) return { chosen: own }
  const majority = voters.map(({ offsetMs }) => votes.filter(clock => agrees(clock, offsetMs))).find(isMajority)
  if (majority !== undefined) return { chosen: majority[(majority.length - 1) >> 1]! }
  if (all.every(isLikeOwn)) return undefined

  const [earliest, latest] = [all[0]!, all.at(-1)!]
  const known = votes.find(clock => confirmed !== undefined && agrees(clock, confirmed)) ??
    voters.find(({ isConfirmed }) => isConfirmed)?.offsetMs ?? confirmed
  // If no clock is known to be right, each that is not in the past may be. The earliest of those delivers nothing too
  // soon, and a broker whose own clock is right still writes the right timestamps.
  const safe = known ?? votes.find(clock => clock >= passed - clockToleranceMs) ?? votes.at(-1)!
  const forDeliveries = isLikeOwn(safe) ? own : safe
  const farthest = own - earliest > latest - own ? earliest : latest
  const chosen = known === undefined ? Math.max(own, forDeliveries) : forDeliveries
  // A clock in 1970 would stop retention for good.
  const dates = all.map(clock => clock < unset.before ? Math.max(clock, known ?? unset.standIn) : clock)
  return { chosen, dispute: { forDeliveries, forDeletions: Math.min(...dates), farthest } }
}
