/**
 * Elects new leaders for partitions. `electionType` 0 elects the preferred leader, which is the first replica. Type 1
 * requests an unclean election: any running replica, if no in-sync replica is available. A null `topics` selects all
 * partitions, and the response then omits those that need no election.
 *
 * Version 1 adds the election type and a top-level error code.
 */
import { defineApi } from '../api.ts'
import { partitionErrorMessagesByTopic, partitionsByTopic } from '../common-fields.ts'
import { int8, int16, int32 } from '../schema.ts'

export const electLeaders = defineApi({
  key: 43,
  name: 'electLeaders',
  versions: [0, 2],
  flexibleSince: 2,
  request: {
    electionType: int8().since(1).or(0),
    topics: partitionsByTopic.nullable(),
    timeoutMs: int32().or(60000)
  },
  response: {
    throttleTimeMs: int32().or(0),
    errorCode: int16().since(1).or(0),
    topics: partitionErrorMessagesByTopic
  }
})
