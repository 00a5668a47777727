/**
 * The members of a Raft group and their quorum. While `outgoing` is not empty the group is in joint consensus, and
 * every decision needs a majority of both sets of voters.
 */
import type { MemberId } from '../../base/ids.ts'

export interface Configuration {
  readonly voters: readonly MemberId[]
  /** The previous voters during a membership change; otherwise empty. */
  readonly outgoing: readonly MemberId[]
  /** Members that receive the log but count for no quorum. */
  readonly learners: readonly MemberId[]
  /**
   * The version number of the controller's replica assignment that led to this configuration. Omitted if the membership
   * change was requested without one.
   */
  readonly generation?: number
}

export const noMember = 0 as MemberId

export function votersOnly (voters: readonly MemberId[]): Configuration {
  return { voters, outgoing: [], learners: [] }
}

export function isVoter ({ voters, outgoing }: Configuration, member: MemberId): boolean {
  return voters.includes(member) || outgoing.includes(member)
}

export function isJoint ({ outgoing }: Configuration): boolean {
  return outgoing.length > 0
}

export function isOnlyVoter ({ voters, outgoing }: Configuration, member: MemberId): boolean {
  return outgoing.length === 0 && voters.length === 1 && voters[0] === member
}

/** Returns all voters and learners, without duplicates. */
export function membersOf ({ voters, outgoing, learners }: Configuration): MemberId[] {
  return [...new Set([...voters, ...outgoing, ...learners])]
}

/**
 * Whether `agrees` holds for a majority of the voters and, in joint consensus, for a majority of the outgoing voters.
 */
export function hasQuorum (configuration: Configuration, agrees: (member: MemberId) => boolean): boolean {
  return majority(configuration.voters, agrees) && (!isJoint(configuration) || majority(configuration.outgoing, agrees))
}

export function majority (members: readonly MemberId[], agrees: (member: MemberId) => boolean): boolean {
  let count = 0
  for (const member of members) if (agrees(member)) count++
  return count > members.length >> 1
}
