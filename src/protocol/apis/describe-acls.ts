/** Lists the access control entries that match a filter. */
import { aclEntry, aclFilter, aclResource } from '../acl.ts'
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { array } from '../schema.ts'

export const describeAcls = defineApi({
  key: 29,
  name: 'describeAcls',
  versions: [1, 3],
  flexibleSince: 2,
  request: aclFilter,
  response: {
    ...responseHead,
    resources: array({ ...aclResource, acls: array(aclEntry) }).or([])
  }
})
