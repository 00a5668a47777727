/**
 * Lists the groups that a broker coordinates, filtered by state from version 4 and by type from version 5. An empty
 * filter matches all groups. RingMQ's own filters select one group, or those with offsets in one topic. A broker of
 * 0.7.0 ignores them.
 */
import { defineApi } from '../api.ts'
import { array, int16, int32, string } from '../schema.ts'

export const listGroups = defineApi({
  key: 16,
  name: 'listGroups',
  versions: [0, 5],
  flexibleSince: 3,
  request: {
    statesFilter: array(string()).since(4).or([]),
    typesFilter: array(string()).since(5).or([]),
    groupFilter: string().since(5).nullable(5).tagged(10000),
    topicFilter: string().since(5).nullable(5).tagged(10001)
  },
  response: {
    throttleTimeMs: int32().since(1).or(0),
    errorCode: int16(),
    groups: array({
      groupId: string(),
      protocolType: string(),
      groupState: string().since(4).or(''),
      groupType: string().since(5).or('')
    })
  }
})
