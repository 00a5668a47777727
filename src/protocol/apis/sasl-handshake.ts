/**
 * Selects the SASL mechanism of a login. With version 0, the mechanism's messages then follow as bare frames without a
 * header. With version 1, they travel in SaslAuthenticate requests. Neither version has tagged fields.
 */
import { defineApi } from '../api.ts'
import { array, int16, string } from '../schema.ts'

export const saslHandshake = defineApi({
  key: 17,
  name: 'saslHandshake',
  versions: [0, 1],
  flexibleSince: Infinity,
  request: {
    mechanism: string()
  },
  response: {
    errorCode: int16(),
    mechanisms: array(string())
  }
})
