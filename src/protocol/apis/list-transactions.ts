/**
 * Lists the transactional ids that a broker coordinates. An empty filter matches all ids. Version 1 adds a filter for
 * how long a transaction has been open. Version 2 adds a regular expression that the whole id must match.
 */
import { defineApi } from '../api.ts'
import { array, int16, int32, int64, saturatedInt64, string } from '../schema.ts'

export const listTransactions = defineApi({
  key: 66,
  name: 'listTransactions',
  versions: [0, 2],
  flexibleSince: 0,
  request: {
    statesFilter: array(string()),
    producerIdsFilter: array(int64()),
    durationFilterMs: saturatedInt64().since(1).or(-1),
    transactionalIdPattern: string().nullable().since(2).or(null)
  },
  response: {
    throttleTimeMs: int32().or(0),
    errorCode: int16(),
    unknownStates: array(string()).or([]),
    transactions: array({
      transactionalId: string(),
      producerId: int64(),
      state: string()
    })
  }
})
