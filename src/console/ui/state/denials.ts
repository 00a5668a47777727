/**
 * Knows which reads the brokers would deny, from the user's ACLs and from earlier responses, so that the page does not
 * send them. Each refresh would add a denial to the audit log, and push out those that matter.
 */
import type { Acl } from '../../api/schemas/access.ts'
import type { Me } from '../../api/schemas/clients.ts'
import { nameOf } from '../../api/schemas/endpoint.ts'
import { type Call, urlOf } from '../text/command.ts'

type Kind = 'cluster' | 'topic' | 'tube' | 'group'

/** The first pattern that matches counts. It captures the resource's name. */
const needs: ReadonlyArray<[path: RegExp, operation: Acl['operation'], on: Kind]> = [
  [/^audit$/, 'Alter', 'cluster'],
  [/^(?:quotas|cluster\/defaults)$/, 'DescribeConfigs', 'cluster'],
  [
    /^(?:users(?:\/.+)?|acls|alerts|connections|traffic|moves|cluster(?:\/placement|\/throttle)?|brokers(?:\/\d+)?)$/,
    'Describe',
    'cluster'
  ],
  [/^topics\/([^/]+)\/(?:(?:partitions\/\d+\/)?messages\b|schedules\b|delayed$)/, 'Read', 'topic'],
  [/^tubes\/([^/]+)\/(?:jobs|search|schedules)\b/, 'Read', 'tube'],
  [/^groups\/([^/]+)\/settings$/, 'DescribeConfigs', 'group']
]
const types = { cluster: 'Cluster', topic: 'Topic', tube: 'Topic', group: 'Group' } as const
const implying: Partial<Record<Acl['operation'], readonly string[]>> = {
  Describe: ['Read', 'Write', 'Delete', 'Alter'],
  DescribeConfigs: ['AlterConfigs']
}

function hasAcl (
  me: Me,
  permission: Acl['permission'],
  operation: Acl['operation'],
  kind: Kind,
  given = 'kafka-cluster'
): boolean {
  const name = kind === 'tube' ? `:tube:${given}` : given
  const operations = ['All', operation, ...permission === 'allow' ? implying[operation] ?? [] : []]
  // The topic `*` includes tubes until all brokers are upgraded.
  const starCounts = permission === 'allow' || kind !== 'tube'
  return me.acls.some(({ resourceName, ...acl }) =>
    acl.resourceType === types[kind] && acl.permission === permission && operations.includes(acl.operation) &&
    (acl.patternType === 'prefixed'
      ? name.startsWith(resourceName)
      : resourceName === name || (resourceName === '*' && starCounts))
  )
}

/** Where it is in doubt, it says yes and leaves the decision to the brokers. */
export function mayHave (me: Me, operation: Acl['operation'], kind: Kind, name?: string): boolean {
  return !me.isRestricted ||
    (!hasAcl(me, 'deny', operation, kind, name) && (me.aclsOmitted > 0 || hasAcl(me, 'allow', operation, kind, name)))
}

const deniedMax = 100
/** The reasons of the denials by URL, since the user or the ACLs last changed. */
const denied = new Map<string, string>()
let me: Me | undefined

/** Returns why the brokers would deny a call, if that is known. */
export function knownDenial (call: Call): string | undefined {
  if (me === undefined || call.method !== 'GET' || call.path === 'me') return undefined
  const isOfBrokers = call.path === 'history' && /(^|,)(broker|thread)\./.test(String(call.query?.series))
  const path = isOfBrokers ? 'brokers' : call.path
  const [pattern, operation, kind] = needs.find(([pattern]) => pattern.test(path)) ?? []
  const segment = pattern?.exec(path)?.[1]
  const name = segment && nameOf(segment)
  if (pattern === undefined || mayHave(me, operation!, kind!, name)) return denied.get(urlOf(call))
  const resource = name === undefined ? kind : `${kind} ${name}`
  const remedy = hasAcl(me, 'deny', operation!, kind!, name) ? 'an ACL denies' : 'an administrator can grant'
  return `this needs ${operation} on the ${resource}, which ${remedy} to ${me.principal}`
}

/** Learns from a response. */
export function noteRights (call: Call, status: number, body: unknown): void {
  const rightsOf = (me?: Me): string => JSON.stringify([me?.principal, me?.isRestricted, me?.acls])
  const { detail, code = '' } = (body ?? {}) as { detail?: string, code?: string }
  if (status === 401) me = undefined
  else if (call.path === 'me' && status === 200) {
    if (rightsOf(me) !== rightsOf(body as Me)) denied.clear()
    me = body as Me
  } else if (call.method === 'GET' && code.endsWith('_AUTHORIZATION_FAILED')) {
    if (denied.size === deniedMax) denied.clear()
    denied.set(urlOf(call), detail!)
  }
}
