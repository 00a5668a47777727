/** Computes the committed offset from the durable ends of the voters. */
import { assert } from '../../base/assert.ts'
import type { MemberId, Offset } from '../../base/ids.ts'
import { type Configuration, isJoint } from './configuration.ts'

/**
 * Returns the highest offset that a majority of `ends` has reached. Takes 1 to 7 ends in any order, and does not modify
 * them.
 */
export function quorumEnd (ends: readonly Offset[]): Offset {
  assert(ends.length > 0, 'a quorum needs at least one voter')
  let highest = 0 as Offset
  // Counting is quicker than sorting so few numbers.
  for (const end of ends) {
    let reached = 0
    for (const other of ends) if (other >= end) reached++
    if (reached > ends.length >> 1 && end > highest) highest = end
  }
  return highest
}

/**
 * Returns the high watermark that the voters' durable ends allow.
 *
 * An entry of an older term is never committed by counting replicas. It is committed together with the first entry of
 * the current term, so until a majority has passed `termStart` the high watermark does not move. A single voter is the
 * exception: no other log can win an election, so it commits whatever is durable. In joint consensus both sets of
 * voters must agree.
 *
 * @param durableEnd  returns the exclusive end of a voter's durable log, the leader's included
 * @param termStart   the first offset of the leader's term
 * @param current     the current high watermark: the first offset that consumers may not read
 * @returns           an exclusive offset, never below `current` (a new voter may hold less)
 * @throws AssertionError  if there are no voters, which is a bug in the caller
 *
 * Source: Ongaro and Ousterhout 2014, section 5.4.2 and figure 8; Ongaro 2014, section 4.3.
 *
 * @example
 * highWatermark(votersOnly([1, 2, 3]), member => [42, 45, 41][member - 1], 38, 39) // 42: two of three have reached it
 * highWatermark(votersOnly([1, 2, 3]), member => [42, 45, 41][member - 1], 43, 39) // 39: offset 41 has an older term
 * highWatermark(votersOnly([1]), () => 42, 43, 39)                                 // 42: a single voter, in any term
 */
export function highWatermark (
  configuration: Configuration,
  durableEnd: (member: MemberId) => Offset,
  termStart: Offset,
  current: Offset
): Offset {
  const { voters, outgoing } = configuration
  const single = voters.length === 1 && !isJoint(configuration)
  let end = quorumEnd(voters.map(durableEnd))
  if (isJoint(configuration)) end = Math.min(end, quorumEnd(outgoing.map(durableEnd))) as Offset
  if (end <= termStart && !single) return current
  return Math.max(current, end) as Offset
}
