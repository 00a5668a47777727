/** The routes for users, ACLs and quotas. */
import { crc32c } from '../../../base/encoding/crc32c.ts'
import { jobsTopic } from '../../../protocol/domain/internal-topics.ts'
import { principalOf } from '../../../protocol/domain/user-names.ts'
import { aclText, Operation, ResourceType } from '../../../protocol/domain/acl.ts'
import { decodeAcl, whyIneffective } from '../../../client/admin/acls.ts'
import { listPrefixQuotas, setPrefixQuota } from '../../../client/admin/prefix-quotas.ts'
import { parseEntity, parseLimit, whyNobody } from '../../../client/admin/quotas.ts'
import { parseHost, parsePrincipal } from '../../../client/admin/rule-names.ts'
import { SecurityAdmin } from '../../../client/admin/security-admin.ts'
import { check } from '../../../client/errors/broker-error.ts'
import { explainAccess } from '../../../protocol/apis/explain-access.ts'
import type { RouteContext } from '../../route-context.ts'
import { pageOf } from '../paging.ts'
import { conflict, invalid, notFound } from '../problem.ts'
import { route } from '../route.ts'
import * as schemas from '../schemas/access.ts'
import { requireSeen } from '../seen.ts'
import { schedulePage, type Source, topicSources } from '../survey/schedules.ts'
import { Survey } from '../survey/survey.ts'

const admin = ({ cluster }: RouteContext): SecurityAdmin => new SecurityAdmin(cluster)

const schedulesMax = 10_000
const existing = (): Error => conflict('DUPLICATE_RESOURCE', 'this quota exists already; edit it instead')

