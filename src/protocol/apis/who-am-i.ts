/** Tells a client how the broker sees its connection. It needs no permission. */
import { defineApi } from '../api.ts'
import { bool, int16, int32, string } from '../schema.ts'

export const whoAmI = defineApi({
  key: 10059,
  name: 'whoAmI',
  versions: [0, 0],
  flexibleSince: 0,
  request: {},
  response: {
    throttleTimeMs: int32().or(0),
    errorCode: int16(),
    /** The broker's `security.mode`: `off`, `migrate` or `on`. */
    mode: string(),
    principal: string(),
    /** The client's address, which ACLs with a host are compared with. */
    host: string(),
    listener: string(),
    /** How the client logged in. */
    mechanism: string(),
    /** Whether the principal bypasses all ACLs. */
    isSuperUser: bool()
  }
})
