/**
 * Explains whether the ACLs allow an operation. A client may ask about itself. A question about another principal or
 * host needs Describe on the cluster. The decision is the same in the security modes `migrate` and `on`.
 */
import { aclEntry, aclResource } from '../acl.ts'
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { array, bool, int8, string } from '../schema.ts'

export const explainAccess = defineApi({
  key: 10063,
  name: 'explainAccess',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    /** A null principal or host stands for that of the client. */
    principal: string().nullable(),
    host: string().nullable(),
    /** The resource type and the operation have the codes of the ACL APIs. */
    resourceType: int8(),
    resourceName: string(),
    operation: int8(),
    /** Whether the client asks in order to allow or refuse a real operation. If so, the broker audits a denial. */
    isAttempt: bool().tagged(0)
  },
  response: {
    ...responseHead,
    /** The principal and host that the decision is about. */
    principal: string().or(''),
    host: string().or(''),
    isAllowed: bool().or(false),
    /** Whether the principal bypasses all ACLs. */
    isSuperUser: bool().or(false),
    /** Whether the broker enforces ACLs. It is false in the security mode `migrate`, which only logs denials. */
    isEnforced: bool().or(false),
    /** The ACL that decides. The list is empty for a super user, and if no ACL matches. */
    acls: array({ ...aclResource, ...aclEntry }).or([])
  }
})
