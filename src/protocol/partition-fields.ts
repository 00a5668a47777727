/** The lists of partitions, grouped by topic name, that several APIs have in common. */
import { array, int16, int32, string } from './schema.ts'

export const partitionsByTopic = array({ name: string(), partitions: array(int32()) })

/** Like {@link partitionsByTopic}, for the APIs in which Kafka calls the list `partitionIndexes`. */
export const partitionIndexesByTopic = array({ name: string(), partitionIndexes: array(int32()) })

export const partitionErrorsByTopic = array({
  name: string(),
  partitions: array({ index: int32(), errorCode: int16() })
})
