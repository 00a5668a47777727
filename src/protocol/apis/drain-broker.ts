/**
 * Moves a broker's replicas to other brokers and stops placing new ones on it. A false `drain` undoes the drain. The
 * response counts the replicas that are left. A client must not poll with it, because that would defeat an undo.
 */
import { defineApi } from '../api.ts'
import { bool, int16, int32, string } from '../schema.ts'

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
    throttleTimeMs: int32().or(0),
    errorCode: int16(),
    errorMessage: string().nullable(),
    replicasLeft: int32().or(-1)
  }
})
