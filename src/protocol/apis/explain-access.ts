/**
 * Explains whether the ACLs allow an operation. A client may ask about itself. A question about another principal or
 * host needs Describe on the cluster. The response is the same in the modes `migrate` and `on`.
 */
import { aclEntry, aclResource } from '../acl.ts'
import { defineApi } from '../api.ts'
import { array, bool, int16, int32, int8, string } from '../schema.ts'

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
    /** Whether the client refuses a call of its own if it lacks the right, so that the broker audits the denial. */
    isAttempt: bool().tagged(0)
  },
  response: {
    throttleTimeMs: int32().or(0),
    errorCode: int16(),
    errorMessage: string().nullable(),
    /** The principal and host that the decision is about. */
    principal: string().or(''),
    host: string().or(''),
    isAllowed: bool().or(false),
    /** Whether the principal bypasses all ACLs. */
    isSuperUser: bool().or(false),
    /** False in the mode `migrate`, which only logs denials. */
    isEnforced: bool().or(false),
    /** The ACL that decides. The list is empty for a super user, and if no ACL matches. */
    acls: array({ ...aclResource, ...aclEntry }).or([])
  }
})
