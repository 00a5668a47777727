/** Returns the epochs, members and assignments of share groups. */
import { defineApi } from '../api.ts'
import { describedAssignment, describedGroup, describeRequest } from '../group-fields.ts'
import { array, int32, string } from '../schema.ts'

export const shareGroupDescribe = defineApi({
  key: 77,
  name: 'shareGroupDescribe',
  versions: [1, 1],
  flexibleSince: 0,
  request: describeRequest,
  response: {
    throttleTimeMs: int32().or(0),
    groups: array({
      ...describedGroup,
      members: array({
        memberId: string(),
        rackId: string().nullable(),
        memberEpoch: int32(),
        clientId: string(),
        clientHost: string(),
        subscribedTopicNames: array(string()),
        assignment: describedAssignment
      }).or([]),
      authorizedOperations: int32().or(-0x80000000)
    })
  }
})
