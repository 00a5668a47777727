/** The APIs that list and close the connections of this broker, and read its recent audit entries. */
import { clusterResource, resourceText, ResourceType } from '../../../../protocol/domain/acl.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { mergeTraffic } from '../../../../protocol/domain/traffic.ts'
import type { BodyOf, ReplyOf } from '../../../gateway/actor-request.ts'
import { busiestFirst, type ClientsRequest } from '../../../gateway/client-reports.ts'
import type { Handler, RequestContext } from '../../request-context.ts'
import type { Exchange } from '../../session.ts'
import { askSeveral } from '../ask-several.ts'
import { reject } from '../reject.ts'

const threadDeadlineMs = 5000
const connectionsMax = 5000
const linesMax = 1000

const noResponse = { errorCode: ErrorCode.REQUEST_TIMED_OUT, errorMessage: 'a thread of the broker did not respond' }
const notFound = {
  errorCode: ErrorCode.RESOURCE_NOT_FOUND,
  errorMessage: 'the connection has closed, or has moved to another thread; list the connections again'
}

const threadsOf = ({ options, gateway }: RequestContext) => options.security?.networkActors ?? [gateway.self]
const bounded = (limit: number, limitMax: number): number => Math.max(0, Math.min(limit, limitMax))

function askThreads<Kind extends ClientsRequest['kind']> (
  exchange: Exchange,
  context: RequestContext,
  body: BodyOf<Kind>,
  fieldsOf: (replies: ReadonlyArray<ReplyOf<Kind>>, threads: readonly number[]) => object
): true {
  exchange.session.holdForLargeResponse()
  const threads = threadsOf(context)
  const requests = threads.map(target => ({ target, body: { ...body } }))
  askSeveral<Kind>(
    exchange,
    context,
    requests,
    threadDeadlineMs,
    replies =>
      replies.some(({ kind }) => kind === 'undeliverable')
        ? noResponse
        : { errorCode: ErrorCode.NONE, ...fieldsOf(replies as ReadonlyArray<ReplyOf<Kind>>, threads) }
  )
  return true
}

export const handleListConnections: Handler<'listConnections'> = (exchange, request, context) => {
  if (request.trafficOnly) {
    return askThreads(exchange, context, { kind: 'list-traffic', search: request.search }, replies => ({
      traffic: mergeTraffic(replies.map(({ traffic }) => traffic))
    }))
  }
  const limit = bounded(request.limit, connectionsMax)
  const body = { kind: 'list-connections', search: request.search, limit } as const
  return askThreads(exchange, context, body, (replies, threads) => ({
    total: replies.reduce((sum, { total }) => sum + total, 0),
    connections: replies.flatMap(({ connections }, at) =>
      connections.map(entry => ({ ...entry, thread: threads[at]! }))
    )
      .sort(busiestFirst).slice(0, limit)
  }))
}

export const handleCloseConnection: Handler<'closeConnection'> = (exchange, { thread, id }, context) => {
  const target = threadsOf(context).find(id => id === thread)
  if (target === undefined) {
    exchange.respond(notFound)
    return true
  }
  // The audit log needs the outcome even if the client closes its own connection.
  exchange.outlivesClient = true
  askSeveral(exchange, context, [{ target, body: { kind: 'close-connection', id } }], threadDeadlineMs, ([reply]) => {
    if (reply!.kind === 'undeliverable') return noResponse
    const { connection } = reply!
    if (connection === undefined) return notFound
    context.gateway.audit.change(exchange.session.caller, {
      api: exchange.api.name,
      resource: resourceText(ResourceType.Cluster, clusterResource),
      detail: `disconnect ${connection.principal} at ${connection.address}`
    })
    return { errorCode: ErrorCode.NONE }
  })
  return true
}

export const handleListAudit: Handler<'listAudit'> = (exchange, { event, search, limit: wanted }, context) => {
  if (context.gateway.rights === undefined) {
    return reject(exchange, ErrorCode.SECURITY_DISABLED, 'security.mode is off on this broker, so it has no audit log')
  }
  const limit = bounded(wanted, linesMax)
  return askThreads(exchange, context, { kind: 'list-audit', event, search, limit }, replies => ({
    lines: replies.flatMap(({ lines }) => lines).sort().reverse().slice(0, limit),
    sinceMs: Math.max(...replies.map(({ sinceMs }) => sinceMs))
  }))
}
