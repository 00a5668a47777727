import type { ErrorName } from '../../base/domain/error-code.ts'
import { withoutSecrets } from '../../base/text/secrets.ts'

/**
 * The codes of {@link RingMQError}, for completion and `switch`. The list is open: the operating system, a database and
 * newer brokers have further codes, so any string can be compared with one.
 */
export type RingMQErrorCode =
  'INVALID_ARGUMENT' |
  'CLOSED' |
  'TIMEOUT' |
  'ENDED' |
  'GARBLED' |
  'TOO_MANY_WAITING' |
  'OUTCOME_UNKNOWN' |
  'NOT_ASSIGNED' |
  'TRANSACTION_ABORTED' |
  'TRANSACTION_TIMEOUT' |
  'TRANSACTION_ENDED' |
  'DECIDED_OTHERWISE' |
  'DESERIALIZER_FAILED' |
  'NOT_STARTED' |
  'NOT_FOUND' |
  'NOT_RESERVED' |
  'TOO_MANY_ATTEMPTS' |
  'QUEUE_FULL' |
  'UNAVAILABLE' |
  'STORAGE_FAILED' |
  'ECONNREFUSED' |
  'ECONNRESET' |
  'EHOSTUNREACH' |
  'ENOTFOUND' |
  'EPIPE' |
  'ETIMEDOUT' |
  Exclude<ErrorName, 'NONE'> |
  (string & {})

/**
 * Every failure that the client and the job library report is one of these. Its `code` names the cause:
 *
 * | code | meaning |
 * |---|---|
 * | `INVALID_ARGUMENT` | a value is not allowed, or an option is misspelt; the message says what is allowed |
 * | `CLOSED` | the client, consumer, queue or task was closed |
 * | `TIMEOUT` | there was no answer in time; of a job, its handler took too long |
 * | `ENDED` | the broker ended the connection |
 * | `GARBLED` | what answers at this address does not speak Kafka's protocol |
 * | `ECONNREFUSED` and others of the system | the connection failed |
 * | `TOO_MANY_WAITING` | more calls wait for answers than the client allows: await some of them first |
 * | `MESSAGE_TOO_LARGE` | the message is larger than its topic's `max.message.bytes` |
 * | `OUTCOME_UNKNOWN` | there was no answer: the message may be stored or not, the transaction committed or not |
 * | `NOT_ASSIGNED` | the partition does not belong to this consumer now |
 * | `DESERIALIZER_FAILED` | a deserializer has thrown the `cause`; the message names topic, partition and offset |
 * | `PRODUCER_FENCED` | another producer with the same transactional id has started since |
 * | `TRANSACTION_ABORTED` | the brokers aborted the transaction, for example as it was open for too long |
 * | `TRANSACTION_TIMEOUT` | the work took longer than the `timeout` of its transaction |
 * | `TRANSACTION_ENDED` | the transaction was used after its work had ended |
 * | `DECIDED_OTHERWISE` | a check or an operator had sent or dropped the half message before, against what the listener said |
 * | `INVALID_CONFIG` | a setting is refused, or a topic has settings that do not fit its use |
 * | `UNSUPPORTED_VERSION` | the brokers are too old for this |
 * | `NOT_STARTED` | `queue.start()` was not called |
 * | `NOT_FOUND` | there is no such job, or it is in another state |
 * | `NOT_RESERVED` | the job's time to run (TTR) was over, so that another worker may have it |
 * | `TOO_MANY_ATTEMPTS` | a job was begun again and again, and never finished or failed |
 * | `QUEUE_FULL` | the storage takes no more jobs |
 * | `UNAVAILABLE` | the storage cannot be reached now |
 * | `STORAGE_FAILED` | the storage cannot be used |
 *
 * All others are Kafka's names for what a broker refused, such as `UNKNOWN_TOPIC_OR_PARTITION`: see docs/reference/protocol.md#error-codes.
 */
export class RingMQError extends Error {
  override name = 'RingMQError'
  /** Names the cause, as in the table of {@link RingMQError}. */
  readonly code: RingMQErrorCode
  /** The same call may succeed later. What it wanted may be done already, where the answer was lost. */
  readonly canRetry: boolean

  constructor (
    code: RingMQErrorCode,
    message: string,
    { canRetry = false, cause }: { readonly canRetry?: boolean, readonly cause?: unknown } = {}
  ) {
    super(message, cause === undefined ? undefined : { cause })
    this.code = code
    this.canRetry = canRetry
  }

  /** The same as `canRetry`, by the name that clients of Kafka have for it. */
  get retriable (): boolean {
    return this.canRetry
  }
}

/** A value that a program gave, and what it may be. */
export const invalidArgument = (name: string, value: unknown, allowed: string): RingMQError =>
  new RingMQError('INVALID_ARGUMENT', `${name}: ${shown(value)} is not allowed; allowed: ${allowed}`)

const shownLength = 100

/** A value as an error message quotes it: short, and without the password of a URL. */
export function shown (value: unknown): string {
  const text = typeof value === 'string'
    ? JSON.stringify(withoutSecrets(value))
    : typeof value === 'object' && value !== null
    ? `an object (${value.constructor?.name ?? 'without a class'})`
    : String(value)
  return text.length > shownLength ? `${text.slice(0, shownLength)}…` : text
}
