/** The fields that several APIs have in common. */
import { array, int16, int32, string, struct } from './schema.ts'

/** The beginning of a response whose request can fail as a whole. */
export const responseHead = { throttleTimeMs: int32().or(0), errorCode: int16(), errorMessage: string().nullable() }

export const partitionsByTopic = array({ name: string(), partitions: array(int32()) })

/** Like {@link partitionsByTopic}, for the APIs in which Kafka calls the list `partitionIndexes`. */
export const partitionIndexesByTopic = array({ name: string(), partitionIndexes: array(int32()) })

export const partitionErrorsByTopic = array({
  name: string(),
  partitions: array({ index: int32(), errorCode: int16() })
})

export const partitionErrorMessagesByTopic = array({
  name: string(),
  partitions: array({ index: int32(), errorCode: int16(), errorMessage: string().nullable() })
})

/** A partition's new leader, which Produce and Fetch report together with {@link leaderEndpoints}. */
export const newLeader = struct({ leaderId: int32().or(-1), leaderEpoch: int32().or(-1) })

export const leaderEndpoints = array({ nodeId: int32(), host: string(), port: int32(), rack: string().nullable() })
