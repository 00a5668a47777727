/** Deletes the access control entries that match any of the filters. The response has one result for each filter. */
import { aclEntry, aclFilter, aclResource } from '../acl.ts'
import { defineApi } from '../api.ts'
import { array, int16, int32, string } from '../schema.ts'

export const deleteAcls = defineApi({
  key: 31,
  name: 'deleteAcls',
  versions: [1, 3],
  flexibleSince: 2,
  request: {
    filters: array(aclFilter)
  },
  response: {
    throttleTimeMs: int32().or(0),
    results: array({
      errorCode: int16(),
      errorMessage: string().nullable(),
      matchingAcls: array({ errorCode: int16(), errorMessage: string().nullable(), ...aclResource, ...aclEntry }).or([])
    })
  }
})
