/** Returns the epochs, members and assignments of groups that use the consumer protocol (KIP-848). */
import { defineApi } from '../api.ts'
import { describedAssignment, describedGroup, describeRequest } from '../group-fields.ts'
import { array, int8, int32, string } from '../schema.ts'

export const consumerGroupDescribe = defineApi({
  key: 69,
  name: 'consumerGroupDescribe',
  versions: [0, 1],
  flexibleSince: 0,
  request: describeRequest,
  response: {
    throttleTimeMs: int32().or(0),
    groups: array({
      ...describedGroup,
      members: array({
        memberId: string(),
        instanceId: string().nullable(),
        rackId: string().nullable(),
        memberEpoch: int32(),
        clientId: string(),
        clientHost: string(),
        subscribedTopicNames: array(string()),
        subscribedTopicRegex: string().nullable(),
        assignment: describedAssignment,
        targetAssignment: describedAssignment,
        /** The member's protocol: 0 for classic, 1 for consumer, and -1 if unknown. */
        memberType: int8().since(1).or(-1)
      }).or([]),
      authorizedOperations: int32().or(-0x80000000)
    })
  }
})
