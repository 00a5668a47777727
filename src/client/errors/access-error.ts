import { formatAddress, type HostPort } from '../../base/address.ts'
import { isDenial } from './broker-error.ts'
import { RingMQError } from './error.ts'

type Code =
  'TLS_FAILED' |
  'TLS_REQUIRED' |
  'SASL_AUTHENTICATION_FAILED' |
  'UNSUPPORTED_SASL_MECHANISM' |
  'CLUSTER_CHANGED'

/**
 * The client and a broker do not accept each other's certificate, credentials or protocol, or the broker belongs to an
 * unrelated cluster. A retry does not help, and the broker has carried out none of the requests that fail with this
 * error.
 */
export class AccessError extends RingMQError {
  override name = 'AccessError'
  /** The broker's address as `HOST:PORT`. */
  readonly address: string

  constructor (address: HostPort, code: Code, reason: string, cause?: unknown) {
    super(code, `${formatAddress(address)}: ${reason}`, { cause })
    this.address = formatAddress(address)
  }
}

/** Whether the error is an {@link AccessError} or a denial, which only an operator can fix. */
export const isShutOut = (error: unknown): error is RingMQError => error instanceof AccessError || isDenial(error)
