import { formatAddress, type HostPort } from '../../base/address.ts'
import { RingMQError } from './error.ts'

/** On the beanstalkd port a broker waits for the end of a line, so it never responds to a Kafka request. */
const defaultJobsPort = ':11300'
const jobsPortAdvice = 'clients of beanstalkd use this port; connect to the Kafka port instead, by default 9092'

/** Returns a hint for a timeout if one of these addresses (`HOST:PORT`) has the default beanstalkd port. */
export function silentPortAdvice (addresses: readonly string[]): string | undefined {
  return addresses.some(address => address.endsWith(defaultJobsPort)) ? jobsPortAdvice : undefined
}

/**
 * A broker is unreachable, does not respond, or closed the connection. The code is a system error code such as
 * ECONNREFUSED, or else TIMEOUT, ENDED (the broker closed the connection) or GARBLED (the response is not in Kafka's
 * protocol).
 */
export class ConnectionError extends RingMQError {
  override name = 'ConnectionError'
  /** The broker's address as `HOST:PORT`. */
  readonly address: string
  /** The node id of the broker if its address came from cluster metadata; undefined if the user gave the address. */
  readonly node: number | undefined

  constructor (
    address: HostPort,
    code: string,
    { node, cause }: { readonly node?: number | undefined, readonly cause?: unknown } = {}
  ) {
    const text = formatAddress(address)
    const advice = code === 'TIMEOUT' ? silentPortAdvice([text]) : undefined
    super(code, `${text}: ${code}${advice === undefined ? '' : ` (${advice})`}`, { canRetry: true, cause })
    this.address = text
    this.node = node
  }
}

/** The client itself closed the connection while requests were in flight. These requests must not be retried. */
export class ClosedError extends RingMQError {
  override name = 'ClosedError'

  constructor () {
    super('CLOSED', 'the client was closed')
  }
}
