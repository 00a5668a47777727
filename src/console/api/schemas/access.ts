/** The endpoints for users, ACLs and quotas. */
import * as v from 'valibot'
import { doc, dryRun, flag, incomplete, known, page, paging, search, seen, text, whole } from './common.ts'
import { endpoint, type Shape } from './endpoint.ts'

const ofUser = { name: text(1) }
const mechanism = v.picklist(['SCRAM-SHA-256', 'SCRAM-SHA-512'])

export const user = v.object({
  name: v.string(),
  credentials: v.array(v.object({ mechanism, iterations: v.number() }))
})
export type User = Shape<typeof user>

export const listUsers = endpoint({
  method: 'GET',
  path: '/users',
  summary: 'List the users that have a password, except the first administrator',
  right: 'Describe on the cluster',
  query: { search, ...paging() },
  response: page(user, { total: v.number() })
})

export const setUser = endpoint({
  method: 'PUT',
  path: '/users/:name',
  summary: 'Create a user, or replace its password',
  right: 'Alter on the cluster',
  params: ofUser,
  body: v.strictObject({
    password: text(1),
    mechanisms: v.optional(v.pipe(v.array(mechanism), v.minLength(1), v.maxLength(2))),
    iterations: v.optional(whole(4096, 16_384)),
    disconnect: v.optional(doc(v.boolean(), "Whether to close the user's connections. Required if the user exists.")),
    exists: v.optional(doc(v.boolean(), 'With true, an unknown user is refused, and with false, an existing one.'))
  })
})

export const deleteUser = endpoint({
  method: 'DELETE',
  path: '/users/:name',
  summary: 'Delete a user and its grants; its denials and quotas stay',
  right: 'Alter on the cluster',
  params: ofUser,
  query: { seen: seen('the `fingerprint` of the user') }
})

const principal = doc(text(1), 'Such as `alice`, `CN=mailer`, `oauth:SUBJECT` or `*`. It is listed after `User:`.')
const operation = v.picklist([
  'All',
  'Read',
  'Write',
  'Create',
  'Delete',
  'Alter',
  'Describe',
  'ClusterAction',
  'DescribeConfigs',
  'AlterConfigs',
  'IdempotentWrite',
  'CreateTokens',
  'DescribeTokens',
  'TwoPhaseCommit'
])
const resourceType = v.picklist(['Topic', 'Group', 'Cluster', 'TransactionalId', 'DelegationToken', 'User'])
const resourceName = doc(
  text(1),
  '`shop-*` is a prefix, and `*` means all but tubes. The cluster is `kafka-cluster`, and a tube `:tube:NAME`.'
)
const patternType = v.picklist(['literal', 'prefixed'])
const permission = v.picklist(['allow', 'deny'])
const host = doc(text(1), 'One IP address, or `*`.')
const ineffective = v.optional(doc(v.string(), "Why it matches nothing. Kafka's tools can store such a rule."))
const force = flag('Accepts a denial or a quota for a name that has no password.')

export const acl = v.object({ principal, operation, resourceType, resourceName, patternType, permission, host })
export type Acl = Shape<typeof acl>

export const listedAcl = v.object({ ...acl.entries, ineffective })
export type ListedAcl = Shape<typeof listedAcl>

export const getUser = endpoint({
  method: 'GET',
  path: '/users/:name',
  summary: 'Show the grants that deleting a user would remove, and the schedules that it would suspend',
  right: 'Describe on the cluster',
  params: ofUser,
  response: v.object({
    grants: v.array(acl),
    schedules: doc(v.array(v.string()), 'Such as `daily (tube mail)`.'),
    fingerprint: doc(v.number(), 'It changes with the grants and the schedules.'),
    incomplete
  })
})

const aclFilter = v.partial(v.object({
  ...acl.entries,
  patternType: doc(v.picklist(['literal', 'prefixed', 'match']), '`match` selects all that apply to `resourceName`.')
})).entries

export const listAcls = endpoint({
  method: 'GET',
  path: '/acls',
  summary: 'List ACLs',
  right: 'Describe on the cluster',
  query: { ...aclFilter, search, ...paging() },
  response: page(listedAcl, { total: v.number() })
})

