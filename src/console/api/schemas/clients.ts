/** The endpoints for the caller's own login, the open connections and the audit log. */
import * as v from 'valibot'
import { acl } from './access.ts'
import { doc, incomplete, int32, text, whole } from './common.ts'
import { endpoint, type Shape } from './endpoint.ts'

export const logIn = endpoint({
  method: 'POST',
  path: '/login',
  summary: 'Get a cookie for a password or a token',
  description:
    'The cookie is for browsers. All brokers accept it for `http.login_time`, or until the password changes.',
  right: 'none',
  body: v.union([v.object({ user: v.string(), password: v.string() }), v.object({ token: v.string() })])
})

export const logOut = endpoint({
  method: 'POST',
  path: '/logout',
  summary: "Delete the browser's cookie",
  description: 'A copy of the cookie stays valid.',
  right: 'none'
})

export const me = v.object({
  principal: v.string(),
  mechanism: doc(
    v.string(),
    '`PLAIN` for a password, `OAUTHBEARER`, `certificate`, or without a login `listener` or `none`.'
  ),
  hasCookie: doc(v.boolean(), 'Whether the caller has logged in with the form, and can log out.'),
  host: doc(v.string(), "The caller's address, as the broker sees it."),
  listener: v.string(),
  isTls: v.boolean(),
  mode: doc(v.string(), "The broker's `security.mode`: `off`, `migrate` or `on`."),
  isSuperUser: v.boolean(),
  isRestricted: doc(v.boolean(), 'Whether ACLs limit the caller.'),
  acls: doc(v.array(acl), 'The ACLs that apply to the caller, at most 1,000. A denial wins over a permission.'),
  aclsOmitted: v.number(),
  clusterId: v.string(),
  broker: doc(v.number(), 'The id of the broker that has responded.'),
  version: v.string()
})
export type Me = Shape<typeof me>

export const getMe = endpoint({
  method: 'GET',
  path: '/me',
  summary: 'Show the principal and the rights of the caller',
  right: 'none',
  response: me
})

const broker = v.optional(doc(int32(), 'Asks only this broker.'))

export const connection = v.object({
  id: v.string(),
  broker: v.number(),
  thread: v.number(),
  protocol: doc(
    v.string(),
    '`kafka`, `http`, `beanstalk`, or `console` for those that the console opens for a caller.'
  ),
  principal: v.string(),
  mechanism: v.string(),
  address: v.string(),
  listener: v.string(),
  isTls: v.boolean(),
  clientId: v.nullable(v.string()),
  ageMs: v.number(),
  idleMs: doc(v.number(), 'The time without traffic, in steps of 5 s.'),
  bytesIn: v.number(),
  bytesOut: v.number(),
  bytesInPerSecond: doc(v.number(), 'Over the last 5 to 10 s.'),
  bytesOutPerSecond: v.number(),
  requestsInFlight: v.number(),
  throttleMs: doc(v.number(), 'The time for which a quota still holds the client back.')
})
export type ClientConnection = Shape<typeof connection>

export const listConnections = endpoint({
  method: 'GET',
  path: '/connections',
  summary: 'List the connections of clients, the busiest first',
  description: 'A connection that moves to another thread gets a new id, and its counts start again.',
  right: 'Describe on the cluster',
  query: {
    search: v.optional(doc(text(), 'Lists only those whose principal, client id or address contains this text.')),
    broker,
    limit: v.optional(whole(1, 5000), 1000)
  },
  response: v.object({ items: v.array(connection), total: v.number(), incomplete })
})

export const closeConnection = endpoint({
  method: 'DELETE',
  path: '/connections/:id',
  summary: 'Close a connection',
  description: 'Most clients reconnect at once. To keep one out, delete its user or give it a quota.',
  right: 'Alter on the cluster',
  params: { id: v.pipe(v.string(), v.regex(/^\d{1,9}-\d{1,4}-[a-z0-9.]{1,40}$/, 'expected the id of a connection')) }
})

export const trafficSource = v.object({
  principal: doc(v.nullable(v.string()), 'Like the next three fields, it is null if the source has several.'),
  clientId: doc(v.nullable(v.string()), 'The first 255 characters. It is empty for beanstalkd and HTTP.'),
  protocol: v.nullable(v.string()),
  host: v.nullable(v.string()),
  bytesIn: v.number(),
  bytesOut: v.number(),
  requests: v.number(),
  newConnections: v.number()
})
export type TrafficSource = Shape<typeof trafficSource>

const sources = v.array(trafficSource)

export const getTraffic = endpoint({
  method: 'GET',
  path: '/traffic',
  summary: 'Show the busiest 100 users, client ids and hosts',
  description: 'The counts cover the last 50 to 60 s, and include closed connections. In a list with more than 100 ' +
    'sources, those of the quieter ones can be too low.',
  right: 'Describe on the cluster',
  query: {
    search: v.optional(doc(text(), 'Lists only the users, client ids and hosts that contain this text, in any case.')),
    broker
  },
  response: v.object({ users: sources, clients: sources, hosts: sources, incomplete })
})

const maybe = v.optional(v.string())

export const auditEntry = v.object({
  time: v.number(),
  broker: v.number(),
  event: doc(v.string(), '`login`, `access`, `change`, or `lost` for entries that did not fit.'),
  outcome: doc(maybe, '`accepted`, `rejected`, `denied`, `would-deny`, `done` or `failed`.'),
  principal: maybe,
  host: maybe,
  listener: maybe,
  mechanism: maybe,
  api: maybe,
  operation: maybe,
  resource: maybe,
  acl: doc(maybe, 'The ACL that denies. Without it, no ACL allows the operation.'),
  detail: maybe,
  reason: maybe,
  count: v.optional(doc(v.number(), 'How often the event was repeated in 10 s.'))
})
export type AuditEntry = Shape<typeof auditEntry>

export const listAudit = endpoint({
  method: 'GET',
  path: '/audit',
  summary: 'List recent logins, denials and changes, the newest first',
  description: 'Brokers keep the newest entries in memory until they stop. Their file audit.log has all.',
  right: 'Alter on the cluster',
  query: {
    search: v.optional(doc(text(), 'Lists only entries that contain this text, in any case.')),
    event: v.optional(v.picklist(['login', 'access', 'change'])),
    broker,
    limit: v.optional(whole(1, 1000), 200)
  },
  response: v.object({
    items: v.array(auditEntry),
    searched: doc(
      v.array(v.object({ broker: v.number(), sinceMs: v.nullable(v.number()) })),
      'The brokers that have responded, each with the time since which it has kept all entries, if it says so.'
    ),
    incomplete
  })
})
