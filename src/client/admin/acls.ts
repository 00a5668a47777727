/** The SDK's types for ACLs, and their conversion to and from the numeric codes of Kafka's protocol. */
import * as wire from '../../protocol/domain/acl.ts'
import { requireKnownOptions, requireObject } from '../arguments.ts'
import { invalidArgument } from '../errors/error.ts'

/** An access control rule. It allows or denies one operation on some resources for a principal (a user). */
export interface Acl {
  /** The principal, such as `User:alice`. `User:*` means all users. */
  readonly principal: string
  /** Allowing `Read`, `Write`, `Delete` or `Alter` also allows `Describe`. */
  readonly operation: AclOperation
  readonly resourceType: 'Topic' | 'Group' | 'Cluster' | 'TransactionalId' | 'DelegationToken' | 'User'
  /**
   * The resource's name, or `*` for all. The cluster is `kafka-cluster`. A tube is the topic `:tube:NAME`, and all
   * tubes are the prefix `:tube:`, which `*` does not include.
   */
  readonly resourceName: string
  /** Whether `resourceName` is a whole name or a prefix; `literal` by default. */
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

/** @throws RingMQError  INVALID_ARGUMENT */
export function encodeAcl (acl: Acl): wire.Acl {
  requireObject('acl', acl, example)
  const { patternType = 'literal', permission = 'allow', host = wire.wildcard } = acl
  const whole = { ...acl, patternType, permission, host }
  const encoded = encodeFilter(whole)
  const missing = fields.find(field => whole[field] === undefined)
  if (missing !== undefined) throw invalidArgument(missing, undefined, `a value as in ${example}`)
  if (encoded.patternType === wire.PatternType.Match) throw invalidArgument('patternType', 'match', 'literal, prefixed')
  return encoded as wire.Acl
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
