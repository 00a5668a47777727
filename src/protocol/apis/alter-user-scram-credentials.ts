/** Sets and deletes SCRAM credentials. A user may appear only once in a request, and gets one result. */
import { defineApi } from '../api.ts'
import { array, bool, byteString, int8, int16, int32, string } from '../schema.ts'

export const alterUserScramCredentials = defineApi({
  key: 51,
  name: 'alterUserScramCredentials',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    /** Mechanism 1 is SCRAM-SHA-256, and 2 is SCRAM-SHA-512. */
    deletions: array({ name: string(), mechanism: int8() }),
    upsertions: array({
      name: string(),
      mechanism: int8(),
      iterations: int32(),
      salt: byteString(),
      saltedPassword: byteString()
    }),
    /** RingMQ's own field, which Kafka ignores: whether to close the connections of the users in `upsertions`. */
    disconnect: bool().tagged(10000)
  },
  response: {
    throttleTimeMs: int32().or(0),
    results: array({ user: string(), errorCode: int16(), errorMessage: string().nullable() })
  }
})
