/** A client connection of any protocol, with the details shown in a list of connections. */
import type { Caller } from '../../security/caller.ts'
import type { Connection } from '../connection.ts'
import type { TrafficMeter } from '../traffic-meter.ts'

export interface ConnectedClient {
  readonly protocol: 'kafka' | 'http' | 'beanstalk' | 'console'
  readonly connection: Connection
  readonly meter: TrafficMeter
  readonly caller: Caller
  readonly clientId: string | null
  /** The monotonic time at which the broker accepted the connection. */
  readonly openedAtMs: number
  /** Whether the connection is open, but may have yet to name its user and client id. */
  readonly isInHandshake?: boolean
  readonly requestsInFlight: number
  readonly throttleMs: number
}
