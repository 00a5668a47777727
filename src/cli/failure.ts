/** Turns any error into an exit code and one line that says what failed, where, and what to try. */
import { BackupError, SeveralCauses } from '../storage/objects/backup-error.ts'
import { ErrorCode, type ErrorName } from '../protocol/domain/error-code.ts'
import { majority, withMajorityAdvice } from '../protocol/domain/refusal-texts.ts'
import { ConfigError } from '../config/config.ts'
import { printable } from '../base/text/printable.ts'
import { AccessError } from '../client/errors/access-error.ts'
import { BrokerError, isDenial, outageHint } from '../client/errors/broker-error.ts'
import { ConnectionError, silentPortAdvice } from '../client/errors/connection-error.ts'
import { RingMQError } from '../client/errors/error.ts'
import { commandLine, shellWord, type TargetFlags, withCommandLines } from './command-line.ts'

/**
 * The exit code for each kind of failure. Scripts depend on the codes, so their meanings never change. 130 and 143
 * stand for SIGINT and SIGTERM.
 */
export const exitCode = {
  ok: 0,
  /** A failure that has no more specific code. */
  failed: 1,
  /** A command, flag or setting is invalid or missing. */
  usage: 2,
  /**
   * The data folder of a running broker was removed. Service managers should not restart the broker, because it would
   * start with an empty folder.
   */
  folderLost: 3,
  /** A topic, partition, offset, group, broker or job does not exist. */
  notFound: 4,
  /** No broker can be reached. */
  unreachable: 5,
  /** A response, or the event that the command waited for, did not arrive in time. The command may succeed later. */
  timedOut: 6,
  /** The brokers rejected the request, because of its content or the current state. */
  rejected: 7,
  /** Stored data is damaged. */
  damaged: 8,
  /** The TLS handshake or the login failed, or the client lacks a right. */
  denied: 9
} as const

/** A failure whose message is complete and can be shown to the user as it is. */
export class CliError extends Error {
  override name = 'CliError'
  readonly code: number
  constructor (message: string, code: number = exitCode.failed) {
    super(message)
    this.code = code
  }
}

export const usageError = (message: string): CliError => new CliError(message, exitCode.usage)
/** @param where  completes "--flag has no effect" */
export const idleFlag = (name: string, where: string): CliError =>
  usageError(`--${name} has no effect ${where}; leave it out`)
export const notFoundError = (message: string): CliError => new CliError(message, exitCode.notFound)

export const noSuchPartition = (topic: string, partition: number, partitionCount: number): CliError =>
  notFoundError(`topic ${topic} has partitions 0 to ${partitionCount - 1}, not ${partition}`)

export interface FailurePlace extends TargetFlags {
  /** Names the command's profile, if it has one. */
  readonly profile?: string | undefined
  readonly caKey?: string | undefined
  /** The brokers of the profile `default`, if that profile was not used because the command names other brokers. */
  readonly defaultBrokers?: readonly string[] | undefined
  readonly brokers: readonly string[]
  /** Whether the cluster is known to have several brokers. If so, others may be up although one connection failed. */
  readonly isCluster?: boolean
  /** Whether the command sends messages to its topic. */
  readonly isWriting?: boolean
  readonly topic: string
  readonly timeoutMs: number
}

/** Returns an error's text and exit code. `place` has the command's brokers and topic, if they are known yet. */
export function describeFailure (
  error: unknown,
  place?: FailurePlace
): { readonly text: string, readonly code: number } {
  if (error instanceof ConfigError) {
    return { text: error.problems.map(printable).join('\nringmq: '), code: exitCode.usage }
  }
  if (error instanceof SeveralCauses) return { text: error.message, code: exitCode[error.problem] }
  const foreign = error instanceof RingMQError || error instanceof BackupError ? error.message : ''
  const text = describeError(error, place).replace(foreign, () => withCommandLines(foreign, place))
  return { text: withMajorityAdvice(printable(text)), code: codeOf(error) }
}

/** Kafka's errors for things that do not exist. Some of them are retriable, so they are checked before `canRetry`. */
const absent = new Set([
  'UNKNOWN_TOPIC_OR_PARTITION',
  'UNKNOWN_TOPIC_ID',
  'OFFSET_OUT_OF_RANGE',
  'GROUP_ID_NOT_FOUND',
  'TRANSACTIONAL_ID_NOT_FOUND',
  'BROKER_ID_NOT_REGISTERED',
  'RESOURCE_NOT_FOUND'
])

