/** Implements `quota set`, `list` and `remove` for clients, and passes the quotas for names on. */
import { exactSize, parseSize } from '../../base/text/units.ts'
import type { Quota, QuotaEntity } from '../../client/admin/quotas.ts'
import { type RestrictionOptions, SecurityAdmin } from '../../client/admin/security-admin.ts'
import { quotaKindNames } from '../../protocol/domain/prefix-quota.ts'
import { canHaveQuota } from '../../security/quota.ts'
import type { ClientFlags, Session } from '../client-session.ts'
import { commandLine } from '../command-line.ts'
import { CliError, exitCode, notFoundError, usageError } from '../failure.ts'
import { canonicalIp } from '../ip-address.ts'
import { identify } from '../security/own-apis.ts'
import { printJson, printLine, printNote, printResult } from '../terminal/output.ts'
import { Table } from '../terminal/table.ts'
import { reject } from '../terminal/times.ts'
import { flagOf, type PrefixFlags, removeForNames, setForNames, valueOf } from './prefix-quotas.ts'

export { showUse } from './prefix-quotas.ts'

const limits = [
  { option: 'produceRate', flag: 'produce-rate', key: 'producer_byte_rate', isSize: true },
  { option: 'consumeRate', flag: 'consume-rate', key: 'consumer_byte_rate', isSize: true },
  { option: 'requestPercentage', flag: 'request-percentage', key: 'request_percentage', isSize: false },
  { option: 'mutationRate', flag: 'mutation-rate', key: 'controller_mutation_rate', isSize: false },
  { option: 'connectionRate', flag: 'connection-rate', key: 'connection_creation_rate', isSize: false },
  { option: 'connections', flag: 'connections', key: 'ringmq.connections', isSize: false }
] as const
type Limit = typeof limits[number]

type QuotaFlags = PrefixFlags & Partial<Record<Limit['option'] | keyof QuotaEntity, string>> & RestrictionOptions

/** The name that stands for Kafka's default quota entity: each user, client id or IP without a quota of its own. */
const each = '*'

export async function setQuota (session: Session, flags: QuotaFlags): Promise<void> {
  if (isForNames(flags)) return await setForNames(session, flags, flags.name!)
  const { cluster } = session
  const entity = entityIn(flags)
  const given = limits.filter(({ option }) => flags[option] !== undefined)
  if (given.length === 0) throw usageError(`no limit named; use ${flagsOf(limits)}`)
  const values = Object.fromEntries(given.map(limit => [limit.key, parseLimit(limit, flags[limit.option]!)]))
  checkLimits(entity, given.filter(({ key }) => values[key] !== null))
  await new SecurityAdmin(cluster).setQuotas(entity, values, { force: flags.force })
  printResult(flags, `set for ${entityAsText(entity)}: ${valuesAsText(values)}`)
  if (entity.user !== undefined && (await identify(cluster).catch(() => undefined))?.mode === 'off') {
    printNote('note: security is off, so every client is the user ANONYMOUS; use --client-id to tell them apart')
  }
}

export async function listQuotas ({ cluster, config }: Session, { json }: ClientFlags): Promise<void> {
  const quotas = (await new SecurityAdmin(cluster).listQuotas())
    .toSorted((a, b) => entityAsText(a.entity) < entityAsText(b.entity) ? -1 : 1)
  if (json === true) return printJson(quotas)
  printNote(`note: for the quotas of tubes and topics, run: ${commandLine('quota use', config)}`)
  if (quotas.length === 0) {
    return printLine(
      `no quotas yet; set one with: ${commandLine('quota set --client-id ID --produce-rate 10MB', config)}`
    )
  }
  const table = new Table(['clients', 'limits on each broker'])
  for (const { entity, values } of quotas) table.push([entityAsText(entity), valuesAsText(values)])
  console.log(table.toString())
}