export const createAcls = endpoint({
  method: 'POST',
  path: '/acls',
  summary: 'Add ACLs',
  right: 'Alter on the cluster',
  body: v.strictObject({
    acls: v.pipe(
      v.array(v.strictObject({
        ...acl.entries,
        patternType: v.optional(doc(patternType, 'By default, a star at the end of `resourceName` decides.')),
        permission: v.optional(permission, 'allow'),
        host: v.optional(host, '*')
      })),
      v.minLength(1, 'expected at least one ACL')
    ),
    force
  })
})

export const deleteAcls = endpoint({
  method: 'DELETE',
  path: '/acls',
  summary: 'Delete the ACLs that a filter selects, or preview that',
  right: 'Alter on the cluster',
  query: { ...aclFilter, dryRun, seen: seen('the `count` of the selected ACLs') },
  response: v.object({ executed: v.boolean(), acls: v.array(acl) })
})

export const explainAccess = endpoint({
  method: 'GET',
  path: '/acls/explain',
  summary: 'Explain why an operation is allowed or refused',
  right: 'none about oneself; Describe on the cluster about others',
  query: { operation, resourceType, resourceName, principal: v.optional(principal), host: v.optional(host) },
  response: v.object({
    principal: v.string(),
    host: v.string(),
    isAllowed: v.boolean(),
    isSuperUser: v.boolean(),
    isEnforced: doc(v.boolean(), 'False in the mode `migrate`, which only logs denials.'),
    acls: doc(v.array(acl), 'The ACL that decides. The list is empty if none matches.'),
    detail: v.string()
  })
})

const isNew = flag('Refuses to change a quota that exists.')
const entityName = v.optional(
  doc(v.nullable(text(1)), '`*` or null is the default for all without a quota of their own.')
)
const entity = v.strictObject({ user: entityName, clientId: entityName, ip: entityName })

export const quota = v.object({ entity, values: v.record(v.string(), v.number()), ineffective })
export type Quota = Shape<typeof quota>

export const listQuotas = endpoint({
  method: 'GET',
  path: '/quotas',
  summary: 'List quotas',
  right: 'DescribeConfigs on the cluster',
  query: { search, ...paging() },
  response: page(quota, { total: v.number() })
})

export const setQuotas = endpoint({
  method: 'PATCH',
  path: '/quotas',
  summary: 'Change the quotas of a user, client id or address; null removes one',
  right: 'AlterConfigs on the cluster',
  query: { seen: seen("the quota's `entity` and `values`") },
  body: v.strictObject({
    entity,
    isNew,
    values: doc(v.record(text(), v.nullable(v.union([v.number(), text()]))), 'Such as {"producer_byte_rate": "1MB"}.'),
    force
  })
})

const prefixLimits = <Amount extends v.GenericSchema>(amount: Amount) =>
  v.strictObject({
    jobs: v.optional(amount),
    results: v.optional(amount),
    jobKeys: v.optional(amount),
    tubes: v.optional(amount),
    schedules: v.optional(amount),
    partitions: v.optional(amount),
    waitingMessages: v.optional(amount),
    producers: v.optional(amount),
    groups: v.optional(amount),
    transactionalIds: v.optional(amount)
  })
const quotaName = doc(text(1), 'A prefix such as `shop-*`, or the whole name of a tube or topic.')

export const prefixQuota = v.object({
  name: quotaName,
  limits: prefixLimits(v.number()),
  used: doc(prefixLimits(known), 'Null while a leader does not respond.')
})
export type PrefixQuota = Shape<typeof prefixQuota>

export const listPrefixQuotas = endpoint({
  method: 'GET',
  path: '/prefix-quotas',
  summary: 'List the quotas for names, with their use',
  right: "Describe on a quota's topics or tubes, or on the cluster",
  query: { search, ...paging() },
  response: page(prefixQuota, { total: v.number() })
})

export const setPrefixQuota = endpoint({
  method: 'PATCH',
  path: '/prefix-quotas',
  summary: 'Change the quota of a prefix or a whole name; null removes a limit',
  right: 'Alter on the cluster',
  query: { seen: seen("the quota's `limits`") },
  body: v.strictObject({ name: quotaName, limits: prefixLimits(v.nullable(whole())), isNew })
})
