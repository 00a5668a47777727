/** Messages that let a thread list or close other threads' connections, and read their recent audit log entries. */
import type { Reply, Request } from '../../runtime/actor.ts'
import type { Audit } from '../../security/audit.ts'
import type { Caller } from '../../security/caller.ts'
import type { Connection } from '../connection.ts'
import type { TrafficMeter } from '../traffic-meter.ts'

/** A client connection of any protocol, with the details shown in a list of connections. */
export interface ConnectedClient {
  readonly protocol: 'kafka' | 'http' | 'beanstalk' | 'console'
  readonly connection: Connection
  readonly meter: TrafficMeter
  readonly caller: Caller
  readonly clientId: string | null
  /** The monotonic time at which the broker accepted the connection. */
  readonly openedAtMs: number
  readonly requestsInFlight: number
  readonly throttleMs: number
}

export interface Selection {
  readonly search: string
  readonly limit: number
}

export interface ListConnections extends Request, Selection {
  readonly kind: 'list-connections'
}
export interface CloseConnection extends Request {
  readonly kind: 'close-connection'
  readonly id: string
}
export interface ListAudit extends Request, Selection {
  readonly kind: 'list-audit'
  readonly event: string | null
}
export type ClientsRequest = ListConnections | CloseConnection | ListAudit

export interface ConnectionsListed extends Reply {
  readonly kind: 'connections-listed'
  readonly total: number
  readonly connections: readonly ConnectionRow[]
}
export interface ConnectionClosed extends Reply {
  readonly kind: 'connection-closed'
  /** Absent if the thread has no such connection. */
  readonly connection?: ConnectionRow
}
export interface AuditListed extends Reply {
  readonly kind: 'audit-listed'
  readonly lines: readonly string[]
}
export type ClientsReply = ConnectionsListed | ConnectionClosed | AuditListed

export type ConnectionRow = ReturnType<typeof rowOf>

/** Client ids are cut to this length in the list of connections, because a client can send one of 32 KiB. */
const clientIdLengthMax = 255

export const busiestFirst = (a: ConnectionRow, b: ConnectionRow): number =>
  b.bytesInPerSecond + b.bytesOutPerSecond - a.bytesInPerSecond - a.bytesOutPerSecond || a.ageMs - b.ageMs

export function respondAboutClients (
  request: ClientsRequest,
  clients: () => readonly ConnectedClient[],
  audit: Audit,
  nowMs: number
): ClientsReply {
  const { correlation } = request
  if (request.kind === 'close-connection') {
    const client = clients().find(one => idOf(one) === request.id)
    client?.connection.destroy('an administrator has disconnected the client')
    return { kind: 'connection-closed', correlation, ...client && { connection: rowOf(client, nowMs) } }
  }
  const search = request.search.toLowerCase()
  const matches = (text: string | null): boolean => text?.toLowerCase().includes(search) === true
  if (request.kind === 'list-audit') {
    // Each line begins with its timestamp, so a reversed text sort puts the newest first.
    const lines = (audit.recent?.(request.event) ?? []).filter(matches).sort().reverse()
    return { kind: 'audit-listed', correlation, lines: lines.slice(0, request.limit) }
  }
  const rows = clients().map(client => rowOf(client, nowMs))
    .filter(({ principal, clientId, address }) => [principal, clientId, address].some(matches))
  const connections = rows.sort(busiestFirst).slice(0, request.limit)
  return { kind: 'connections-listed', correlation, total: rows.length, connections }
}

/** Returns a connection's admin API id. Connection numbers repeat after a restart, so the start time is added. */
const idOf = ({ protocol, connection, meter }: ConnectedClient): string =>
  `${protocol === 'beanstalk' ? 'b' : 'k'}${connection.id}.${Math.floor(meter.startedAtMs).toString(36)}`

function rowOf (client: ConnectedClient, nowMs: number) {
  const { protocol, connection, meter, caller, clientId, openedAtMs, requestsInFlight, throttleMs } = client
  return {
    id: idOf(client),
    protocol,
    principal: caller.principal,
    mechanism: caller.mechanism,
    address: protocol === 'console' ? caller.host : connection.remote,
    listener: caller.listener,
    isTls: caller.isTls,
    clientId: clientId?.slice(0, clientIdLengthMax) ?? null,
    ageMs: Math.round(nowMs - openedAtMs),
    ...meter.describe(connection.latestTraffic, nowMs),
    requestsInFlight,
    throttleMs
  }
}
