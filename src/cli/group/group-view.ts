/** Formats the table and JSON output of the `group` commands. */
import { formatAddress } from '../../base/address.ts'
import { printable } from '../../base/text/printable.ts'
import type { AssignedTopic } from '../../client/consumer/assignment.ts'
import type { BrokerInfo } from '../../client/cluster/cluster.ts'
import type { Group, GroupMember, GroupSummary, OffsetExpiry } from '../../client/admin/group-admin.ts'
import type { GroupLag, PartitionLag } from '../../client/admin/group-lag.ts'
import type { RetryInfo } from '../../client/admin/group-retries.ts'
import type { Change } from '../../client/admin/offset-reset.ts'
import { plural, Table, tableText } from '../terminal/table.ts'

/** The most partitions of one topic that are listed next to a member. The table of partitions shows all of them. */
const partitionsMax = 10
const unknown = '-'

export function groupsAsText (groups: readonly GroupSummary[]): string {
  const table = new Table(['group', 'state', 'type', 'members', 'coordinator'])
  for (const { id, state, type, memberCount, coordinator } of groups) {
    table.push([id, state, type, memberCount ?? unknown, brokerAsText(coordinator)])
  }
  return table.toString()
}

export const groupsAsJson = (groups: readonly GroupSummary[]): object =>
  groups.map(({ id, state, type, memberCount, coordinator }) => ({
    group: id,
    state,
    type,
    members: memberCount ?? null,
    coordinator
  }))

export function groupAsText (
  { id, state, type, assignor, coordinator, members }: Group,
  { partitions, gone, omitted }: GroupLag,
  retries?: RetryInfo
): string {
  const owners = ownersOf(type, members)
  const count = members === undefined ? 'members unknown' : plural(members.length, 'member')
  const lines = [
    printable(
      `group ${id}  ${state}  ${type}  ${count}${assignor === '' ? '' : `  assignor ${assignor}`}  coordinator ${
        brokerAsText(coordinator)
      }`
    )
  ]
  if (members === undefined) lines.push('the broker shows members only of groups that use the classic protocol')
  if (members !== undefined && members.length > 0) {
    lines.push(tableText(members, {
      member: ({ id, instanceId }) => instanceId === null ? id : `${id} (${instanceId})`,
      client: member => member.clientId,
      host: member => member.host,
      assignment: member => member.assignment?.map(topicAsText).join(', ') ?? unknown
    }))
  }
  if (partitions.length > 0) {
    lines.push(tableText(partitions, {
      topic: row => row.topic,
      partition: row => row.partition,
      [type === 'share' ? 'first unfinished' : 'committed']: row => row.committed ?? unknown,
      'end offset': row => row.end ?? unknown,
      lag: row => row.lag ?? unknown,
      'lag in seconds': row => secondsAsText(row.lagSeconds),
      ...owners.size > 0 && { member: row => owners.get(`${row.topic}/${row.partition}`) ?? '' }
    }))
  }
  const beyond = partitions.filter(({ committed, end }) => end !== null && (committed ?? 0) > end).length
  if (beyond > 0) {
    lines.push(
      `warning: the group's offset is beyond the end of ${plural(beyond, 'partition')}, so it can skip new messages; ` +
        'if the topic has lost messages or was created again, stop the consumers and reset the offsets'
    )
  }
  const lost = partitions.reduce(
    (sum, { committed, start }) => sum + Math.max(0, (start ?? 0) - (committed ?? Infinity)),
    0
  )
  if (lost > 0) lines.push(`deleted before the group had finished them: up to ${plural(lost, 'message')}`)
  if (omitted > 0) {
    lines.push(
      `not listed: ${plural(omitted, 'partition')} that may hold messages, with neither a member nor an offset; ` +
        'running consumers can take five minutes to find new partitions'
    )
  }
  lines.push(sumAsText(partitions, omitted))
  if (retries !== undefined) lines.push(retriesAsText(retries))
  if (gone.length > 0) lines.push(printable(`left out, because they were deleted: ${gone.join(', ')}`))
  return lines.join('\n')
}

export function expiryNotes (group: string, expiries: readonly OffsetExpiry[]): string[] {
  return Array.from(Map.groupBy(expiries, ({ expiresAt }) => expiresAt.toISOString()), ([time, same]) => {
    const topics = same.map(({ topic }) => topic).join(', ')
    return `note: the offsets of ${topics} expire at ${time}, unless ${group} reads there again`
  })
}

