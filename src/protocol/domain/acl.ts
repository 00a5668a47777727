/** The vocabulary of Kafka's access control lists, with the numbers that the protocol and the metadata log use. */

/** The ACL resource types. `Any` is only for filters. `DelegationToken` and `User` ACLs are stored but unused. */
export const ResourceType = {
  Any: 1,
  Topic: 2,
  Group: 3,
  Cluster: 4,
  TransactionalId: 5,
  DelegationToken: 6,
  User: 7
} as const
export type ResourceType = typeof ResourceType[keyof typeof ResourceType]

/** How an ACL matches names. Only filters use `Any`, and `Match`, which selects the ACLs that apply to a name. */
export const PatternType = { Any: 1, Match: 2, Literal: 3, Prefixed: 4 } as const
export type PatternType = typeof PatternType[keyof typeof PatternType]

/** The operations that an ACL can allow or deny. `Any` occurs only in filters that select ACLs. */
export const Operation = {
  Any: 1,
  All: 2,
  Read: 3,
  Write: 4,
  Create: 5,
  Delete: 6,
  Alter: 7,
  Describe: 8,
  ClusterAction: 9,
  DescribeConfigs: 10,
  AlterConfigs: 11,
  IdempotentWrite: 12,
  CreateTokens: 13,
  DescribeTokens: 14,
  TwoPhaseCommit: 15
} as const
export type Operation = typeof Operation[keyof typeof Operation]

/** Whether an ACL allows or denies its operation. `Any` occurs only in filters that select ACLs. */
export const Permission = { Any: 1, Deny: 2, Allow: 3 } as const
export type Permission = typeof Permission[keyof typeof Permission]

/** The name of the one resource of type `Cluster`. */
export const clusterResource = 'kafka-cluster'
/** As an ACL's literal resource name, `*` matches every resource but tubes. As its host, it matches every host. */
export const wildcard = '*'
export const anyPrincipal = 'User:*'

/**
 * Returns the ACL resource name of a tube. Tubes use the type `Topic`, because Kafka clients cannot name new types.
 * Topic names have no colon, so a prefixed ACL that is meant for topics never covers a tube.
 */
export const tubeResource = (tube: string): string => `:tube:${tube}`

export const isTubeResource = (type: number, name: string): boolean =>
  type === ResourceType.Topic && name.startsWith(tubeResource(''))

export interface Acl {
  readonly resourceType: number
  readonly resourceName: string
  readonly patternType: number
  readonly principal: string
  readonly host: string
  readonly operation: number
  readonly permissionType: number
}

export const isWildcard = (acl: Acl): boolean =>
  acl.patternType === PatternType.Literal && acl.resourceName === wildcard

/** Selects ACLs. Null and `Any` match every value. */
export interface AclFilter extends Omit<Acl, 'resourceName' | 'principal' | 'host'> {
  readonly resourceName: string | null
  readonly principal: string | null
  readonly host: string | null
}

/** Returns the name of a code in one of the tables above, or `Unknown`. */
export function nameIn (table: Readonly<Record<string, number>>, code: number): string {
  for (const name in table) if (table[name] === code) return name
  return 'Unknown'
}

/** Returns a text such as `Topic:orders`. */
export const resourceText = (type: number, name: string): string =>
  // No ACL has a longer name. A request may, and the audit log would copy it for each of the request's topics.
  `${nameIn(ResourceType, type)}:${name.slice(0, 1024)}`

/** Returns a text such as `Allow User:alice from * to Read Topic:orders- (prefixed)`. */
export function aclText (acl: Acl): string {
  const resource = resourceText(acl.resourceType, acl.resourceName) +
    (acl.patternType === PatternType.Prefixed ? ' (prefixed)' : '')
  const action = `${nameIn(Operation, acl.operation)} ${resource}`
  return `${nameIn(Permission, acl.permissionType)} ${acl.principal} from ${acl.host} to ${action}`
}
