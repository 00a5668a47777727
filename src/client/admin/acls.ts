/** The SDK's types for ACLs, and their conversion to and from the numeric codes of Kafka's protocol. */
import * as wire from '../../protocol/domain/acl.ts'
import { canonicalAddress } from '../../protocol/domain/ip-address.ts'
import { principalOf } from '../../protocol/domain/user-names.ts'
import { requireKnownOptions, requireObject } from '../arguments.ts'
import { invalidArgument, RingMQError, shown } from '../errors/error.ts'
import { fitsTopics, isUserPattern, parseHost, parseName, parsePrincipal, unlessRefused } from './rule-names.ts'

/** An access control rule. It allows or denies one operation on some resources for a principal (a user). */
export interface Acl {
  /** A user, such as `alice`, `CN=mailer` or `oauth:SUBJECT`, or `*` for all. It is listed with the prefix `User:`. */
  readonly principal: string
  /** Allowing `Read`, `Write`, `Delete` or `Alter` also allows `Describe`. */
  readonly operation: AclOperation
  readonly resourceType: 'Topic' | 'Group' | 'Cluster' | 'TransactionalId' | 'DelegationToken' | 'User'
  /**
   * The resource's name, a prefix such as `shop-*`, or `*` for all. The cluster is `kafka-cluster`. A tube is the
   * topic `:tube:NAME`, and all tubes are `:tube:*`, which `*` does not include.
   */
  readonly resourceName: string
  /** Whether `resourceName` is a whole name or a prefix without a star. By default, a star at its end decides. */
  readonly patternType?: 'literal' | 'prefixed' | undefined
  /** Whether the ACL allows or denies the operation; `allow` by default. A denial overrides every permission. */
  readonly permission?: 'allow' | 'deny' | undefined
  /** The IP address of the client; `*`, which means any, by default. */
  readonly host?: string | undefined
}

/** The operations of Kafka's ACLs. */
export type AclOperation =
  'All' |
  'Read' |
  'Write' |
  'Create' |
  'Delete' |
  'Alter' |
  'Describe' |
  'ClusterAction' |
  'DescribeConfigs' |
  'AlterConfigs' |
  'IdempotentWrite' |
  'CreateTokens' |
  'DescribeTokens' |
  'TwoPhaseCommit'

/** Selects the ACLs that have all the given values. */
export interface AclFilter {
  readonly principal?: string | undefined
  readonly operation?: AclOperation | undefined
  readonly resourceType?: Acl['resourceType'] | undefined
  readonly resourceName?: string | undefined
  /** `match` selects every ACL that applies to the resource `resourceName`, including prefixes and `*`. */
  readonly patternType?: Acl['patternType'] | 'match'
  readonly permission?: Acl['permission']
  readonly host?: string | undefined
}

const fields = [
  'principal',
  'operation',
  'resourceType',
  'resourceName',
  'patternType',
  'permission',
  'host'
] satisfies Array<keyof Acl>
const example = "{ principal: 'User:shop', operation: 'Write', resourceType: 'Topic', resourceName: 'orders' }"

/** @throws RingMQError  INVALID_ARGUMENT */
export function encodeFilter (filter: AclFilter): wire.AclFilter {
  requireObject('acl', filter, example)
  // Unknown fields are rejected, because ignoring a misspelt one would select more ACLs than the caller intends.
  requireKnownOptions(filter, fields)
  return {
    principal: textIn(filter, 'principal'),
    operation: codeIn(filter, 'operation', wire.Operation),
    resourceType: codeIn(filter, 'resourceType', wire.ResourceType),
    resourceName: textIn(filter, 'resourceName'),
    patternType: codeIn(filter, 'patternType', wire.PatternType),
    permissionType: codeIn(filter, 'permission', wire.Permission),
    host: textIn(filter, 'host')
  }
}

/**
 * Returns the filters that together select what `filter` names: the ACLs that are stored as it is written, and those
 * that `createAcls` makes of that spelling. A listed ACL, which has all fields, selects only itself.
 * @throws RingMQError  INVALID_ARGUMENT
 */
export function encodeFilters (filter: AclFilter): wire.AclFilter[] {
  const written = encodeFilter(filter)
  const { principal, host, resourceName, patternType } = filter
  if (fields.every(field => filter[field] !== undefined) && principal!.includes(':')) return [written]
  const meant = unlessRefused(() =>
    encodeFilter({
      ...filter,
      principal: principal && parsePrincipal(principal),
      host: host && parseHost(host),
      ...patternType === undefined && resourceName !== undefined && endsWithStar(resourceName) &&
        patternOf(resourceName)
    })
  )
  return meant === undefined || JSON.stringify(meant) === JSON.stringify(written) ? [written] : [written, meant]
}

export const endsWithStar = (name: string): boolean => name !== wire.wildcard && name.endsWith(wire.wildcard)

