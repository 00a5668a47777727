/**
 * Carries one message of a SASL mechanism in each direction. Version 1 adds the time within which the client must log
 * in again (KIP-368), where 0 means never.
 */
import { defineApi } from '../api.ts'
import { byteString, int16, saturatedInt64, string } from '../schema.ts'

export const saslAuthenticate = defineApi({
  key: 36,
  name: 'saslAuthenticate',
  versions: [0, 2],
  flexibleSince: 2,
  request: {
    authBytes: byteString()
  },
  response: {
    errorCode: int16(),
    errorMessage: string().nullable(),
    authBytes: byteString(),
    sessionLifetimeMs: saturatedInt64().since(1).or(0)
  }
})
