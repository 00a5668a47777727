/** Translates the flags of the `acl` commands into ACLs, and back. */
import { clusterResource, Operation, tubeResource, wildcard } from '../../protocol/domain/acl.ts'
import { type Acl, type AclOperation, endsWithStar } from '../../client/admin/acls.ts'
import { fitsTopics, parseHost, parseName, parsePrincipal } from '../../client/admin/rule-names.ts'
import type { ClientFlags } from '../client-session.ts'
import { shellWord } from '../command-line.ts'
import { usageError } from '../failure.ts'
import { reject } from '../terminal/times.ts'
import { aclsOfRole, clusterPattern, literal, type Pattern, patternOf, type Role } from './roles.ts'

/** The flags of the `acl` commands. The inherited `topic` holds all topic names, separated by commas. */
export interface AclFlags extends ClientFlags {
  readonly user?: string
  readonly role?: Role
  readonly operation?: readonly string[]
  readonly group?: readonly string[]
  readonly tube?: readonly string[]
  readonly transactionalId?: readonly string[]
  readonly cluster?: boolean
  readonly deadLetterSuffix?: string
  readonly literal?: boolean
  readonly host?: string
  readonly deny?: boolean
  readonly force?: boolean
  readonly all?: boolean
  readonly ineffective?: boolean
  readonly dryRun?: boolean
}

export type WholeAcl = { readonly [Field in keyof Acl]-?: NonNullable<Acl[Field]> }

export const principalIn = ({ user }: AclFlags): string | undefined =>
  user === undefined ? undefined : parsePrincipal(user, '--user')

export function requirePrincipal (flags: AclFlags): string {
  const principal = principalIn(flags)
  if (principal === undefined) throw usageError('no user named; use --user NAME')
  return principal
}

export const hostIn = ({ host }: AclFlags): string | undefined =>
  host === undefined ? undefined : parseHost(host, '--host')

function topicsIn ({ topic, literal }: AclFlags): string[] {
  const fits = (name: string): boolean => fitsTopics(patternOf('Topic', name).resourceName, endsWithStar(name))
  return topic?.split(',').map(name => name.trim()).map(name =>
    literal === true && name !== ''
      ? name
      : fits(name) && !name.startsWith(':')
      ? parseName(name, '--topic')
      : reject('--topic', name, "a topic's name, a prefix such as 'orders-*', or '*'")
  ) ?? []
}

export function patternsIn (flags: AclFlags): Pattern[] {
  const { group = [], tube = [], transactionalId = [], cluster } = flags
  if ([...group, ...tube, ...transactionalId].includes('')) throw usageError('the name of a resource is empty')
  if (flags.literal !== true) {
    for (const [flag, names] of Object.entries({ group, tube, 'transactional-id': transactionalId })) {
      for (const name of names) parseName(name, `--${flag}`)
    }
  }
  const pattern = flags.literal === true ? literal : patternOf
  return [
    ...[...topicsIn(flags), ...tube.map(tubeResource)].map(name => pattern('Topic', name)),
    ...group.map(name => pattern('Group', name)),
    ...transactionalId.map(name => pattern('TransactionalId', name)),
    ...cluster === true ? [clusterPattern] : []
  ]
}

const operations = Object.keys(Operation).filter(name => name !== 'Any') as AclOperation[]

const operationsIn = ({ operation = [] }: AclFlags): AclOperation[] =>
  operation.flatMap(text => text.split(',')).map(text =>
    operations.find(name => name.toLowerCase() === text.toLowerCase().replaceAll(/[\s_-]/g, '')) ??
      reject('--operation', text, operations.join(', '))
  )

/** Returns the ACLs of `--role`, or those of each `--operation` on each resource. @throws CliError */
export function aclsIn (flags: AclFlags, principal: string): WholeAcl[] {
  const { role, deny } = flags
  const [patterns, operations] = [patternsIn(flags), operationsIn(flags)]
  if ((role === undefined) === (operations.length === 0)) {
    throw usageError('use either --role or --operation, as in --role producer --topic orders')
  }
  if (role === undefined && patterns.length === 0) {
    throw usageError('no resource named; use --topic, --group, --tube, --transactional-id or --cluster')
  }
  const notWithRole = (['deny', 'cluster', 'literal'] as const).find(flag => flags[flag] === true)
  if (role !== undefined && notWithRole !== undefined) {
    throw usageError(`--${notWithRole} needs --operation, not --role`)
  }
  const acls = role === undefined
    ? patterns.flatMap(pattern => operations.map(operation => ({ principal, operation, ...pattern })))
    : aclsOfRole(role, { ...flags, principal, topic: topicsIn(flags) })
  const shared = { permission: deny === true ? 'deny' : 'allow', host: hostIn(flags) ?? wildcard } as const
  return [...new Map(acls.map(acl => ({ ...acl, ...shared }) as WholeAcl).map(acl => [keyOf(acl), acl])).values()]
}

/** Returns a string that identifies an ACL, for comparing ACLs and sorting them by principal and resource. */
export const keyOf = (acl: Acl): string =>
  [acl.principal, acl.resourceType, acl.resourceName, acl.patternType, acl.permission, acl.host, acl.operation].join(
    '\0'
  )

/** Returns a resource as it is written on the command line: `kind` is the flag's name, and `name` is its value. */
export function resourceOf ({ resourceType, resourceName, patternType }: Pattern): { kind: string, name: string } {
  const tubes = tubeResource('')
  const isTube = resourceType === 'Topic' && resourceName.startsWith(tubes)
  const kind = isTube ? 'tube' : resourceType.replace(/\B[A-Z]/g, '-$&').toLowerCase()
  if (resourceType === 'Cluster' && resourceName === clusterResource) return { kind, name: '' }
  return { kind, name: resourceName.slice(isTube ? tubes.length : 0) + (patternType === 'prefixed' ? wildcard : '') }
}

/** Whether a literal name ends with `*`. Kafka's tools can create such an ACL, but it does not match by prefix. */
export const looksLikePrefix = ({ resourceName, patternType }: Pattern): boolean =>
  patternType === 'literal' && endsWithStar(resourceName)

/** Returns the flags with which `acl grant` and `acl revoke` name this ACL. */
export function flagsOf (acl: WholeAcl): string {
  const { kind, name } = resourceOf(acl)
  return [
    `--user ${shellWord(acl.principal.replace(/^User:(?!(?!oauth:)\w+:)/, ''))} --operation ${acl.operation} --${kind}`,
    ...name === '' ? [] : [shellWord(name)],
    ...looksLikePrefix(acl) ? ['--literal'] : [],
    ...acl.host === wildcard ? [] : [`--host ${acl.host}`],
    ...acl.permission === 'deny' ? ['--deny'] : []
  ].join(' ')
}
