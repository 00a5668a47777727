/** Creates access control entries. The response has one result for each. */
import { aclEntry, aclResource } from '../acl.ts'
import { defineApi } from '../api.ts'
import { array, int16, int32, string } from '../schema.ts'

export const createAcls = defineApi({
  key: 30,
  name: 'createAcls',
  versions: [1, 3],
  flexibleSince: 2,
  request: {
    creations: array({ ...aclResource, ...aclEntry })
  },
  response: {
    throttleTimeMs: int32().or(0),
    results: array({
      errorCode: int16(),
      errorMessage: string().nullable()
    })
  }
})
