/**
 * Adds up to 1,000 moves to the plan that the controller works through, throttles the plan, or cancels it. A request
 * without a change only describes it. `bytesPerSecond` is 0 for no throttle, or -1 to keep the present one.
 * `limitsVoters` reduces the metadata's voters to `controller_voters`. The response describes the plan as it was before
 * the request, with its moves if `listsMoves` is set. The request may be repeated.
 */
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { array, bool, int32, int64, string } from '../schema.ts'

const move = { topic: string(), partition: int32(), replicas: array(int32()) }

export const rebalance = defineApi({
  key: 10065,
  name: 'rebalance',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    moves: array(move).or([]),
    bytesPerSecond: int64().or(-1),
    limitsVoters: bool().or(false),
    cancels: bool().or(false),
    listsMoves: bool().or(false)
  },
  response: {
    ...responseHead,
    total: int32().or(0),
    left: int32().or(0),
    bytesPerSecond: int64().or(0),
    surplusVoters: int32().or(0),
    moves: array(move).or([])
  }
})