function sumAsText (partitions: readonly PartitionLag[], omitted: number): string {
  if (partitions.length === 0) return 'no committed offsets'
  const { lag, lagSeconds, unknownPartitions } = sumOf(partitions, omitted)
  if (partitions.every(({ lag }) => lag === null)) return `lag: unknown in ${plural(unknownPartitions, 'partition')}`
  const behind = partitions.filter(({ lag }) => lag !== null && lag > 0).length
  const age = lag === 0
    ? ''
    : `; ${
      lagSeconds === null ? 'the age of the oldest is not known' : `the oldest is ${secondsAsText(lagSeconds)} s old`
    }`
  return `lag: ${plural(lag, 'offset')} in ${behind} of ${plural(partitions.length + omitted, 'partition')}${age}${
    unknownPartitions === 0 ? '' : `; unknown in ${unknownPartitions}`
  }`
}

function retriesAsText ({ waiting, nextDue, isPartial }: RetryInfo): string {
  if (waiting === 0) return isPartial ? 'retries: unknown' : 'retries: none'
  const count = `${isPartial ? 'at least ' : ''}${plural(waiting, 'message')} ${waiting === 1 ? 'waits' : 'wait'}`
  return `retries: ${count} for another attempt${nextDue === null ? '' : `; next due at ${nextDue.toISOString()}`}`
}

/** Totals the partitions' known lag and counts the rest. `lagSeconds` is the maximum, or null if any is unknown. */
function sumOf (
  partitions: readonly PartitionLag[],
  omitted: number
): { lag: number, lagSeconds: number | null, unknownPartitions: number } {
  const known = partitions.filter(({ lag }) => lag !== null)
  const lagSeconds = known.some(({ lagSeconds }) => lagSeconds === null)
    ? null
    : known.reduce((max, { lagSeconds }) => Math.max(max, lagSeconds!), 0)
  return {
    lag: known.reduce((sum, { lag }) => sum + lag!, 0),
    lagSeconds,
    unknownPartitions: partitions.length + omitted - known.length
  }
}

export function groupAsJson (
  { id, members, ...group }: Group,
  { partitions, gone, omitted }: GroupLag,
  retries?: RetryInfo,
  expiries: readonly OffsetExpiry[] = []
): object {
  const owners = ownersOf(group.type, members)
  return {
    group: id,
    ...group,
    members: members?.map(({ assignment, ...member }) => ({ ...member, assignment: assignment ?? null })) ?? null,
    partitions: partitions.map(({ topic, partition, committed, start, end, lag, lagSeconds, isAgeEstimated }) => ({
      topic,
      partition,
      committedOffset: committed,
      firstOffset: start,
      endOffset: end,
      lag,
      lagSeconds,
      ...isAgeEstimated && { isAgeEstimated },
      member: owners.get(`${topic}/${partition}`) ?? null
    })),
    ...sumOf(partitions, omitted),
    ...retries && { retries },
    ...expiries.length > 0 && { expiries },
    deleted: gone
  }
}

export function changesAsText (changes: readonly Change[]): string {
  const noted = changes.some(({ note }) => note !== '')
  const table = new Table(['topic', 'partition', 'before', 'after', ...noted ? ['note'] : []])
  for (const { topic, partition, before, after, note } of changes) {
    table.push([topic, partition, before ?? unknown, after ?? unknown, ...noted ? [note] : []])
  }
  return table.toString()
}

/** Returns the member that each `TOPIC/PARTITION` is assigned to. In a share group, no member owns a partition. */
function ownersOf (type: string, members: readonly GroupMember[] = []): Map<string, string> {
  if (type === 'share') return new Map()
  return new Map(
    members.flatMap(({ id, assignment = [] }) =>
      assignment.flatMap(({ topic, partitions }) => partitions.map(partition => [`${topic}/${partition}`, id] as const))
    )
  )
}

export function topicAsText ({ topic, partitions }: AssignedTopic): string {
  const more = partitions.length - partitionsMax
  return `${topic} ${partitions.slice(0, partitionsMax).join(' ')}${more > 0 ? ` … (${more} more)` : ''}`
}

/** Formats seconds, with tenths only below 10. */
const secondsAsText = (seconds: number | null): string =>
  seconds === null ? unknown : seconds < 10 ? String(Number(seconds.toFixed(1))) : String(Math.round(seconds))

export const brokerAsText = ({ id, host, port }: BrokerInfo): string => `${id} (${formatAddress({ host, port })})`
