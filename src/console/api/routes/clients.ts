/** The routes for the caller's own login, the open connections and the audit log. */
import { version } from '../../../base/package-version.ts'
import { whoAmI } from '../../../protocol/apis/who-am-i.ts'
import { route } from '../route.ts'
import { getMe } from '../schemas/clients.ts'

export const clientRoutes = [
  route(getMe, async ({ caller, hasCookie = false, clusterId = '', nodeId, request }) => {
    const { mode, isSuperUser, principal } = await request(whoAmI, 0, {})
    const rights = { mode, isSuperUser, isRestricted: mode === 'on' && !isSuperUser, acls: [], aclsOmitted: 0 }
    return { ...caller, principal, hasCookie, ...rights, clusterId, broker: nodeId, version }
  })
]
