import { formatAddress, type HostPort } from '../../base/address.ts'
import { RingMQError } from './error.ts'

/** The default beanstalkd port. A Kafka request sent there times out, because the broker waits for a line of text. */
const defaultJobsPort = ':11300'
const jobsPortAdvice = 'clients of beanstalkd use this port; connect to the Kafka port instead, by default 9092'

/** Returns a hint for a timeout if one of these addresses (`HOST:PORT`) has the default beanstalkd port. */
export function silentPortAdvice (addresses: readonly string[]): string | undefined {
  return addresses.some(address => address.endsWith(defaultJobsPort)) ? jobsPortAdvice : undefined
}

interface Details {
  readonly node?: number | undefined
  readonly cause?: unknown
  readonly advice?: string | undefined
}

/**
 * A broker is unreachable, does not respond, or closed the connection. The code is a system error code such as
 * ECONNREFUSED, or else TIMEOUT, ENDED (the broker closed the connection), GARBLED (the response is not in Kafka's
 * protocol), MISROUTED (the address leads to another broker or cluster) or CREDENTIAL_UNAVAILABLE (the program's
 * function did not provide a password or token).
 */
export class ConnectionError extends RingMQError {
  override name = 'ConnectionError'
  /** The broker's address as `HOST:PORT`. */
  readonly address: string
  /** The node id of the broker if its address came from cluster metadata; undefined if the user gave the address. */
  readonly node: number | undefined
  /** The likely cause or the remedy, if the code alone does not show it. */
  readonly advice: string | undefined

  constructor (
    address: HostPort,
    code: string,
    { node, cause, ...details }: Details = {}
  ) {
    const text = formatAddress(address)
    const advice = details.advice ?? (code === 'TIMEOUT' ? silentPortAdvice([text]) : undefined)
    super(code, `${text}: ${code}${advice === undefined ? '' : ` (${advice})`}`, { canRetry: true, cause })
    this.address = text
    this.node = node
    this.advice = advice
  }
}

/** The client itself closed the connection while requests were in flight. These requests must not be retried. */
export class ClosedError extends RingMQError {
  override name = 'ClosedError'

  constructor () {
    super('CLOSED', 'the client was closed')
  }
}
