/** How programs say which cluster they mean, and how long they wait for it. */
import { type HostPort, parseAddress } from '../../base/address.ts'
import { allowedDuration, type Duration, durationMs, optionsProblem, requireObject } from '../arguments.ts'
import type { ClusterOptions } from './cluster.ts'
import { invalidArgument } from '../errors/error.ts'
import { portedOptions, portedToClient } from '../ported-options.ts'

/** Options of `new RingMQ()`. */
export interface RingMQOptions {
  /** `HOST:PORT` of some brokers of the cluster, as a list or with commas between them: the client finds the others by itself. Without a port it is 9092. */
  readonly brokers: string | readonly string[]
  /** How long a call waits and tries again before it fails: milliseconds, or text such as `'2m'`; 30 s by default. */
  readonly timeoutMs?: Duration | undefined
  /** Names this program in its requests, in the members of its groups and in its spans; `ringmq` by default. */
  readonly clientId?: string | undefined
}

const defaultPort = 9092
const defaultTimeoutMs = 30_000
/** Of one answer: a broker that says nothing for so long may hang, while others lead its partitions. */
const responseTimeoutMsMax = 10_000
const timeoutMsMax = 2 ** 31 - 1
const clientIdBytesMax = 255
const optionNames = ['brokers', 'timeoutMs', 'clientId'] as const satisfies ReadonlyArray<keyof RingMQOptions>

/** @throws RingMQError  INVALID_ARGUMENT */
export function clusterAt (given: RingMQOptions): ClusterOptions {
  requireObject('options', given, "{ brokers: '127.0.0.1:9092' }")
  const options = portedOptions(given, portedToClient)
  const problem = optionsProblem(options, optionNames)
  if (problem !== undefined) throw problem
  const { brokers, timeoutMs: timeout = defaultTimeoutMs, clientId } = options
  const texts = typeof brokers === 'string' ? [brokers] : brokers
  const addresses = Array.isArray(texts) ? texts.flatMap(addressesIn) : []
  if (addresses.length === 0) {
    throw invalidArgument('brokers', brokers, "an address such as '127.0.0.1:9092', or a list of at least one")
  }
  const timeoutMs = durationMs(timeout)
  if (timeoutMs === undefined || timeoutMs < 1 || timeoutMs > timeoutMsMax) {
    throw invalidArgument('timeoutMs', timeout, `${allowedDuration}; from 1 to ${timeoutMsMax} ms`)
  }
  const isName = typeof clientId === 'string' && clientId !== '' && Buffer.byteLength(clientId) <= clientIdBytesMax
  if (clientId !== undefined && !isName) {
    throw invalidArgument('clientId', clientId, `a text of 1 to ${clientIdBytesMax} bytes`)
  }
  return {
    brokers: addresses.map(addressOf),
    timeoutMs,
    responseTimeoutMs: Math.min(timeoutMs, responseTimeoutMsMax),
    clientId
  }
}

/**
 * Programs often take the text from an environment variable, also as one element of a list.
 * A text with credentials is refused whole: split at a comma in its password, it could not be masked.
 */
const addressesIn = (text: unknown): unknown[] =>
  typeof text === 'string' && !text.includes('@')
    ? text.split(',').map(part => part.trim()).filter(part => part !== '')
    : [text]

function addressOf (text: unknown): HostPort {
  const address = typeof text === 'string' ? parseAddress(text) ?? parseAddress(`${text}:${defaultPort}`) : undefined
  if (address === undefined) throw invalidArgument('brokers', text, 'HOST or HOST:PORT, an IPv6 address in brackets')
  return address
}
