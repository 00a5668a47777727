/** The routes for users, ACLs and quotas. */
import { aclText, Operation, ResourceType } from '../../../protocol/domain/acl.ts'
import { decodeAcl } from '../../../client/admin/acls.ts'
import { listPrefixQuotas, setPrefixQuota } from '../../../client/admin/prefix-quotas.ts'
import { SecurityAdmin } from '../../../client/admin/security-admin.ts'
import { check } from '../../../client/errors/broker-error.ts'
import { explainAccess } from '../../../protocol/apis/explain-access.ts'
import type { RouteContext } from '../../route-context.ts'
import { pageOf } from '../paging.ts'
import { conflict, invalid, notFound } from '../problem.ts'
import { route } from '../route.ts'
import * as schemas from '../schemas/access.ts'

const admin = ({ cluster }: RouteContext): SecurityAdmin => new SecurityAdmin(cluster)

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

  route(schemas.deleteUser, async (context, { params }) => {
    await admin(context).deleteUser(params.name, context.caller.principal)
  }),

  route(schemas.listAcls, async (context, { query: { limit, cursor, search, ...filter } }) => {
    const acls = await admin(context).listAcls(filter) as schemas.Acl[]
    return { ...pageOf(acls, acl => JSON.stringify(Object.values(acl)), { limit, cursor, search }), incomplete: [] }
  }),

  route(schemas.createAcls, async (context, { body: { acls, force } }) => {
    await admin(context).createAcls(acls, { force })
  }),

  route(schemas.deleteAcls, async (context, { query: { dryRun, ...filter } }) => {
    if (Object.keys(filter).length === 0) throw invalid('the filter is empty, so it would delete every ACL')
    const acls = await (dryRun ? admin(context).listAcls(filter) : admin(context).deleteAcls(filter))
    return { executed: !dryRun, acls: acls as schemas.Acl[] }
  }),

  route(schemas.explainAccess, async (context, { query }) => {
    const { errorCode, errorMessage, throttleTimeMs, acls, ...answer } = await context.request(explainAccess, 0, {
      principal: query.principal ?? null,
      host: query.host ?? null,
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
    const quotas = await admin(context).listQuotas() as schemas.Quota[]
    return { ...pageOf(quotas, ({ entity }) => JSON.stringify(entity), query), incomplete: [] }
  }),

  route(schemas.setQuotas, async (context, { body: { entity, values, force } }) => {
    await admin(context).setQuotas(entity, values, { force })
  }),

  route(schemas.listPrefixQuotas, async ({ cluster }, { query }) => {
    const page = pageOf(await listPrefixQuotas(cluster), ({ name }) => name, query)
    const isKnown = page.items.every(({ used }) => !Object.values(used).includes(null))
    const gap = { code: 'LEADER_NOT_AVAILABLE', detail: 'the use of some quotas is unknown, as a leader is missing' }
    return { ...page, incomplete: isKnown ? [] : [gap] }
  }),

  route(schemas.setPrefixQuota, async ({ cluster }, { body }) => await setPrefixQuota(cluster, body.name, body.limits))
]
