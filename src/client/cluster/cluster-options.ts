/** The client's options for reaching a cluster, and their validation. */
import { type HostPort, parseAddress } from '../../base/address.ts'
import { copyArgument } from '../../base/copy-argument.ts'
import { allowedDuration, type Duration, durationMs, requireKnownOptions, requireObject } from '../arguments.ts'
import type { ClusterOptions } from './cluster.ts'
import { silenceMsOf } from '../deadlines.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import { portedOptions, portedToClient } from '../ported-options.ts'
import { securityOf, type SecurityOptions } from '../security/security-options.ts'

/** Options of `new RingMQ()`. */
export interface RingMQOptions extends SecurityOptions {
  /**
   * The bootstrap brokers as `HOST:PORT`, in a list or separated by commas. The client discovers the other brokers by
   * itself. The default port is 9092.
   */
  readonly brokers: string | readonly string[]
  /** How long a call may wait and retry before it fails: milliseconds, or text such as `'2m'`; 30 s by default. */
  readonly timeout?: Duration | undefined
  /** Identifies this program in requests, group member lists and tracing spans; `ringmq` by default. */
  readonly clientId?: string | undefined
  /**
   * The rack or zone in which this program runs. If the brokers have `enable_follower_read`, consumers and the loops of
   * readers fetch from an in-sync replica with the same `rack`.
   */
  readonly rack?: string | undefined
}

const defaultPort = 9092
const defaultTimeoutMs = 30_000
const timeoutMsMax = 2 ** 31 - 1
const nameBytesMax = 255
export const optionNames = [
  'brokers',
  'timeout',
  'clientId',
  'rack',
  'tls',
  'loadTls',
  'sasl'
] as const satisfies ReadonlyArray<
  keyof RingMQOptions
>

/** @throws RingMQError  INVALID_ARGUMENT */
export function clusterAt (given: RingMQOptions): ClusterOptions {
  requireObject('options', given, "{ brokers: '127.0.0.1:9092' }")
  const options = portedOptions(given, portedToClient)
  // `ssl` is other Kafka clients' name for `tls`. The generic spelling hint would wrongly suggest `sasl` for it.
  if ('ssl' in options) throw new RingMQError('INVALID_ARGUMENT', 'there is no option ssl; did you mean tls?')
  requireKnownOptions(options, optionNames)
  const { brokers, timeout = defaultTimeoutMs, clientId, rack } = options
  const texts = typeof brokers === 'string' ? [brokers] : brokers
  const addresses = Array.isArray(texts) ? texts.flatMap(addressesIn) : []
  if (addresses.length === 0) {
    throw invalidArgument('brokers', brokers, "an address such as '127.0.0.1:9092', or a list of at least one")
  }
  const timeoutMs = durationMs(timeout)
  if (timeoutMs === undefined || timeoutMs < 1 || timeoutMs > timeoutMsMax) {
    throw invalidArgument('timeout', timeout, `${allowedDuration}; from 1 to ${timeoutMsMax} ms`)
  }
  for (const [option, name] of Object.entries({ clientId, rack })) {
    const isName = typeof name === 'string' && name !== '' && Buffer.byteLength(name) <= nameBytesMax
    if (name !== undefined && !isName) throw invalidArgument(option, name, `a text of 1 to ${nameBytesMax} bytes`)
  }
  const { tls, reloadTls } = securityOf(options)
  return {
    brokers: addresses.map(addressOf),
    timeoutMs,
    responseTimeoutMs: silenceMsOf(timeoutMs),
    patienceMs: timeoutMs,
    clientId,
    rack,
    tls,
    reloadTls,
    sasl: copyArgument(options.sasl)
  }
}

/**
 * Splits a comma-separated list, which often comes from an environment variable, even as one element of an array. Text
 * with credentials is not split, and is rejected as a whole: a password split at a comma could not be masked in the
 * error message.
 */
const addressesIn = (text: unknown): unknown[] =>
  typeof text === 'string' && !/[@?#]/.test(text)
    ? text.split(',').map(part => part.trim()).filter(part => part !== '')
    : [text]

function addressOf (text: unknown): HostPort {
  const address = typeof text === 'string' ? parseAddress(text) ?? parseAddress(`${text}:${defaultPort}`) : undefined
  if (address === undefined) throw invalidArgument('brokers', text, 'HOST or HOST:PORT, an IPv6 address in brackets')
  return address
}
