/** Explains in words why a group lags. */
import { spanAsText } from '../../../base/text/span.ts'
import type { TransactionInfo } from '../../../client/admin/transaction-admin.ts'
import { shown } from '../../../client/errors/error.ts'
import type { Finding } from '../schemas/common.ts'
import type { GroupDetails } from '../schemas/groups.ts'

const slowKeyMs = 60_000

type Group = Omit<GroupDetails, 'findings' | 'incomplete'>
type Partition = Group['partitions'][number]

/** How much lag makes a partition count as behind. Less is normal, because consumers commit every 5 s by default. */
const behindSeconds = 15

export const isBehind = ({ lagSeconds, isArchived = false }: Pick<Partition, 'lagSeconds' | 'isArchived'>): boolean =>
  isArchived || (lagSeconds ?? 0) >= behindSeconds

/** Whether the group has reached the last stable offset, and an open transaction keeps it from reading further. */
export const isHeld = ({ committed, start, stableEnd, end }: Omit<Partition, 'isStuck' | 'delayedRetries'>): boolean =>
  stableEnd !== null && end !== null && stableEnd < end && stableEnd <= (committed ?? start ?? 0)

function named<P extends Pick<Partition, 'topic' | 'partition'>> (
  partitions: readonly P[],
  more = (_partition: P) => ''
): string {
  const first = partitions.slice(0, 3).map(one => `${one.topic}/${one.partition}${more(one)}`).join(', ')
  return partitions.length > 3 ? `${first} and ${partitions.length - 3} more partitions` : first
}

/** @param open  the open transactions that the caller may see */
export function lagFindings (group: Group, open: readonly TransactionInfo[], nowMs: number): Finding[] {
  const { state, members, partitions, inRate, outRate } = group
  const findings: Finding[] = []
  const add = (code: string, detail: string): number => findings.push({ code, detail })
  const about = (
    code: string,
    isAffected: (one: Partition) => boolean,
    explain: (some: Partition[]) => string
  ): void => {
    const some = partitions.filter(isAffected)
    if (some.length > 0) add(code, explain(some))
  }
  const lagging = partitions.filter(({ lag }) => (lag ?? 0) > 0)

  about(
    'no-leader',
    ({ leader }) => leader === null,
    some => `There is no leader for ${named(some)}, so nothing can be read there. Start the brokers that are down.`
  )
  about('open-transaction', isHeld, some => {
    const held = new Set(some.map(({ topic, partition }) => `${topic}/${partition}`))
    const holders = open.filter(({ topics }) =>
      topics.some(({ topic, partitions }) => partitions.some(partition => held.has(`${topic}/${partition}`)))
    ).slice(0, 3).map(({ id, startedMs }) =>
      `${shown(id)}, open for ${spanAsText(Math.max(0, nowMs - (startedMs ?? nowMs)))}`
    )
    return `An open transaction${holders.length === 0 ? '' : ` (${holders.join('; ')})`} holds back read-committed ` +
      `consumers in ${named(some, ({ stableEnd }) => ` at offset ${stableEnd}`)}. They go on when it ends; abort it ` +
      'if its producer is gone.'
  })
  about(
    'archived',
    ({ isArchived }) => isArchived === true,
    some => `The next messages of ${named(some)} are in the archive. If they do not arrive, check the alerts.`
  )
  const failing = group.blockedKeys.filter(({ failingMs }) => failingMs !== null)
  if (failing.length > 0) add('key-failing', failingFinding(failing[0]!))
  const { retries } = group.failures
  if (retries > 0) {
    const subject = retries === 1 ? 'A message has failed, and waits' : `${retries} messages have failed, and wait`
    add('retrying', `${subject} for another attempt. The consumer's log has the errors.`)
  }
  const slow = group.blockedKeys.find(({ failingMs, runningMs }) => failingMs === null && (runningMs ?? 0) >= slowKeyMs)
  if (slow !== undefined) add('key-slow', slowFinding(slow))
  for (const [reason, some] of Map.groupBy(group.waits, ({ reason }) => reason)) {
    add('held-back', `All keys wait in ${named(some)}: ${reason}.`)
  }
  if (state === 'Empty') {
    if (lagging.length > 0) {
      add('no-members', 'The group has no members, so nothing reads its messages. Start a consumer.')
    }
  } else if (state !== 'Stable') {
    add(
      'rebalancing',
      'The members are dividing the partitions anew, and read little meanwhile. If this lasts or ' +
        'repeats, a member keeps restarting, or takes longer for its messages than its poll interval allows.'
    )
  } else {
    about(
      'unassigned',
      ({ member, lag }) => member === null && (lag ?? 0) > 0,
      some =>
        `No member reads ${named(some)}. Subscribe to the topic again, or delete its offsets if it is no longer needed.`
    )
    about('stuck', ({ isStuck }) => isStuck, some => {
      const { clientId, host } = members.find(({ id }) => id === some[0]!.member)!
      return `The group keeps up elsewhere, but not in ${
        named(some, ({ committed }) => ` (at offset ${committed})`)
      }, ` +
        `which ${shown(clientId)} on ${host} reads. Its handler may hang or keep failing on the message at that ` +
        'offset, or one key may bring most of the messages.'
    })
    about(
      'never-committed',
      ({ member, committed, lag }) => member !== null && committed === null && lag === null,
      some =>
        `The group has committed no offset in ${named(some)}. Its consumer has just begun, has not finished a ` +
        'message yet, or reads only new messages.'
    )
    const behind = lagging.filter(one => one.member !== null && isBehind(one) && !isHeld(one) && !one.isStuck)
    if (behind.length > 0 && failing.length === 0) add(...speedFinding(inRate, outRate, group))
  }
  about(
    'messages-lost',
    ({ committed, start }) => committed !== null && start !== null && committed < start,
    some =>
      `Messages in ${named(some)} were deleted before the group read them. Its consumers' reset policy decides ` +
      'where they go on. A longer retention prevents this.'
  )
  return findings
}