export const accessRoutes = [
  route(schemas.listUsers, async (context, { query }) => {
    return { ...pageOf(await admin(context).listUsers(), ({ name }) => name, query), incomplete: [] }
  }),

  route(schemas.setUser, async (context, { params: { name }, body: { exists, ...options } }) => {
    if (exists !== undefined && exists !== (await admin(context).listUsers()).some(user => user.name === name)) {
      throw exists
        ? notFound(`there is no user ${name}`, 'RESOURCE_NOT_FOUND')
        : conflict('DUPLICATE_RESOURCE', `the user ${name} exists already`)
    }
    await admin(context).setUser(name, options)
  }),

  route(schemas.getUser, async (context, { params }) => await describeUser(context, params.name)),

  route(schemas.deleteUser, async (context, { params, query }) => {
    await requireSeen(query.seen, async () => await describeUser(context, params.name))
    await admin(context).deleteUser(params.name, context.caller.principal)
  }),

  route(schemas.listAcls, async (context, { query: { limit, cursor, search, ...filter } }) => {
    const acls = await admin(context).listAcls(filter) as schemas.Acl[]
    const page = pageOf(acls, acl => JSON.stringify(Object.values(acl)), { limit, cursor, search })
    return { ...page, items: page.items.map(acl => ({ ...acl, ineffective: whyIneffective(acl) })), incomplete: [] }
  }),

  route(schemas.createAcls, async (context, { body: { acls, force } }) => {
    await admin(context).createAcls(acls, { force })
  }),

  route(schemas.deleteAcls, async (context, { query: { dryRun, seen, ...filter } }) => {
    if (Object.keys(filter).length === 0) throw invalid('the filter is empty, so it would delete every ACL')
    await requireSeen(
      seen,
      async () => ({ count: (await admin(context).listAcls(filter)).length }),
      'ACLs were added or deleted'
    )
    const acls = await (dryRun ? admin(context).listAcls(filter) : admin(context).deleteAcls(filter))
    return { executed: !dryRun, acls: acls as schemas.Acl[] }
  }),

  route(schemas.explainAccess, async (context, { query }) => {
    const { errorCode, errorMessage, throttleTimeMs, acls, ...answer } = await context.request(explainAccess, 0, {
      principal: query.principal === undefined ? null : parsePrincipal(query.principal),
      host: query.host === undefined ? null : parseHost(query.host),
      resourceType: ResourceType[query.resourceType],
      resourceName: query.resourceName,
      operation: Operation[query.operation]
    })
    check(errorCode, errorMessage, { cluster: 'Describe' })
    const { principal, isAllowed, isSuperUser, isEnforced } = answer
    const reason = isSuperUser
      ? `${principal} is a super user`
      : acls[0] === undefined
      ? `no ACL allows ${principal} this`
      : `of the ACL "${aclText(acls[0])}"`
    const mode = isAllowed || isEnforced ? '' : ' The brokers only log denials for now.'
    const detail = `${isAllowed ? 'Allowed' : 'Refused'}, because ${reason}.${mode}`
    return { ...answer, acls: acls.map(decodeAcl) as schemas.Acl[], detail }
  }),

  route(schemas.listQuotas, async (context, { query }) => {
    const quotas = (await admin(context).listQuotas())
      .map(quota => ({ ...quota, ineffective: whyNobody(quota.entity) }) as schemas.Quota)
    return { ...pageOf(quotas, ({ entity }) => JSON.stringify(entity), query), incomplete: [] }
  }),

  route(schemas.setQuotas, async (context, { query, body: { entity, values, isNew, force } }) => {
    await requireSeen(query.seen, async () => ({
      ...await admin(context).findQuota(entity) ?? { entity: null, values: null }
    }))
    if (isNew && await admin(context).findQuota(parseEntity(entity)) !== undefined) throw existing()
    const limits = Object.entries(values).map(([name, value]) => [name, parseLimit(name, value)])
    await admin(context).setQuotas(entity, Object.fromEntries(limits), { force })
  }),

  route(schemas.listPrefixQuotas, async ({ cluster }, { query }) => {
    const page = pageOf(await listPrefixQuotas(cluster), ({ name }) => name, query)
    const isKnown = page.items.every(({ used }) => !Object.values(used).includes(null))
    const gap = { code: 'LEADER_NOT_AVAILABLE', detail: 'the use of some quotas is unknown, as a leader is missing' }
    return { ...page, incomplete: isKnown ? [] : [gap] }
  }),

  route(schemas.setPrefixQuota, async ({ cluster }, { query, body: { name, limits, isNew } }) => {
    const stored = async () => (await listPrefixQuotas(cluster)).find(quota => quota.name === name)?.limits
    await requireSeen(query.seen, async () => ({ limits: await stored() }))
    if (isNew && await stored() !== undefined) throw existing()
    await setPrefixQuota(cluster, name, limits)
  })
]

async function describeUser (context: RouteContext, name: string) {
  const isKnown = (await admin(context).listUsers()).some(user => user.name === name)
  if (!isKnown) throw notFound(`there is no user ${name}`, 'RESOURCE_NOT_FOUND')
  const principal = principalOf(name)
  const grants = await admin(context).listAcls({ principal, permission: 'allow' }) as schemas.Acl[]
  const survey = new Survey(context)
  const read: Source['read'] = async part =>
    await survey.attempt('the schedules of jobs', async () => await context.jobs.schedules.listPart('', part))
  const ofJobs = await survey.mayHave('schedules', jobsTopic) ? [{ read }] : []
  const sources = [...ofJobs, ...await topicSources(survey, await context.cluster.userTopics())]
  const { items, cursor } = await schedulePage(sources, { limit: schedulesMax })
  if (cursor !== null) survey.note('CUT', `only the first ${schedulesMax} schedules were checked`)
  const schedules = items.filter(({ owner }) => owner === principal)
    .map(one => `${one.name} (${'tube' in one ? `tube ${one.tube}` : `topic ${one.topic}`})`)
  const fingerprint = crc32c(Buffer.from([...grants.map(acl => JSON.stringify(acl)).sort(), ...schedules].join()))
  return { grants, schedules, fingerprint, incomplete: survey.gaps }
}
