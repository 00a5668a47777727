/** Lists the connections of one broker's clients, the busiest first. It needs Describe on the cluster. */
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { array, bool, int16, int32, int64, string, struct } from '../schema.ts'

/** The busiest 100 sources of traffic. A text is null if the source has several values of it. */
const sources = array({
  principal: string().nullable(),
  clientId: string().nullable(),
  protocol: string().nullable(),
  host: string().nullable(),
  bytesIn: int64(),
  bytesOut: int64(),
  requests: int64(),
  newConnections: int64()
})

export const listConnections = defineApi({
  key: 10054,
  name: 'listConnections',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    /** Selects the connections whose principal, client id or address contains this text, ignoring case. */
    search: string(),
    /** The maximum number of connections, at most 5,000. */
    limit: int32(),
    /** Asks for `traffic` instead of the connections. */
    trafficOnly: bool().tagged(0)
  },
  response: {
    ...responseHead,
    /** The number of selected connections, including those above the limit. */
    total: int32().or(0),
    connections: array({
      thread: int16(),
      /** Identifies the connection on its thread. */
      id: string(),
      /** `kafka`, `http`, `beanstalk` or `console`. */
      protocol: string(),
      principal: string(),
      mechanism: string(),
      address: string(),
      listener: string(),
      isTls: bool(),
      clientId: string().nullable(),
      ageMs: int64(),
      idleMs: int64(),
      bytesIn: int64(),
      bytesOut: int64(),
      /** The rates of the last 5 to 10 s. */
      bytesInPerSecond: int64(),
      bytesOutPerSecond: int64(),
      requestsInFlight: int32(),
      /** The time for which a quota still holds the client back. */
      throttleMs: int32()
    }).or([]),
    /** The traffic of the last minute, including closed connections. */
    traffic: struct({ users: sources, clients: sources, hosts: sources }).nullable().tagged(0)
  }
})
