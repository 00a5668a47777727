/** Messages that let a thread list or close other threads' connections, and read their traffic and audit entries. */
import type { TrafficReport } from '../../protocol/domain/traffic.ts'
import type { Reply, Request } from '../../runtime/actor.ts'
import type { Audit } from '../../security/audit.ts'
import { shortName } from '../traffic-meter.ts'
import type { ConnectedClient } from './connected-client.ts'
import type { RecentTraffic } from './recent-traffic.ts'

export interface Selection {
  readonly search: string
  readonly limit: number
}

export interface ListConnections extends Request<ConnectionsListed>, Selection {
  readonly kind: 'list-connections'
}
export interface CloseConnection extends Request<ConnectionClosed> {
  readonly kind: 'close-connection'
  readonly id: string
}
export interface ListAudit extends Request<AuditListed>, Selection {
  readonly kind: 'list-audit'
  readonly event: string | null
}
export interface ListTraffic extends Request<TrafficListed> {
  readonly kind: 'list-traffic'
  readonly search: string
}
export type ClientsRequest = ListConnections | CloseConnection | ListAudit | ListTraffic

export interface ConnectionsListed extends Reply {
  readonly kind: 'connections-listed'
  readonly total: number
  readonly connections: readonly ConnectionEntry[]
}
export interface ConnectionClosed extends Reply {
  readonly kind: 'connection-closed'
  /** Absent if the thread has no such connection. */
  readonly connection?: ConnectionEntry
}
export interface AuditListed extends Reply {
  readonly kind: 'audit-listed'
  readonly lines: readonly string[]
  readonly sinceMs: number
}
export interface TrafficListed extends Reply {
  readonly kind: 'traffic-listed'
  readonly traffic: TrafficReport
}
export type ClientsReply = ConnectionsListed | ConnectionClosed | AuditListed | TrafficListed

export type ConnectionEntry = ReturnType<typeof entryOf>

export const busiestFirst = (a: ConnectionEntry, b: ConnectionEntry): number =>
  b.bytesInPerSecond + b.bytesOutPerSecond - a.bytesInPerSecond - a.bytesOutPerSecond || a.ageMs - b.ageMs

export function respondAboutClients (
  request: ClientsRequest,
  clients: () => readonly ConnectedClient[],
  { audit, traffic }: { readonly audit: Audit, readonly traffic: RecentTraffic },
  nowMs: number
): ClientsReply {
  const { correlation } = request
  if (request.kind === 'close-connection') {
    const client = clients().find(one => idOf(one) === request.id)
    client?.connection.destroy('an administrator has disconnected the client')
    return { kind: 'connection-closed', correlation, ...client && { connection: entryOf(client, nowMs) } }
  }
  if (request.kind === 'list-traffic') {
    for (const client of clients()) traffic.collect(client, nowMs)
    return { kind: 'traffic-listed', correlation, traffic: traffic.report(request.search, nowMs) }
  }
  const search = request.search.toLowerCase()
  const matches = (text: string | null): boolean => text?.toLowerCase().includes(search) === true
  if (request.kind === 'list-audit') {
    // Each line begins with its timestamp, so a reversed text sort puts the newest first.
    const lines = (audit.recent?.(request.event) ?? []).filter(matches).sort().reverse()
    const sinceMs = audit.recentSinceMs?.(request.event) ?? 0
    return { kind: 'audit-listed', correlation, lines: lines.slice(0, request.limit), sinceMs }
  }
  const entries = clients().map(client => entryOf(client, nowMs))
    .filter(({ principal, clientId, address }) => [principal, clientId, address].some(matches))
  const connections = entries.sort(busiestFirst).slice(0, request.limit)
  return { kind: 'connections-listed', correlation, total: entries.length, connections }
}

/** Returns a connection's admin API id. Connection numbers repeat after a restart, so the start time is added. */
const idOf = ({ protocol, connection, meter }: ConnectedClient): string =>
  `${protocol === 'beanstalk' ? 'b' : 'k'}${connection.id}.${Math.floor(meter.startedAtMs).toString(36)}`

function entryOf (client: ConnectedClient, nowMs: number) {
  const { protocol, connection, meter, caller, clientId, openedAtMs, requestsInFlight, throttleMs } = client
  return {
    id: idOf(client),
    protocol,
    principal: caller.principal,
    mechanism: caller.mechanism,
    address: protocol === 'console' ? caller.host : connection.remote,
    listener: caller.listener,
    isTls: caller.isTls,
    clientId: clientId && shortName(clientId),
    ageMs: Math.round(nowMs - openedAtMs),
    ...meter.describe(connection.latestTraffic, nowMs),
    requestsInFlight,
    throttleMs
  }
}