function failingFinding ({ topic, partition, offset, waiting }: Group['blockedKeys'][number]): string {
  const effect = waiting === 0 ? '.' : `, and holds up ${waiting} more of its key.`
  return `The message at offset ${offset} of ${topic}/${partition} has failed${effect} If it keeps failing, fix the ` +
    'handler, or skip the message.'
}

function slowFinding ({ topic, partition, offset, runningMs }: Group['blockedKeys'][number]): string {
  return `A member has worked on offset ${offset} of ${topic}/${partition} for ${
    spanAsText(runningMs!)
  }, while other ` +
    'messages wait. If its handler hangs, restart that consumer, or skip the message.'
}

function speedFinding (inRate: number | null, outRate: number | null, group: Group): [code: string, detail: string] {
  const rounded = (rate: number): number => Number(rate.toPrecision(3))
  const remedy = group.type === 'share'
    ? 'Add members, or make the handler faster.'
    : group.members.length < group.partitions.length
    ? `Add members, up to ${group.partitions.length}, or make the handler faster.`
    : 'Each partition has its own member already, so make the handler faster, or add partitions.'
  if (outRate === 0) {
    return [
      'not-committing',
      'The members are connected, but have committed nothing lately. Their handler may hang ' +
      'or keep failing on the message at the committed offset, or they are paused.'
    ]
  }
  if (outRate === null || inRate === null) {
    return ['behind', `The members are connected, but have not caught up. ${remedy}`]
  }
  const rates = `The group commits ${rounded(outRate)} offsets a second, and ${rounded(inRate)} messages arrive.`
  if (outRate <= inRate) return ['too-slow', `${rates} ${remedy}`]
  // Transaction markers take offsets too, so a group can commit more offsets than messages arrive, and still lose.
  const unread = group.unread?.count ?? group.lag!
  const gain = outRate * unread / group.lag! - inRate
  return gain > 0
    ? ['catching-up', `${rates} It will have caught up in about ${spanAsText(unread / gain * 1000)}.`]
    : ['behind', `${rates} Not every offset holds a message, so it may not catch up. ${remedy}`]
}