/** A star at the end of a name makes it a prefix. */
export const patternOf = (name: string): Pick<Required<Acl>, 'resourceName' | 'patternType'> =>
  endsWithStar(name)
    ? { resourceName: name.slice(0, -1), patternType: 'prefixed' }
    : { resourceName: name, patternType: 'literal' }

/** Parses a resource's name as people write it. @throws RingMQError  INVALID_ARGUMENT */
export function parsePattern (name: string, field = 'resourceName'): ReturnType<typeof patternOf> {
  const tubes = wire.tubeResource('')
  parseName(name.startsWith(tubes) ? name.slice(tubes.length) : name, field)
  return patternOf(name)
}

/** @throws RingMQError  INVALID_ARGUMENT, also for an ACL that could never apply */
export function encodeAcl (acl: Acl): wire.Acl {
  const written = encodeFilter(acl)
  const missing = fields.slice(0, 4).find(field => acl[field] === undefined)
  if (missing !== undefined) throw invalidArgument(missing, undefined, `a value as in ${example}`)
  if (written.patternType === wire.PatternType.Match) throw invalidArgument('patternType', 'match', 'literal, prefixed')
  const encoded = encodeFilter({
    ...acl,
    ...acl.patternType === undefined && parsePattern(acl.resourceName),
    principal: parsePrincipal(acl.principal),
    permission: acl.permission ?? 'allow',
    host: parseHost(acl.host ?? wire.wildcard)
  }) as wire.Acl
  const whole = decodeAcl(encoded)
  const problem = whyIneffective(whole) ?? operationProblem(whole)
  if (problem !== undefined) throw new RingMQError('INVALID_ARGUMENT', `the ACL would match nothing: ${problem}`)
  return encoded
}

const onData = ['Read', 'Describe', 'Delete', 'DescribeConfigs', 'AlterConfigs'] as const
/** The operations that requests need on each type of resource, as Kafka's `kafka-acls` lists them. */
const operationsOn: Partial<Record<Acl['resourceType'], readonly AclOperation[]>> = {
  Topic: [...onData, 'Write', 'Create', 'Alter'],
  Group: onData,
  TransactionalId: ['Write', 'Describe', 'TwoPhaseCommit'],
  // Kafka accepts Delete on the cluster for the deletion of any topic.
  Cluster: [...onData.slice(1), 'Create', 'Alter', 'ClusterAction', 'IdempotentWrite']
}

function operationProblem ({ resourceType, operation }: Acl): string | undefined {
  const operations = operationsOn[resourceType]
  return operation === 'All' || operations?.includes(operation) !== false
    ? undefined
    : `the operations on a ${resourceType} are ${operations.join(', ')} and All, not ${operation}`
}

/** Returns why an ACL can match no request, or undefined if it can. Kafka's API stores such ACLs. */
export function whyIneffective (acl: Required<Acl>): string | undefined {
  const { principal, host = wire.wildcard, resourceType, resourceName: name, patternType, operation } = acl
  const isPrefix = patternType === 'prefixed'
  if (!principal.startsWith(principalOf(''))) return 'every principal begins with "User:"'
  if (isUserPattern(principal.slice(principalOf('').length))) return 'users have no prefixes'
  if (host !== wire.wildcard && canonicalAddress(host) === undefined) return `${shown(host)} is not one IP address`
  if (isPrefix && name.endsWith(wire.wildcard)) return 'a name with the pattern type prefixed takes no star'
  if (resourceType === 'Topic' && !fitsTopics(name, isPrefix)) {
    return `no topic's name ${isPrefix ? 'begins with' : 'is'} ${shown(name)}`
  }
  const allowsDescribe = acl.permission === 'allow' && ['Read', 'Write', 'Delete', 'Alter'].includes(operation)
  return allowsDescribe ? undefined : operationProblem(acl)
}

export function decodeAcl (acl: wire.Acl): Required<Acl> {
  return {
    principal: acl.principal,
    operation: wire.nameIn(wire.Operation, acl.operation),
    resourceType: wire.nameIn(wire.ResourceType, acl.resourceType),
    resourceName: acl.resourceName,
    patternType: wire.nameIn(wire.PatternType, acl.patternType).toLowerCase(),
    permission: wire.nameIn(wire.Permission, acl.permissionType).toLowerCase(),
    host: acl.host
  } as Required<Acl>
}

function textIn (filter: AclFilter, field: keyof AclFilter): string | null {
  const value = filter[field]
  if (value === undefined) return null
  if (typeof value !== 'string' || value === '') throw invalidArgument(field, value, 'text that is not empty')
  return value
}

/** Returns the protocol's code for a field's value, ignoring case, or the code of `Any` if the field is not set. */
function codeIn (filter: AclFilter, field: keyof AclFilter, table: Readonly<Record<string, number>>): number {
  const value = filter[field]
  if (value === undefined) return table.Any!
  const names = Object.keys(table).filter(name => name !== 'Any')
  const name = names.find(name => name.toLowerCase() === String(value).toLowerCase())
  if (name === undefined) throw invalidArgument(field, value, names.join(', '))
  return table[name]!
}
