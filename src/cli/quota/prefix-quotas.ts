/** Implements `quota set --name`, `quota remove --name` and `quota use`. */
import { listPrefixQuotas, type PrefixLimits, setPrefixQuota } from '../../client/admin/prefix-quotas.ts'
import { type QuotaKind, quotaKindNames, quotaKinds } from '../../protocol/domain/prefix-quota.ts'
import type { ClientFlags, Session } from '../client-session.ts'
import { commandLine } from '../command-line.ts'
import { notFoundError, usageError } from '../failure.ts'
import { printJson, printLine, printNote, printResult } from '../terminal/output.ts'
import { Table } from '../terminal/table.ts'
import { reject } from '../terminal/times.ts'

export type PrefixFlags = ClientFlags & Partial<Record<`max${Capitalize<QuotaKind>}` | 'name', string>>

export const flagOf = (kind: QuotaKind): string =>
  `--max-${kind.replace(/[A-Z]/, letter => `-${letter.toLowerCase()}`)}`
export const valueOf = (flags: PrefixFlags, kind: QuotaKind): string | undefined =>
  flags[`max${kind[0]!.toUpperCase()}${kind.slice(1)}` as `max${Capitalize<QuotaKind>}`]

export async function setForNames ({ cluster }: Session, flags: PrefixFlags, name: string): Promise<void> {
  const given = quotaKindNames.filter(kind => valueOf(flags, kind) !== undefined)
  if (given.length === 0) throw usageError(`no limit named; use ${quotaKindNames.map(flagOf).join(', ')}`)
  const limits = Object.fromEntries(given.map(kind => [kind, parseCount(kind, valueOf(flags, kind)!)]))
  await setPrefixQuota(cluster, name, limits)
  printResult(flags, `set for ${name.endsWith('*') ? name : `the whole name ${name}`}: ${limitsAsText(limits)}`)
  const { used = {} } = (await listPrefixQuotas(cluster).catch(() => [])).find(quota => quota.name === name) ?? {}
  for (const kind of given.filter(kind => (used[kind] ?? 0) > (limits[kind] ?? Infinity))) {
    printNote(`note: there are ${used[kind]} ${quotaKinds[kind]} already; they stay, and further ones are refused`)
  }
}

export async function removeForNames ({ cluster, config }: Session, flags: PrefixFlags, name: string): Promise<void> {
  const quota = (await listPrefixQuotas(cluster)).find(quota => quota.name === name)
  if (quota === undefined) throw notFoundError(`there is no quota for ${name}; see ${commandLine('quota use', config)}`)
  await setPrefixQuota(cluster, name, Object.fromEntries(quotaKindNames.map(kind => [kind, null])))
  printResult(flags, `removed for ${name}: ${limitsAsText(quota.limits)}`)
}

export async function showUse ({ cluster, config }: Session, { json }: ClientFlags): Promise<void> {
  const quotas = await listPrefixQuotas(cluster)
  if (json === true) return printJson(quotas)
  if (quotas.length === 0) {
    const command = commandLine("quota set --name 'PREFIX*' --max-jobs 100000", config)
    return printLine(
      `no quotas for names ${cluster.isSecured ? 'that this client may see' : 'yet'}; set one with: ${command}`
    )
  }
  const table = new Table(['names', 'limit on', 'used', 'of', 'share'])
  for (const { name, limits, used } of quotas) {
    for (const kind of quotaKindNames.filter(kind => kind in limits)) {
      const [amount = null, limit] = [used[kind], limits[kind]!]
      const share = amount === null ? '' : amount >= limit ? 'full' : `${Math.floor(100 * amount / limit)} %`
      table.push([name, quotaKinds[kind], amount ?? 'unknown', limit, share])
    }
  }
  console.log(table.toString())
  if (quotas.some(({ used }) => Object.values(used).includes(null))) {
    printNote('note: a use is unknown while a partition has no leader, or its leader does not respond')
  }
}

function parseCount (kind: QuotaKind, text: string): number | null {
  if (text === 'unlimited') return null
  if (/^(\d{1,15}|\d{1,3}([_,]\d{3}){1,4})$/.test(text)) return Number(text.replace(/\D/g, ''))
  return reject(flagOf(kind), text, 'a whole number such as 100000, or unlimited')
}

const limitsAsText = (limits: PrefixLimits<number | null>): string =>
  quotaKindNames.filter(kind => kind in limits).map(kind => `${flagOf(kind).slice(2)} ${limits[kind] ?? 'unlimited'}`)
    .join(', ')
