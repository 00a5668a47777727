/** Implements `group keys`. */
import { type BlockedKey, findHoldups, readKey } from '../../client/admin/blocked-keys.ts'
import { GroupAdmin } from '../../client/admin/group-admin.ts'
import type { Session } from '../client-session.ts'
import { bytesAsJson, bytesAsText, printJson, printLine } from '../terminal/output.ts'
import { plural, Table } from '../terminal/table.ts'
import { findGroup, type GroupFlags, notShared, oneGroup } from './group-commands.ts'

type Row = BlockedKey & { readonly key: Uint8Array | null | undefined }

/** Reading a key fetches a whole batch, so only the worst keys are shown. */
const rowsMax = 50
const keyCharsMax = 60

export async function listKeys (session: Session, flags: GroupFlags): Promise<void> {
  const { cluster } = session
  const { id: group, type, state } = await findGroup(session, new GroupAdmin(cluster), oneGroup(flags))
  if (type !== 'share') throw notShared(group)
  // The extra key shows whether a single partition has more keys than the table.
  const { keys: blocked, waits } = await findHoldups(cluster, group, rowsMax + 1)
  const rows: Row[] = []
  for (const one of blocked.slice(0, rowsMax)) {
    rows.push({ ...one, key: await cluster.askLeaders(one.topic, async topic => await readKey(cluster, topic, one)) })
  }
  const omitted = blocked.length - rows.length
  if (flags.json === true) {
    const keys = rows.map(({ key, ...rest }) => ({ ...key !== undefined && bytesAsJson('key', key), ...rest }))
    return printJson({ group, keys, omitted, waits })
  }
  if (rows.length > 0) console.log(asText(rows))
  else if (state === 'Empty') printLine(`group ${group} has no members; its keys are known only while members fetch`)
  else printLine(`no key holds up messages of group ${group}`)
  if (omitted > 0) printLine(`and at least ${plural(omitted, 'more key')}`)
  for (const { topic, partition, reason } of waits) printLine(`all keys wait in ${topic}/${partition}: ${reason}`)
}

function asText (rows: readonly Row[]): string {
  const table = new Table(['key', 'topic', 'partition', 'offset', 'waiting', 'attempts', 'why'])
  for (const { key, topic, partition, offset, waiting, attempts, member, reason } of rows) {
    const text = key === undefined ? '-' : bytesAsText(key)
    const excerpt = text.length > keyCharsMax ? `${text.slice(0, keyCharsMax)}…` : text
    table.push([
      excerpt,
      topic,
      partition,
      offset,
      waiting,
      attempts,
      member === null ? reason : `${reason}: ${member}`
    ])
  }
  return table.toString()
}
