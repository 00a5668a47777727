/** The routes for the caller's own login, the open connections and the audit log. */
import { version } from '../../../base/package-version.ts'
import { decodeAcl } from '../../../client/admin/acls.ts'
import { MonitorAdmin } from '../../../client/admin/monitor-admin.ts'
import { check, isDenial } from '../../../client/errors/broker-error.ts'
import { RingMQError } from '../../../client/errors/error.ts'
import { closeConnection as closeApi } from '../../../protocol/apis/close-connection.ts'
import { describeCluster } from '../../../protocol/apis/describe-cluster.ts'
import { brokerIdOf } from '../../../protocol/domain/thread-node.ts'
import { listAudit as auditApi } from '../../../protocol/apis/list-audit.ts'
import { listConnections as connectionsApi } from '../../../protocol/apis/list-connections.ts'
import { ownAcls } from '../../../protocol/apis/own-acls.ts'
import { whoAmI } from '../../../protocol/apis/who-am-i.ts'
import type { RouteContext } from '../../route-context.ts'
import { notFound } from '../problem.ts'
import { route } from '../route.ts'
import type { Acl } from '../schemas/access.ts'
import {
  type AuditEntry,
  type ClientConnection,
  closeConnection,
  getMe,
  getTraffic,
  listAudit,
  listConnections,
  logIn,
  logOut
} from '../schemas/clients.ts'
import type { Gap } from '../schemas/common.ts'

/** The broker serves login and logout before routing, so only a variant spelling of those paths gets here. */
const misspelled = async (): Promise<never> => {
  throw notFound('write the path as /api/v1/login or /api/v1/logout')
}

export const clientRoutes = [
  route(logIn, misspelled),
  route(logOut, misspelled),

  route(getMe, async ({ caller, hasCookie = false, clusterId = '', nodeId, request }) => {
    const [{ mode, isSuperUser }, { acls, omitted }] = await Promise.all([
      request(whoAmI, 0, {}),
      request(ownAcls, 0, {})
    ])
    return {
      ...caller,
      hasCookie,
      mode,
      isSuperUser,
      isRestricted: mode === 'on' && !isSuperUser,
      acls: acls.map(decodeAcl) as Acl[],
      aclsOmitted: omitted,
      clusterId,
      broker: nodeId,
      version
    }
  }),

  route(listConnections, async (context, { query: { search = '', broker: only, limit } }) => {
    let total = 0
    const { items, incomplete } = await fromBrokers(context, only, async broker => {
      const response = await context.request(connectionsApi, 0, { search, limit }, broker)
      check(response.errorCode, response.errorMessage, { cluster: 'Describe' })
      total += response.total
      return response.connections.map(entry => ({ ...entry, broker, id: `${broker}-${entry.thread}-${entry.id}` }))
    })
    return { items: items.sort((a, b) => rateOf(b) - rateOf(a)).slice(0, limit), total, incomplete }
  }),

  route(closeConnection, async (context, { params }) => {
    const [broker, thread, id] = params.id.split('-') as [string, string, string]
    await brokerIds(context, Number(broker))
    const { errorCode, errorMessage } = await context.request(
      closeApi,
      0,
      { thread: Number(thread), id },
      Number(broker)
    )
    check(errorCode, errorMessage, { cluster: 'Alter' })
  }),

  route(getTraffic, async ({ cluster }, { query: { search, broker } }) => {
    return await new MonitorAdmin(cluster).traffic(search, broker)
  }),

  route(listAudit, async (context, { query: { search = '', event = null, broker: only, limit } }) => {
    const searched: Array<{ broker: number, sinceMs: number | null }> = []
    const { items, incomplete } = await fromBrokers(context, only, async broker => {
      const response = await context.request(auditApi, 0, { event, search, limit }, broker)
      check(response.errorCode, response.errorMessage, { cluster: 'Alter' })
      searched.push({ broker, sinceMs: response.sinceMs || null })
      return response.lines.map((line): AuditEntry => {
        const { time, node, thread, ...fields } = JSON.parse(line)
        return { time: Date.parse(time), broker, ...fields }
      })
    })
    searched.sort((a, b) => a.broker - b.broker)
    return { items: items.sort((a, b) => b.time - a.time).slice(0, limit), searched, incomplete }
  })
]

const rateOf = ({ bytesInPerSecond, bytesOutPerSecond }: ClientConnection): number =>
  bytesInPerSecond + bytesOutPerSecond

/** Returns the ids of all live brokers, or just `only` if it is given. Throws if that broker is not live. */
async function brokerIds ({ cluster }: RouteContext, only: number | undefined): Promise<number[]> {
  const ids = (await cluster.brokers()).map(({ id }) => id)
  if (only !== undefined && !ids.includes(only)) throw notFound(`there is no live broker ${only}`)
  return only === undefined ? ids : [only]
}

/** Collects items from the brokers. Authorization errors fail the request; others are listed in `incomplete`. */
async function fromBrokers<Item> (
  context: RouteContext,
  only: number | undefined,
  read: (broker: number) => Promise<Item[]>
): Promise<{ items: Item[], incomplete: Gap[] }> {
  const [live, { brokers }] = await Promise.all([
    brokerIds(context, only),
    context.request(describeCluster, 2, { includeFencedBrokers: true })
  ])
  const incomplete: Gap[] = brokers
    .filter(({ brokerId: id }) => only === undefined && id === brokerIdOf(id) && !live.includes(id))
    .map(({ brokerId }) => ({ code: 'BROKER_NOT_AVAILABLE', detail: `broker ${brokerId}: it is down` }))
  const lists = await Promise.all(
    live.map(async broker =>
      await read(broker).catch((error: unknown) => {
        if (!(error instanceof RingMQError) || isDenial(error)) throw error
        incomplete.push({ code: error.code, detail: `broker ${broker}: ${error.message}` })
        return []
      })
    )
  )
  return { items: lists.flat(), incomplete }
}
