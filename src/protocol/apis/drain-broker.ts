/**
 * Moves a broker's replicas to other brokers and stops placing new ones on it. A false `drain` undoes the drain. The
 * response counts the replicas that are left. A client must not poll with it, because that would defeat an undo.
 */
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { bool, int32 } from '../schema.ts'

export const drainBroker = defineApi({
  key: 10061,
  name: 'drainBroker',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    brokerId: int32(),
    drain: bool()
  },
  response: {
    ...responseHead,
    replicasLeft: int32().or(-1)
  }
})
