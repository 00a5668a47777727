/** Lists the ACLs that apply to the client's own principal and address. It needs no permission. */
import { aclEntry, aclResource } from '../acl.ts'
import { defineApi } from '../api.ts'
import { array, int16, int32 } from '../schema.ts'

export const ownAcls = defineApi({
  key: 10057,
  name: 'ownAcls',
  versions: [0, 0],
  flexibleSince: 0,
  request: {},
  response: {
    throttleTimeMs: int32().or(0),
    errorCode: int16(),
    /** The first 1,000 ACLs that apply. `omitted` counts the rest. */
    acls: array({ ...aclResource, ...aclEntry }).or([]),
    omitted: int32().or(0)
  }
})
