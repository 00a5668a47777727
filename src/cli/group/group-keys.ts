/** Implements `group keys`. */
import { type BlockedKey, blockedKeys, readKey } from '../../client/admin/blocked-keys.ts'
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
  const blocked = await blockedKeys(cluster, group)
  const rows: Row[] = []
  for (const one of blocked.slice(0, rowsMax)) {
    rows.push({ ...one, key: await cluster.askLeaders(one.topic, async topic => await readKey(cluster, topic, one)) })
  }
  const omitted = blocked.length - rows.length
  if (flags.json === true) {
    const keys = rows.map(({ key, ...rest }) => ({ ...key !== undefined && bytesAsJson('key', key), ...rest }))
    return printJson({ group, keys, omitted })
  }
  if (rows.length > 0) console.log(asText(rows, omitted))
  else if (state === 'Empty') printLine(`group ${group} has no members; its keys are known only while members fetch`)
  else printLine(`no key holds up messages of group ${group}`)
}

function asText (rows: readonly Row[], omitted: number): string {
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
  const lines = [table.toString()]
  if (omitted > 0) lines.push(`and at least ${plural(omitted, 'more key')}`)
  const full = new Set(rows.filter(row => row.isWindowFull).map(({ topic, partition }) => `${topic}/${partition}`))
  if (full.size > 0) lines.push(`the window is full in ${[...full].join(', ')}, so newer messages of all keys wait`)
  return lines.join('\n')
}
