/** Implements `group keys`, `retry` and `skip`. */
import { type BlockedKey, findHoldups, readKey } from '../../client/admin/blocked-keys.ts'
import { type Group, GroupAdmin } from '../../client/admin/group-admin.ts'
import { retryNow } from '../../client/admin/retry-now.ts'
import { skipMessage } from '../../client/admin/skip-message.ts'
import { lookupFailure } from '../../client/errors/broker-error.ts'
import { clientOn } from '../../client/open-client.ts'
import type { Session } from '../client-session.ts'
import { notFoundError, usageError } from '../failure.ts'
import { bytesAsJson, bytesAsText, printJson, printLine, printResult } from '../terminal/output.ts'
import { plural, tableText } from '../terminal/table.ts'
import { findGroup, type GroupFlags, notShared, oneGroup } from './group-commands.ts'

type Row = BlockedKey & { readonly key: Uint8Array | null | undefined }
type SkipFlags = Pick<GroupFlags, 'group' | 'json'> & Readonly<Record<'topic' | 'partition' | 'offset', string>> & {
  readonly deadLetter: boolean
}
type RetryFlags = Partial<Omit<SkipFlags, 'deadLetter'>> & { readonly key?: string, readonly all?: boolean }

/** Reading a key fetches a whole batch, so only the worst keys are shown. */
const rowsMax = 50
const keyCharsMax = 60

export async function listKeys (session: Session, flags: GroupFlags): Promise<void> {
  const { cluster } = session
  const { id: group, state } = await findShareGroup(session, flags)
  const { keys: blocked, omitted: unlisted, parked, waits } = await findHoldups(cluster, group, rowsMax)
  const rows: Row[] = []
  for (const one of blocked.slice(0, rowsMax)) {
    rows.push({ ...one, key: await cluster.askLeaders(one.topic, async topic => await readKey(cluster, topic, one)) })
  }
  const omitted = unlisted + blocked.length - rows.length
  if (flags.json === true) {
    const keys = rows.map(({ key, ...rest }) => ({ ...key !== undefined && bytesAsJson('key', key), ...rest }))
    return printJson({ group, keys, omitted, parked, waits })
  }
  if (rows.length > 0) console.log(asText(rows))
  else if (state === 'Empty') printLine(`group ${group} has no members; its keys are known only while members fetch`)
  else printLine(`no key holds up messages of group ${group}`)
  if (omitted > 0) printLine(`and ${plural(omitted, 'more key')}`)
  for (const [error, [first, ...others]] of Map.groupBy(rows, ({ lastError }) => lastError)) {
    const { topic, partition, offset } = first!
    const more = others.length === 0 ? '' : ` and ${others.length} more`
    if (error !== null) {
      printLine(`last error at offset ${offset} of ${topic}/${partition}${more}: ${JSON.stringify(error)}`)
    }
  }
  for (const { topic, partition, keys, messages } of parked) {
    printLine(`parked in ${topic}/${partition}: ${plural(messages, 'message')} of ${plural(keys, 'key')}`)
  }
  for (const { topic, partition, reason } of waits) printLine(`all keys wait in ${topic}/${partition}: ${reason}`)
}

export async function retry (session: Session, { key, all, topic, ...flags }: RetryFlags): Promise<void> {
  const partition = flags.partition === undefined ? undefined : wholeNumber('--partition', flags.partition)
  const offset = flags.offset === undefined ? undefined : wholeNumber('--offset', flags.offset)
  const { id: group } = await findShareGroup(session, flags)
  const retried = await retryNow(session.cluster, group, { key, all, topic, partition, offset })
  printResult(flags, `ended the wait of ${plural(retried, 'message')} in group ${group}`, { group, retried })
}

export async function skip (session: Session, { topic, deadLetter, ...flags }: SkipFlags): Promise<void> {
  const [partition, offset] = [wholeNumber('--partition', flags.partition), wholeNumber('--offset', flags.offset)]
  const { id: group } = await findShareGroup(session, flags)
  const [found] = await session.cluster.existingTopics([topic]).catch(error => {
    throw lookupFailure(error, topic, 'Read', session.cluster.username)
  })
  if (found !== undefined && partition >= found.partitions.length) {
    throw notFoundError(`topic ${topic} has no partition ${partition}`)
  }
  const skipped = await skipMessage(clientOn(session.cluster), group, { topic, partition, offset }, { deadLetter })
  const letter = skipped.deadLetterTopic === null ? 'no dead letter' : `a dead letter in ${skipped.deadLetterTopic}`
  const text = `skipped offset ${offset} of ${topic}/${partition} for group ${group}, with ${letter}`
  printResult(flags, text, { group, ...skipped })
}

function wholeNumber (flag: string, text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text)
  throw usageError(`${flag} must be a number that "ringmq group keys" shows, not ${text}`)
}

async function findShareGroup (session: Session, flags: GroupFlags): Promise<Group> {
  const group = await findGroup(session, new GroupAdmin(session.cluster), oneGroup(flags))
  if (group.type !== 'share') throw notShared(group.id)
  return group
}

function asText (rows: readonly Row[]): string {
  return tableText(rows, {
    key: ({ key }) => {
      const text = key === undefined ? '-' : bytesAsText(key)
      return text.length > keyCharsMax ? `${text.slice(0, keyCharsMax)}…` : text
    },
    topic: row => row.topic,
    partition: row => row.partition,
    offset: row => row.offset,
    waiting: row => row.waiting,
    attempts: row => row.attempts,
    why: ({ member, reason }) => member === null ? reason : `${reason}: ${member}`
  })
}