function codeOf (error: unknown): number {
  if (error instanceof CliError) return error.code
  if (error instanceof BackupError) return exitCode[error.problem]
  if (!(error instanceof RingMQError)) return exitCode.failed
  const { code, canRetry } = error
  if (code === 'INVALID_ARGUMENT') return exitCode.usage
  if (error instanceof ConnectionError) return code === 'TIMEOUT' ? exitCode.timedOut : exitCode.unreachable
  if (code === 'CLUSTER_CHANGED') return exitCode.unreachable
  if (error instanceof AccessError || isDenial(error)) return exitCode.denied
  if (absent.has(code)) return exitCode.notFound
  if (code === 'CORRUPT_MESSAGE') return exitCode.damaged
  // A retriable error gets here only after its retries have timed out.
  return canRetry ? exitCode.timedOut : exitCode.rejected
}

function describeError (error: unknown, place: FailurePlace | undefined): string {
  if (place !== undefined && isDenial(error)) {
    return `${error.message} (${error.code}); to see the client's principal: ${commandLine('whoami', place)}`
  }
  if (place !== undefined && error instanceof BrokerError) return describeRejection(error, place)
  if (place !== undefined && error instanceof ConnectionError) return describeConnection(error, place)
  if (place !== undefined && error instanceof AccessError && error.code !== 'CLUSTER_CHANGED') {
    const text = error.code === 'TLS_REQUIRED' ? `${error.address}: the broker requires TLS` : error.message
    return `${withCaKey(text, place.caKey)}; ${profileAdvice(place)}`
  }
  return error instanceof Error ? error.message : String(error)
}

/** Replaces the SDK's option for the trusted CA with a profile's key. */
export const withCaKey = (text: string, key = 'tls.ca_file'): string => text.replace('set tls.ca ', `set ${key} `)

/** Returns a hint for TLS and login errors. They name SDK options, which CLI users must set through a profile. */
function profileAdvice ({ profile, defaultBrokers }: FailurePlace): string {
  if (profile !== undefined) return `the settings for TLS and the login are those of ${profile}`
  const skipped = defaultBrokers === undefined
    ? ''
    : `; profile default was not used, because it is for ${defaultBrokers.join(', ')}`
  return `a secured broker needs --profile or --command-config${skipped}`
}

const connectionAdvice: Readonly<Record<string, string>> = {
  ECONNREFUSED: "nothing listens there; check the broker's address, and whether the broker runs",
  ECONNRESET: "the connection was closed; is this a broker's port?",
  ENDED: "the connection was closed; is this a broker's port?",
  GARBLED: "the response is not valid in Kafka's protocol; is this a broker's port?",
  ENOTFOUND: "no such host; check the broker's address",
  EAI_AGAIN: "the host name could not be looked up; check the broker's address",
  ETIMEDOUT: "no response; check the broker's address and the network",
  EHOSTUNREACH: "no route to the host; check the broker's address and the network",
  ENETUNREACH: "no route to the host; check the broker's address and the network"
}

