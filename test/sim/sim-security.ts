/** The product's checks of rights, without logins: every client may do everything that no ACL denies. */
import type { ReactorSecurity } from '../../src/broker/security/reactor-security.ts'
import { Permission } from '../../src/protocol/domain/acl.ts'
import { Rights } from '../../src/net/gateway/rights.ts'
import { SecurityCache } from '../../src/net/gateway/security-cache.ts'
import { guard } from '../../src/net/kafka/rights/rules.ts'
import { noAudit } from '../../src/security/audit.ts'

export const simSecurity: ReactorSecurity = {
  audit: noAudit,
  openRights: source => {
    const security = new SecurityCache(source, () => {})
    const rights = new Rights({ isEnforced: true, superUsers: [] }, security, noAudit)
    rights.holds = (...request) => security.authorizer.explain(...request).acl?.permissionType !== Permission.Deny
    return { security, rights }
  },
  secure: () => ({ guard, logins: undefined as never }),
  admitToJobs: () => undefined as never,
  close: async () => {}
}
