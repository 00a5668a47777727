/** The fields and codes that the APIs of consumer groups (KIP-848) and share groups (KIP-932) have in common. */
import { leaderEndpoints } from './common-fields.ts'
import { array, bool, int8, int16, int32, saturatedInt64, string, struct, uuid } from './schema.ts'

export { AcknowledgeType } from './record/acknowledge-type.ts'

/** The epochs that open and close a share session. Any other epoch continues it. */
export const ShareSessionEpoch = { open: 0, close: -1 } as const

export const error = { errorCode: int16().or(0), errorMessage: string().nullable() }

export const partitionsByTopicId = array({ topicId: uuid(), partitions: array(int32()) })

export const heartbeatResponse = {
  throttleTimeMs: int32().or(0),
  ...error,
  memberId: string().nullable(),
  memberEpoch: int32().or(0),
  heartbeatIntervalMs: int32().or(0),
  /** Null if the assignment has not changed. */
  assignment: struct({ topicPartitions: partitionsByTopicId }).nullable()
}

export const describeRequest = { groupIds: array(string()), includeAuthorizedOperations: bool().or(false) }

export const describedGroup = {
  ...error,
  groupId: string(),
  groupState: string().or(''),
  groupEpoch: int32().or(0),
  assignmentEpoch: int32().or(0),
  assignorName: string().or('')
}

export const describedAssignment = struct({
  topicPartitions: array({ topicId: uuid(), topicName: string(), partitions: array(int32()) })
})

export const shareSession = { groupId: string().nullable(), memberId: string().nullable(), shareSessionEpoch: int32() }

export const acknowledgedTopics = array({
  topicId: uuid(),
  partitions: array({
    index: int32(),
    /** Ascending ranges that do not overlap. */
    acknowledgementBatches: array({
      firstOffset: saturatedInt64(),
      lastOffset: saturatedInt64(),
      /** One {@link AcknowledgeType} for the whole range, or one for each offset. */
      acknowledgeTypes: array(int8())
    }).or([])
  })
})

export const currentLeader = struct({ leaderId: int32(), leaderEpoch: int32() }).or({ leaderId: -1, leaderEpoch: -1 })

export const nodeEndpoints = leaderEndpoints.or([])
