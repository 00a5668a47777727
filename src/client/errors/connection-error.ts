import { formatAddress, type HostPort } from '../../base/address.ts'
import { RingMQError } from './error.ts'

/** There a broker waits for the end of a line, and does not answer. */
const defaultJobsPort = ':11300'
const jobsPortAdvice = "clients of beanstalkd use this port; name that for Kafka's clients, by default 9092"

/** What to tell somebody who got no answer from one of these addresses (`HOST:PORT`), if that is no wonder. */
export function silentPortAdvice (addresses: readonly string[]): string | undefined {
  return addresses.some(address => address.endsWith(defaultJobsPort)) ? jobsPortAdvice : undefined
}

/**
 * A broker cannot be reached, does not answer, or ended the connection. Its code is the system's, such as ECONNREFUSED, or TIMEOUT, ENDED
 * (the broker closed the connection), GARBLED (the answer is not Kafka's protocol).
 */
export class ConnectionError extends RingMQError {
  override name = 'ConnectionError'
  /** `HOST:PORT` */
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

/** The caller closed the connection while requests were waiting. This is not a failure, and the request must not be retried. */
export class ClosedError extends RingMQError {
  override name = 'ClosedError'

  constructor () {
    super('CLOSED', 'the client was closed')
  }
}
