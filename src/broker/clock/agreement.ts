/** Chooses the clock to follow among those of several brokers. Each is given as its offset from the monotonic time. */
import { clockToleranceMs } from '../../base/timing/dates.ts'

export interface Clocks {
  readonly own: number
  /** The clocks of the peers that have responded lately. */
  readonly peers: readonly number[]
  /** The number of brokers in the cluster, including those that are down. */
  readonly brokers: number
  /** The date that this broker has followed so far. */
  readonly present: number
  /** Whether the own clock is known to be wrong. It must then come closer, so that it does not flap at the limit. */
  readonly isCorrected: boolean
}

export interface Agreement {
  readonly chosen: number
  /** If the clocks disagree and none has a majority: the earliest one, and the one that is farthest from the own. */
  readonly dispute?: { readonly earliest: number, readonly farthest: number }
}

export const agrees = (a: number, b: number, toleranceMs = clockToleranceMs): boolean => Math.abs(a - b) <= toleranceMs

/** Returns undefined if the peers that have responded are too few, and none of them contradicts this broker. */
export function agreementOf ({ own, peers, brokers, present, isCorrected }: Clocks): Agreement | undefined {
  const all = [own, ...peers].sort((a, b) => a - b)
  const isMajority = ({ length }: readonly number[]): boolean => 2 * length > brokers
  const isLikeOwn = (clock: number): boolean => agrees(clock, own, clockToleranceMs / (isCorrected ? 2 : 1))
  if (isMajority(all.filter(isLikeOwn))) return { chosen: own }
  const majority = peers.map(peer => all.filter(clock => agrees(clock, peer))).find(isMajority)
  if (majority !== undefined) return { chosen: majority[(majority.length - 1) >> 1]! }
  if (peers.every(isLikeOwn)) return undefined
  // Time does not run backwards, so a clock behind the present date is the wrong one. Of the others, the earliest
  // delivers nothing too soon.
  const [earliest, latest] = [all[0]!, all.at(-1)!]
  const plausible = all.find(clock => clock >= present - clockToleranceMs) ?? latest
  const farthest = own - earliest > latest - own ? earliest : latest
  return { chosen: isLikeOwn(plausible) ? own : plausible, dispute: { earliest, farthest } }
}