function describeConnection ({ address, code, node, advice: cause }: ConnectionError, place: FailurePlace): string {
  const { brokers, timeoutMs, profile } = place
  if (code === 'MISROUTED') {
    return `cannot use ${address}: ${cause}. Behind a mapped port, set a broker's advertised_addr and ` +
      'advertised_port to the address that its clients use'
  }
  const isSecurity = cause !== undefined && code !== 'TIMEOUT'
  if (isSecurity && profile !== undefined) return `cannot reach ${address} (${code}): ${cause}; ${profileAdvice(place)}`
  const outage = `that broker or ${majority} may be down`
  // The bootstrap broker responded, but an advertised address in its metadata is unreachable.
  if (node !== undefined) {
    const what = code === 'TIMEOUT' ? `no response within ${timeoutMs} ms` : code
    return `cannot reach ${address} (${what}), the advertised address of broker ${node}; ${outage}; ` +
      'if it is running, set its advertised_addr and advertised_port to an address that clients can reach'
  }
  if (code === 'ECONNREFUSED' && place.isCluster === true) return `cannot reach ${address} (${code}); ${outage}`
  if (code === 'ECONNREFUSED' && profile !== undefined) {
    return `cannot reach ${brokers.join(' or ')} (${code}): nothing listens there; check the brokers of ${profile}`
  }
  // Only there would a broker that is started without flags listen.
  if (code === 'ECONNREFUSED' && brokers.every(broker => /^(127\.0\.0\.1|localhost):9092$/.test(broker))) {
    return `cannot reach ${address} (${code}): nothing listens there; start a broker with: ${commandLine('broker')}, ` +
      'or name another with --broker HOST:PORT'
  }
  // The brokers that the user named may respond at once, and must not be blamed for the silence of another.
  if (code === 'TIMEOUT' && (place.isCluster ?? !brokers.includes(address))) {
    return `no response from ${address} within ${timeoutMs} ms; ${outage} or full, which ` +
      `${commandLine('cluster status', place)} shows; otherwise try again, or use a longer --timeout`
  }
  if (code === 'TIMEOUT') {
    const advice = silentPortAdvice(brokers) ??
      'try again, name another broker with --broker, or use a longer --timeout. In a cluster, too many brokers may ' +
        'be down or full'
    return `no response from ${brokers.join(' or ')} within ${timeoutMs} ms; ${advice}`
  }
  return `cannot reach ${brokers.includes(address) ? brokers.join(' or ') : address} (${code}): ${
    connectionAdvice[code] ?? "check the broker's address and the network"
  }${isSecurity ? ` If so, ${profileAdvice(place)}` : ''}`
}

function describeRejection (error: BrokerError, place: FailurePlace): string {
  const { topic, timeoutMs } = place
  const name = shellWord(topic, '--topic')
  const command = (words: string): string => commandLine(words, place)
  switch (error.code) {
    case 'UNKNOWN_TOPIC_OR_PARTITION': {
      // A new topic would not help a command that reads, changes or deletes.
      const creation = place.isWriting === true ? `create it with: ${command(`topic create ${name}`)}, or ` : ''
      return `${topic === '' ? error.message : `there is no topic ${topic}`}; ${creation}list the topics: ${
        command('topic list')
      }`
    }
    case 'TOPIC_ALREADY_EXISTS':
      return `topic ${topic} exists already; see ${command(`topic describe ${name}`)}`
    case 'INVALID_TOPIC_EXCEPTION':
      return `${
        JSON.stringify(topic)
      } is not a valid topic name; allowed: 1 to 249 letters, digits, ".", "_" or "-", not "." or ".."`
    case 'INVALID_REPLICATION_FACTOR':
      return `--replicas: ${error.message}`
    case 'OFFSET_OUT_OF_RANGE':
      return `${topic} has no such offset; use --from earliest, or show the offsets: ${
        command(`topic describe ${name}`)
      }`
    case 'OFFSET_NOT_AVAILABLE':
      return `the broker rejected the request: ${error.message} (${error.code}); a new leader may be waiting for ` +
        `replicas that are down or full, which ${command('cluster status')} shows; try again in half a minute`
    case 'MESSAGE_TOO_LARGE':
    case 'RECORD_LIST_TOO_LARGE':
      // Without a reason from the broker, the error has only its default text.
      return error.message.startsWith(new BrokerError(ErrorCode[error.code as ErrorName]).message)
        ? "a message is larger than its topic accepts; see the topic's max.message.bytes"
        : error.message
    case 'CORRUPT_MESSAGE':
      return `${error.message} (${error.code})`
    case 'COORDINATOR_NOT_AVAILABLE':
      return `no coordinator was available within ${timeoutMs} ms (${error.code}); its brokers may be down, which ` +
        `${command('cluster status')} shows, or it may be full, which ${command('alerts list')} shows; ` +
        'otherwise try again, or use a longer --timeout'
    case 'NOT_LEADER_OR_FOLLOWER':
    case 'LEADER_NOT_AVAILABLE': {
      const causes = place.isCluster === false
        ? 'the broker may still be loading, or its files may be damaged; its log says which'
        : `the leader may still be loading, or have lost its data, or it or ${majority} may be down; ` +
          `${command('cluster status')} shows more`
      return `the broker rejected the request: ${error.message.replace(outageHint, '')} (${error.code}); ${causes}`
    }
    case 'COORDINATOR_LOAD_IN_PROGRESS':
    case 'NOT_COORDINATOR':
      return `no coordinator was available within ${timeoutMs} ms (${error.code}); try again, or use a longer --timeout`
    default:
      return `the broker rejected the request: ${error.message} (${error.code})`
  }
}