export async function removeQuota (session: Session, flags: QuotaFlags): Promise<void> {
  if (isForNames(flags)) return await removeForNames(session, flags, flags.name!)
  const { cluster, config } = session
  const entity = entityIn(flags)
  const admin = new SecurityAdmin(cluster)
  const isSame = ({ entity: { user, clientId, ip } }: Quota): boolean =>
    user === entity.user && clientId === entity.clientId && ip === entity.ip
  const quota = (await admin.listQuotas()).find(isSame)
  if (quota === undefined) {
    const command = commandLine('quota list', config)
    throw notFoundError(`there is no quota for ${entityAsText(entity)}; see ${command}`)
  }
  await admin.setQuotas(entity, Object.fromEntries(Object.keys(quota.values).map(key => [key, null])))
  printResult(flags, `removed for ${entityAsText(entity)}: ${valuesAsText(quota.values)}`)
}

/** @throws CliError  if the flags mix the two kinds of quotas */
function isForNames (flags: QuotaFlags): boolean {
  const ofNames = quotaKindNames.find(kind => valueOf(flags, kind) !== undefined)
  if (flags.name === undefined) {
    if (ofNames === undefined) return false
    throw usageError(`${flagOf(ofNames)} applies to tubes and topics, not to clients; name them with --name 'PREFIX*'`)
  }
  const ofClients = [flags.user, flags.clientId, flags.ip, ...limits.map(({ option }) => flags[option])]
  if (ofClients.every(value => value === undefined)) return true
  throw usageError(`--name goes only with ${quotaKindNames.map(flagOf).join(', ')}`)
}

function entityIn ({ user, clientId, ip }: QuotaFlags): QuotaEntity {
  if ((ip === undefined) === ((user ?? clientId) === undefined)) {
    throw usageError(
      'name the clients with --user, --client-id or both, or else with --ip; name tubes and topics with --name'
    )
  }
  const named = (name: string | undefined): string | null | undefined => name === each ? null : name
  const address = ip === undefined || ip === each ? ip : canonicalIp(ip) ?? reject('--ip', ip, "one IP address, or '*'")
  // ACLs write `User:alice`, but quotas use the bare name, so strip that prefix.
  return { user: named(user?.replace(/^user:/i, '')), clientId: named(clientId), ip: named(address) }
}

/** The broker would reject these limits too, but under the protocol's names. */
function checkLimits (entity: QuotaEntity, given: readonly Limit[]): void {
  const { clientId, ip } = entity
  const named = { ...ip !== undefined && { ip }, ...clientId !== undefined && { 'client-id': clientId } }
  const allowed = limits.filter(({ key }) => canHaveQuota(named, key))
  const wrong = given.filter(limit => !allowed.includes(limit))
  if (wrong.length === 0) return
  const text = `${flagsOf(wrong)} cannot be set for ${entityAsText(entity)}; allowed: ${flagsOf(allowed)}`
  throw new CliError(text, exitCode.rejected)
}

const flagsOf = (some: readonly Limit[]): string => some.map(({ flag }) => `--${flag}`).join(', ')

function parseLimit ({ flag, isSize }: Limit, text: string): number | null {
  if (text === 'unlimited') return null
  const amount = text.replace(/\s*(?:\/s|%)$/, '')
  const value = isSize ? parseSize(amount) : /^\d+(?:\.\d+)?$/.test(amount) ? Number(amount) : undefined
  return value || reject(`--${flag}`, text, `${isSize ? 'a size such as 10MB' : 'a number'} above 0, or unlimited`)
}

const entityAsText = ({ user, clientId, ip }: QuotaEntity): string =>
  Object.entries({ user, 'client id': clientId, 'IP address': ip })
    .flatMap(([kind, name]) => name === undefined ? [] : [name === null ? `each ${kind}` : `${kind} ${name}`])
    .join(' with ')

const valuesAsText = (values: Readonly<Record<string, number | null | undefined>>): string =>
  Object.entries(values).map(([key, value]) => {
    const limit = limits.find(limit => limit.key === key)
    const text = typeof value !== 'number' ? 'unlimited' : limit?.isSize === true ? `${exactSize(value)}/s` : value
    return `${limit?.flag ?? key} ${text}`
  }).join(', ')
