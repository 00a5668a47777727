/**
 * Chooses the brokers that are unfit for a set of faults: as few as it can, and the same as before if possible.
 *
 * The leader of the metadata makes this choice. It prefers a slow disk to a faulty link, then the broker with the most
 * faults, and then one that is unfit already. Of two equal ends of a cut it chooses itself, because the next controller
 * then reaches both, and neither is fenced.
 */
import type { MemberId } from '../../../base/ids.ts'
import type { UnfitCause } from '../../../protocol/domain/unfitness.ts'
import type { Blamed, Fault } from './messages.ts'

/** A fault that was observed within this time goes before one whose broker only waits to be trusted again. */
export const acuteMs = 5000

/** Whether a broker with this fault still replicates, and hears of all that happens in the cluster. */
export const isMild = (cause: UnfitCause): boolean => cause === 'space' || cause === 'clock' || cause === 'archive'

export interface BlameOptions {
  readonly faults: readonly Fault[]
  /** The cuts that are too young to be faults. They show which end of an older cut has lost other links too. */
  readonly suspected: readonly Fault[]
  readonly unfitBefore: readonly MemberId[]
  readonly controller: MemberId
  readonly brokers: number
}

/** Returns the faults for which a broker is unfit. The others are left out, so that a majority always stays fit. */
export function blame ({ faults, suspected, unfitBefore, controller, brokers }: BlameOptions): Blamed[] {
  const blamed: Blamed[] = []
  let left = faults
  const rankOf = (member: MemberId): number[] => {
    const isOwn = ({ members }: Fault): boolean => members.includes(member)
    const own = left.filter(isOwn)
    const acute = own.filter(({ quietMs }) => quietMs < acuteMs)
    return [
      Number(acute.some(({ cause }) => cause === 'disk')),
      Number(acute.some(({ cause }) => !isMild(cause))),
      Number(acute.some(({ cause }) => cause !== 'archive')),
      acute.length === 0 ? 0 : own.length,
      Number(unfitBefore.includes(member)),
      // A young cut may be over in a moment, so it does not overturn a verdict.
      acute.length === 0 ? 0 : suspected.filter(isOwn).length,
      // The broker that reports a flapping link has shown that its other links are steady.
      Number(own.some(({ cause, members }) => cause === 'flapping' && members[0] === member)),
      // The next controller reaches both ends of the cut, so neither is fenced.
      Number(member === controller),
      member
    ]
  }
  for (let count = 1; 2 * count < brokers && left.length > 0; count++) {
    const ranks = [...new Set(left.flatMap(({ members }) => members))].map(rankOf)
    const unfit = ranks.reduce(higher).at(-1) as MemberId
    blamed.push(...left.filter(({ members }) => members.includes(unfit)).map(fault => ({ ...fault, unfit })))
    left = left.filter(({ members }) => !members.includes(unfit))
  }
  return blamed
}

function higher (a: number[], b: number[]): number[] {
  const index = a.findIndex((value, index) => value !== b[index])
  return a[index]! > b[index]! ? a : b
}
