/** A message that a program gives to a producer, and what became of it. */
import { suggestion } from '../../base/text/nearest.ts'
import {
  allowedDuration,
  allowedMoment,
  type Bytes,
  type Duration,
  durationMs,
  type HeaderValue,
  messageProblem,
  momentMs,
  type ProduceMessage,
  type RawMessage
} from '../arguments.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import type { Partitioner } from './producer-options.ts'
import { isNewWarning, warnOnce } from '../warnings.ts'

/** A message to send. One that was consumed can be passed on as it is, with another topic: then it gets a partition and a time of its own. */
export interface MessageToSend<Key = Bytes, Value = Bytes, Header extends HeaderValue = Bytes | null>
  extends ProduceMessage<Key, Value, Header>
{
  /** Consumers get the message after this time, counted from its arrival at the broker. */
  readonly delay?: Duration | undefined
}

/** A serialized message for `send`, whose headers may have lists. */
export type RawSend = MessageToSend<Bytes, Bytes, HeaderValue>

/** Where a message was stored. */
export interface SentMessage {
  readonly topic: string
  readonly partition: number
  /** Its position in the partition; -1 with `acks: 'none'`, as nobody says, and with a `delay`, as it has none yet. */
  readonly offset: number
  /** With a `delay`, outside a transaction: the id by which `client.delayedProducer()` queries and cancels it. */
  readonly id?: string
}

/** Some messages of a `sendBatch` are not stored, or nobody knows whether they are. Its code is that of the first failure, or `OUTCOME_UNKNOWN` if one has it. */
export class SendBatchError extends RingMQError {
  override name = 'SendBatchError'
  /** For each message, in their order: where it is, or why it may not be stored. */
  readonly results: ReadonlyArray<SentMessage | Error>

  constructor (results: ReadonlyArray<SentMessage | Error>) {
    const failures = results.filter(result => result instanceof Error) as RingMQError[]
    const worst = failures.find(({ code }) => code === 'OUTCOME_UNKNOWN') ?? failures[0]!
    super(worst.code, `${failures.length} of ${results.length} messages may not be stored: ${worst.message}`, {
      canRetry: failures.every(({ canRetry }) => canRetry),
      cause: worst
    })
    this.results = results
  }
}

/** The fields of a {@link ProduceMessage}, and of a {@link MessageToSend}. */
export const produceFields: readonly string[] = ['topic', 'value', 'key', 'headers', 'partition', 'timestamp']
export const sendFields: readonly string[] = [...produceFields, 'delay']

/**
 * Returns undefined if nothing is wrong with the message. A field that the call does not know gets a warning.
 * @param fields  those that the call knows
 */
export function messageToSendProblem (
  message: RawSend,
  partitioner: Partitioner,
  fields = sendFields
): RingMQError | undefined {
  const problem = messageProblem(message)
  if (problem !== undefined) return problem
  const { delay } = message
  if (delay !== undefined && fields.includes('delay') && durationMs(delay) === undefined) {
    return invalidArgument('delay', delay, allowedDuration)
  }
  if (isPassedOn(message, partitioner)) return undefined
  for (const name in message) {
    // Comparing with the usual names first keeps the loop cheap enough for each message.
    if (name !== 'topic' && name !== 'value' && name !== 'key' && !fields.includes(name)) {
      warnOfField(message, name, fields)
    }
  }
  const { partition, timestamp } = message
  if (partition === undefined ? partitioner === 'manual' : !Number.isInteger(partition) || partition < 0) {
    return invalidArgument(
      'partition',
      partition,
      `the number of a partition${partitioner === 'manual' ? ", as the producer's partitioner is manual" : ''}`
    )
  }
  return timestamp === undefined || momentMs(timestamp) !== undefined
    ? undefined
    : invalidArgument('timestamp', timestamp, allowedMoment)
}

function warnOfField (message: object, name: string, fields: readonly string[]): void {
  // A consumed message has fields that only describe where it was read.
  if (!isNewWarning(name) || 'offset' in message || message[name as keyof object] === undefined) return
  warnOnce(`the field ${name} of a message has no effect in this call${suggestion(name, fields)}`, name)
}

/** Whether it was consumed: then its partition and its time are those of where it was read, and do not count. */
export const isPassedOn = (message: RawMessage, partitioner: Partitioner): boolean =>
  'offset' in message && partitioner !== 'manual'

/** The partition that the program has chosen; undefined: the producer chooses. */
export function namedPartition (message: RawMessage, partitioner: Partitioner): number | undefined {
  return message.partition === undefined || isPassedOn(message, partitioner) ? undefined : message.partition
}

/** The time that the program has given the message, in milliseconds since 1970; undefined: it gets the present time. */
export function namedTimestamp (message: RawMessage, partitioner: Partitioner): number | undefined {
  return message.timestamp === undefined || isPassedOn(message, partitioner) ? undefined : momentMs(message.timestamp)
}

/** The error for a message that names a partition which its topic does not have. */
export const noSuchPartition = ({ topic, partition }: RawMessage, count: number): RingMQError =>
  invalidArgument('partition', partition, `0 to ${count - 1} in topic ${topic}`)

/** Warns of options after the message. A number is tolerated, because `map` and `forEach` pass an index there. */
export function warnOfSendOptions (extra: unknown): void {
  if (typeof extra !== 'string' && (typeof extra !== 'object' || extra === null)) return
  warnOnce("calls that send ignore options after the message: write { topic, value, delay: '1h' }")
}
