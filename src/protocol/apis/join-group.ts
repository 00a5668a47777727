/**
 * Joins a classic group, or starts a rebalance in it. The coordinator responds when all members have joined, and only
 * the group leader gets `members`.
 *
 * Version 1 adds the rebalance timeout, 4 the error MEMBER_ID_REQUIRED for a first request, 5 static members, and 8 a
 * reason. Version 9 lets the leader skip the assignment.
 */
import { defineApi } from '../api.ts'
import { array, bool, byteString, int16, int32, string } from '../schema.ts'

export const joinGroup = defineApi({
  key: 11,
  name: 'joinGroup',
  versions: [0, 9],
  flexibleSince: 6,
  request: {
    groupId: string(),
    sessionTimeoutMs: int32(),
    rebalanceTimeoutMs: int32().since(1).or(-1),
    memberId: string(),
    groupInstanceId: string().since(5).nullable(5),
    protocolType: string(),
    protocols: array({
      name: string(),
      metadata: byteString()
    }),
    reason: string().since(8).nullable(8)
  },
  response: {
    throttleTimeMs: int32().since(2).or(0),
    errorCode: int16(),
    generationId: int32().or(-1),
    protocolType: string().since(7).nullable(7),
    protocolName: string().nullable(7),
    leader: string(),
    skipAssignment: bool().since(9).or(false),
    memberId: string(),
    members: array({
      memberId: string(),
      groupInstanceId: string().since(5).nullable(5),
      metadata: byteString()
    })
  }
})
