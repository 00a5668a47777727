/** Lists the access control entries that match a filter. */
import { aclEntry, aclFilter, aclResource } from '../acl.ts'
import { defineApi } from '../api.ts'
import { array, int16, int32, string } from '../schema.ts'

export const describeAcls = defineApi({
  key: 29,
  name: 'describeAcls',
  versions: [1, 3],
  flexibleSince: 2,
  request: aclFilter,
  response: {
    throttleTimeMs: int32().or(0),
    errorCode: int16(),
    errorMessage: string().nullable(),
    resources: array({ ...aclResource, acls: array(aclEntry) }).or([])
  }
})
