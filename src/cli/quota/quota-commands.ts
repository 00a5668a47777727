/** Implements `quota set`, `list` and `remove` for clients, and passes the quotas for names on. */
import { exactSize } from '../../base/text/units.ts'
import { parseEntity, parseLimit, type QuotaEntity, whyNobody } from '../../client/admin/quotas.ts'
import { type RestrictionOptions, SecurityAdmin } from '../../client/admin/security-admin.ts'
import { quotaKindNames } from '../../protocol/domain/prefix-quota.ts'
import { canHaveQuota } from '../../security/quota.ts'
import type { ClientFlags, Session } from '../client-session.ts'
import { commandLine } from '../command-line.ts'
import { CliError, exitCode, notFoundError, usageError } from '../failure.ts'
import { identify } from '../security/own-apis.ts'
import { printJson, printLine, printNote, printResult } from '../terminal/output.ts'
import { Table } from '../terminal/table.ts'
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

export async function setQuota (session: Session, flags: QuotaFlags): Promise<void> {
  if (isForNames(flags)) return await setForNames(session, flags, flags.name!)
  const { cluster } = session
  const entity = parseEntity(entityIn(flags))
  const given = limits.filter(({ option }) => flags[option] !== undefined)
  if (given.length === 0) throw usageError(`no limit named; use ${flagsOf(limits)}`)
  const values = Object.fromEntries(
    given.map(({ key, option, flag }) => [key, parseLimit(key, flags[option]!, `--${flag}`)])
  )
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
  if (json === true) return printJson(quotas.map(quota => ({ ...quota, ineffective: whyNobody(quota.entity) })))
  printNote(`note: for the quotas of tubes and topics, run: ${commandLine('quota use', config)}`)
  if (quotas.length === 0) {
    return printLine(
      `no quotas yet; set one with: ${commandLine('quota set --client-id ID --produce-rate 10MB', config)}`
    )
  }
  const table = new Table(['clients', 'limits on each broker'])
  for (const { entity, values } of quotas) {
    const problem = whyNobody(entity)
    table.push([
      entityAsText(entity) + (problem === undefined ? '' : ` (matches nothing: ${problem})`),
      valuesAsText(values)
    ])
  }
  console.log(table.toString())
}

export async function removeQuota (session: Session, flags: QuotaFlags): Promise<void> {
  if (isForNames(flags)) return await removeForNames(session, flags, flags.name!)
  const { cluster, config } = session
  const entity = entityIn(flags)
  const admin = new SecurityAdmin(cluster)
  const quota = await admin.findQuota(entity)
  if (quota === undefined) {
    const command = commandLine('quota list', config)
    throw notFoundError(`there is no quota for ${entityAsText(parseEntity(entity))}; see ${command}`)
  }
  await admin.setQuotas(quota.entity, Object.fromEntries(Object.keys(quota.values).map(key => [key, null])))
  printResult(flags, `removed for ${entityAsText(quota.entity)}: ${valuesAsText(quota.values)}`)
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
  if ([user, clientId, ip].includes('')) throw usageError("the name is empty; write '*' for each without a quota")
  return { user, clientId, ip }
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
