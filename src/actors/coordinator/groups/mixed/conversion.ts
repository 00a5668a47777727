/** Converts the members of a running group between the classic form and that of a consumer group. */
import type { Grant, RosterMember } from '../assigned/entries.ts'
import { merged } from '../assigned/partitions.ts'
import type { Roster } from '../assigned/roster.ts'
import type { TopicIndex } from '../assigned/topic-index.ts'
import type { GroupChanged } from '../group-entry.ts'
import { noBytes } from '../member.ts'
import { parseAssignment, type TopicEntry } from '../subscription.ts'
import { needsLeader } from './assignors.ts'
import { ownedPartitionsOf, classicProfile, commonProtocol } from './classic-profile.ts'

/** Returns the members of a stable classic group with the generation as their epoch, or else the obstacle. */
export function upgraded (group: GroupChanged, index: TopicIndex): RosterMember[] | string {
  const { generation: epoch, protocolType, protocolName } = group
  const taken = new Set<string>()
  /** Returns those of the partitions that exist and have no holder yet. */
  const take = (entries: readonly TopicEntry[]): Grant[] =>
    merged(entries.flatMap(({ name, partitions: wanted }) => {
      const topic = index.byName(name)
      if (topic === undefined) return []
      const partitions = [...new Set(wanted)]
        .filter(partition => partition >= 0 && partition < topic.partitionCount && !taken.has(`${name} ${partition}`))
      for (const partition of partitions) taken.add(`${name} ${partition}`)
      return partitions.length === 0 ? [] : { id: topic.id, name, partitions }
    })).map(topic => ({ ...topic, since: epoch }))

  const members: RosterMember[] = []
  for (const member of group.members) {
    const [profile, assignment] = [classicProfile(member, protocolName!, null), parseAssignment(member.assignment)]
    if (protocolType !== 'consumer' || profile === undefined || assignment === null) return 'they are not consumers'
    if (needsLeader(protocolName!, assignment)) return 'their assignor sends them user data'
    const assigned = take(assignment.topics)
    // A partition that this broker learns of only later would count as free, and get a second reader.
    if (countOf(assigned) < countOf(assignment.topics)) return 'they share a partition, or have an unknown one'
    members.push({ ...profile, epoch, previousEpoch: epoch, assigned, revoking: [] })
  }
  // Between the two rounds of a cooperative rebalance, members still read partitions that are assigned to none.
  return members.map(member => ({ ...member, revoking: take(ownedPartitionsOf(member.classic!)) }))
}

/**
 * Returns the classic group of members that all use that protocol and have the roster's epoch. It starts with a
 * rebalance, because only a member that was told that it leads watches the topics for new partitions.
 */
export function downgraded (id: string, roster: Roster, at: number): GroupChanged {
  const members = Array.from(roster.members.values(), member => {
    const { memberId, instanceId, clientId, clientHost, rebalanceTimeoutMs, classic } = member
    return { memberId, instanceId, clientId, clientHost, rebalanceTimeoutMs, ...classic!, assignment: noBytes }
  })
  return {
    kind: 'group',
    id,
    generation: roster.epoch,
    protocolType: 'consumer',
    protocolName: commonProtocol(members[0]!, members)!,
    leader: members[0]!.memberId,
    members,
    assigned: false,
    at
  }
}

function countOf (entries: readonly TopicEntry[]): number {
  return entries.reduce((count, { partitions }) => count + partitions.length, 0)
}
