/** The message of `producer.send`, which can also have an idempotency key, a delivery date and conditions. */
import { isDate } from '../../base/host/realms.ts'
import { type Bytes, type Duration, durationMs, type ProduceMessage, requireMoment } from '../arguments.ts'
import { checkedDelay, conditionNames, type DelayConditions, optionalKeyProblem } from '../delayed/delay-conditions.ts'
import { type CancelOption, checkedCancellation, conditionOf } from '../delayed/immediate-condition.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import { copyMessage } from './copy-message.ts'
import {
  condition,
  delivery,
  fieldProblem,
  messageToSendProblem,
  namedPartition,
  type RawSend,
  sendFields,
  transactionFields
} from './message-to-send.ts'
import { hasDelayHeader, idHeader } from './message-ids.ts'
import type { AnyPartitioner } from './producer-options.ts'
import type { TransactionalMessage } from '../transactions/transaction.ts'

/**
 * A message for `producer.send`. To forward a consumed message, pass it with another topic. The fields `delayName`,
 * `replace`, `hold` and `priority` need a `delay`, which may be 0.
 */
export interface OutgoingMessage<Key = Bytes, Value = Bytes>
  extends ProduceMessage<Key, Value>, DelayConditions, CancelOption
{
  /** Delays delivery by a duration, counted from the message's arrival at the broker, or until a date. */
  readonly delay?: Duration | Date | undefined
  /**
   * A name of 1 to 255 bytes by which the broker drops a duplicate message. It is the default for `key`. The send is
   * refused if the topic lacks `ringmq.dedup`, with a `delay`, and in a transaction.
   */
  readonly idempotencyKey?: string | undefined
}

const immediateFields = [...sendFields, 'idempotencyKey']
const delayedFields = [...sendFields, ...conditionNames]

/**
 * Validates a message and converts it for the writers. It is copied only if it has a delay, a condition or an
 * idempotency key.
 * @throws RingMQError  INVALID_ARGUMENT
 */
export function checkedMessage (given: OutgoingMessage, partitioner: AnyPartitioner): RawSend {
  if (given?.delay !== undefined) return withDelivery(given, partitioner)
  if ((given?.cancelDelayed ?? given?.cancel ?? given?.release ?? given?.delayName) === undefined) {
    return withoutDelay(given, partitioner, immediateFields)
  }
  if (given.delayName !== undefined) throw missingDelay()
  const [own, fields = []] = conditionOf(given) ?? []
  const message = withoutDelay(given, partitioner, [...immediateFields, ...fields])
  return own === undefined ? message : Object.assign(copyMessage(message), { [condition]: own })
}

/** Like {@link checkedMessage}, for a transaction. Its conditions act only beside a `delayName`. */
export function checkedInTransaction (given: TransactionalMessage, partitioner: AnyPartitioner): RawSend {
  if (given?.delayName !== undefined) {
    if (given.delay === undefined) throw missingDelay()
    return withDelivery(given, partitioner)
  }
  const problem = messageToSendProblem(given, partitioner, transactionFields)
  if (problem !== undefined) throw problem
  if (given.cancelDelayed === undefined) return given
  return Object.assign(copyMessage(given), { [condition]: checkedCancellation(given) })
}

const missingDelay = (): Error =>
  new RingMQError('INVALID_ARGUMENT', 'a message with a delayName needs a delay; to cancel one, use cancelDelayed')

function withoutDelay (given: OutgoingMessage, partitioner: AnyPartitioner, fields: readonly string[]): RawSend {
  const message = given as RawSend
  const id = given?.idempotencyKey
  const problem = messageToSendProblem(message, partitioner, fields) ?? optionalKeyProblem('idempotencyKey', id)
  if (problem !== undefined) throw problem
  if (id === undefined) return message
  if (
    (partitioner === 'round-robin' || partitioner === 'random') && namedPartition(message, partitioner) === undefined
  ) {
    throw invalidArgument('partitioner', partitioner, "'key', so that an idempotencyKey always reaches one partition")
  }
  if (hasDelayHeader(message)) throw fieldProblem('idempotencyKey', [])
  // Deduplication is per partition. `key` defaults to the idempotency key, so that duplicates share a partition.
  return { ...fieldsOf(message), key: message.key ?? id, headers: { ...message.headers, [idHeader]: id } }
}

function withDelivery (given: OutgoingMessage, partitioner: AnyPartitioner): RawSend {
  const { delay } = given
  if (given.cancelDelayed !== undefined) checkedCancellation(given)
  const isAtDate = typeof delay === 'object' && isDate(delay)
  const message = { ...fieldsOf(given), delay: isAtDate ? 0 : delay }
  const problem = messageToSendProblem(message, partitioner, delayedFields)
  if (problem !== undefined) throw problem
  const when = isAtDate
    ? { header: 'ringmq-deliver-at', value: requireMoment('delay', delay) } as const
    : { header: 'ringmq-delay-ms', value: durationMs(delay!)! } as const
  return Object.assign(message, { [delivery]: checkedDelay(message, when, given, partitioner) })
}

/** Copies a message. A spread alone would miss the fields that are getters of a class. */
function fieldsOf<Message extends OutgoingMessage> (message: Message): Message {
  const { topic, key, value, headers, partition, timestamp } = message
  return { ...message, topic, key, value, headers, partition, timestamp }
}
