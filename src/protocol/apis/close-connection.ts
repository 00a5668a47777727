/** Closes a connection that `listConnections` of the same broker has named. It needs Alter on the cluster. */
import { defineApi } from '../api.ts'
import { int16, int32, string } from '../schema.ts'

export const closeConnection = defineApi({
  key: 10055,
  name: 'closeConnection',
  versions: [0, 0],
  flexibleSince: 0,
  request: { thread: int16(), id: string() },
  response: {
    throttleTimeMs: int32().or(0),
    /** RESOURCE_NOT_FOUND if the connection has closed, or has moved to another thread. */
    errorCode: int16(),
    errorMessage: string().nullable()
  }
})
