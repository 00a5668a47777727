/** Lists the SCRAM mechanisms that users have credentials for. It reveals neither salts nor keys. */
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { array, int8, int16, int32, string } from '../schema.ts'

export const describeUserScramCredentials = defineApi({
  key: 50,
  name: 'describeUserScramCredentials',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    /** Null or an empty list means all users. */
    users: array({ name: string() }).nullable()
  },
  response: {
    ...responseHead,
    results: array({
      user: string(),
      errorCode: int16(),
      errorMessage: string().nullable(),
      /** Mechanism 1 is SCRAM-SHA-256, and 2 is SCRAM-SHA-512. */
      credentialInfos: array({ mechanism: int8(), iterations: int32() }).or([])
    }).or([])
  }
})
