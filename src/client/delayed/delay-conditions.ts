/** The options that make a delayed message depend on other messages, and the headers that they become. */
import { conditionHeaders, messagePriorityMax } from '../../protocol/domain/conditions.ts'
import { allowedDuration, type Bytes, type Duration, durationMs, type RawMessage } from '../arguments.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import type { AnyPartitioner } from '../producer/producer-options.ts'
import { partitionText } from '../producer/serializers.ts'
import { isNewWarning, warnOnce } from '../warnings.ts'

/** Options that make a delayed message depend on others in its partition. */
export interface DelayConditions {
  /**
   * A name of 1 to 255 bytes, by which any program can find, change or cancel the message while it waits. The message
   * goes to the partition of its `key`, like any other. If a message with this name waits there, the send is rejected
   * with the code `DUPLICATE_RESOURCE`. Without a `key`, the name selects the partition.
   */
  readonly delayName?: string | undefined
  /**
   * A name like `delayName`, except that it selects the partition, overriding the message's `key` and `partition`.
   */
  readonly idempotencyKey?: string | undefined
  /** If true, a pending message with the same name is cancelled, instead of this one being rejected. */
  readonly replace?: boolean | undefined
  /**
   * Holds the message until it is released, and only then starts its delay. If it is not released within this time, it
   * ends in the state `expired`. The message needs a name.
   */
  readonly hold?: Duration | undefined
  /**
   * The name of a message to cancel when this one is delivered. If this one has a `delay` and no `delayName`, that name
   * also selects its partition.
   */
  readonly cancel?: string | undefined
  /** Like `cancel`, but releases a message that is on `hold`. */
  readonly release?: string | undefined
  /** When several messages of a partition are due, the lowest number is delivered first. The default is 1024. */
  readonly priority?: number | undefined
  /**
   * A string that is hashed to select the partition, in place of `idempotencyKey`, `cancel` or `release`. Set it to
   * the message's `key` to keep that key's order. Messages that cancel or release each other need the same
   * `partitionBy`, and so do calls that look them up by `idempotencyKey`.
   */
  readonly partitionBy?: string | undefined
}

export interface Delay extends Omit<DelayConditions, 'idempotencyKey' | 'delayName'> {
  /** The message's `delayName` or idempotency key, which the broker does not tell apart. */
  readonly ownId?: string | undefined
  /** The header that sets the delivery time or, for a message that awaits a commit, names its transaction. */
  readonly header: 'ringmq-deliver-at' | 'ringmq-delay-ms' | 'ringmq-delay-level' | 'ringmq-transaction'
  readonly value: number | string
  /** Set if the message goes to the partition that it would get without its conditions. */
  readonly keepsPartition?: boolean
  /** The partition in which a message with the same name was found. */
  readonly foundIn?: number | undefined
}

export const conditionNames = [
  'delayName',
  'idempotencyKey',
  'replace',
  'hold',
  'cancel',
  'release',
  'priority',
  'partitionBy'
] as const satisfies ReadonlyArray<keyof DelayConditions>

/** The options that select the partition, in the order of their precedence. */
export const partitionChoosers = ['partitionBy', 'idempotencyKey', 'cancel', 'release'] as const

const keyBytesMax = 255

export function keyProblem (name: string, key: unknown): RingMQError | undefined {
  const isGood = typeof key === 'string' && key !== '' && Buffer.byteLength(key) <= keyBytesMax
  return isGood ? undefined : invalidArgument(name, key, `a text of 1 to ${keyBytesMax} bytes`)
}

export const optionalKeyProblem = (name: string, key: unknown): RingMQError | undefined =>
  key === undefined ? undefined : keyProblem(name, key)

const conflict = (text: string): RingMQError => new RingMQError('INVALID_ARGUMENT', text)

/**
 * Combines the delivery time of a message with its conditions.
 * @throws RingMQError  INVALID_ARGUMENT
 */
export function checkedDelay (
  message: RawMessage,
  { header, value }: Delay,
  conditions: DelayConditions,
  partitioner: AnyPartitioner
): Delay {
  const { delayName, idempotencyKey, replace, hold, cancel, release, priority, partitionBy } = conditions
  const delay = {
    header,
    value,
    ownId: delayName ?? idempotencyKey,
    replace,
    hold,
    cancel,
    release,
    priority,
    partitionBy
  }
  const problem = conditionsProblem(conditions, header === 'ringmq-deliver-at')
  if (problem !== undefined) throw problem
  if (delayName !== undefined) {
    const keepsPartition = partitionBy === undefined && isPlacedAlike(message, partitioner)
    return { ...delay, keepsPartition }
  }
  if (partitionKeyOf(delay) !== undefined) warnIfOutranked(message, conditions, partitioner)
  return delay
}

const namesPartition = (message: RawMessage, partitioner: AnyPartitioner): boolean =>
  message.partition !== undefined && (partitioner === 'manual' || !('offset' in message))

/** Whether a second message like this one would get the same partition, so that it can replace the first. */
const isPlacedAlike = (message: RawMessage, partitioner: AnyPartitioner): boolean =>
  namesPartition(message, partitioner) || typeof partitioner === 'function' ||
  (partitioner === 'key' && message.key != null)

/** Conditions must keep choosing the partition, or they would miss the messages that are waiting already. */
function warnIfOutranked (message: RawMessage, conditions: DelayConditions, partitioner: AnyPartitioner): void {
  const isNamed = namesPartition(message, partitioner)
  const outranked = isNamed ? 'partition' : partitioner === 'key' ? 'key' : 'partitioner'
  if (!isNamed && partitionText in message && message[partitionText] === conditions.partitionBy) return
  const name = partitionChoosers.find(name => conditions[name] !== undefined)!
  if (outranked === 'key' && (message.key == null || isText(message.key, conditions[name]!))) return
  if (!isNewWarning(`${name} ${outranked}`)) return
  const option = name === 'idempotencyKey' ? 'an idempotency key' : `the option ${name}`
  const text = outranked === 'key'
    ? `a delayed message with ${option} leaves the partition of its key, and so loses its order with the key's other ` +
      "messages. Set partitionBy to the key's serialized text everywhere, or name messages with delayName"
    : `the ${outranked} of a delayed message with ${option} has no effect, because that chooses the partition`
  warnOnce(text, `${name} ${outranked}`)
}

export const isText = (key: Bytes, text: string): boolean =>
  typeof key === 'string' ? key === text : Buffer.from(text).equals(key)

/** @param isAtMoment  whether the message has an absolute delivery time rather than a relative delay */
export function conditionsProblem (conditions: DelayConditions, isAtMoment: boolean): RingMQError | undefined {
  const { delayName, idempotencyKey, replace, hold, cancel, release, priority, partitionBy } = conditions
  if (delayName !== undefined && idempotencyKey !== undefined) {
    return conflict('a message can have a delayName or an idempotencyKey, but not both')
  }
  const ownId = delayName ?? idempotencyKey
  const problem = optionalKeyProblem('delayName', delayName) ?? optionalKeyProblem('idempotencyKey', idempotencyKey) ??
    optionalKeyProblem('cancel', cancel) ??
    optionalKeyProblem('release', release) ?? optionalKeyProblem('partitionBy', partitionBy)
  if (problem !== undefined) return problem
  if (replace !== undefined && typeof replace !== 'boolean') {
    return invalidArgument('replace', replace, 'true or false; the message to replace is named by idempotencyKey')
  }
  if (hold !== undefined && durationMs(hold) === undefined) return invalidArgument('hold', hold, allowedDuration)
  if (priority !== undefined && !(Number.isInteger(priority) && priority >= 0 && priority <= messagePriorityMax)) {
    return invalidArgument('priority', priority, `a whole number from 0 to ${messagePriorityMax}`)
  }
  if (ownId === undefined && replace === true) {
    return conflict('replace needs an idempotencyKey or a delayName, which names what to replace')
  }
  if (ownId === undefined && hold !== undefined) {
    return conflict('hold needs an idempotencyKey or a delayName, by which the message is released')
  }
  if (hold !== undefined && isAtMoment) return conflict('a held message needs a delay, which counts from its release')
  if (cancel !== undefined && release !== undefined) return conflict('a message can cancel or release, but not both')
  // Without partitionBy the two keys may hash to different partitions, and the cancel or release would miss.
  return ownId !== undefined && (cancel ?? release ?? ownId) !== ownId && (partitionBy ?? delayName) === undefined
    ? conflict('a message with an idempotencyKey that cancels or releases another needs partitionBy, the same for both')
    : undefined
}

/** Returns the string to hash for the partition, or undefined if the message's `key` or `partition` decides. */
export const partitionKeyOf = (delay: Omit<Delay, 'header' | 'value'>): string | undefined =>
  delay.keepsPartition === true ? undefined : delay.partitionBy ?? delay.ownId ?? delay.cancel ?? delay.release

export function addConditions (
  headers: { add(name: string, value: string): void },
  conditions: Omit<Delay, 'header' | 'value'>
): void {
  const { ownId, replace, hold, cancel, release, priority } = conditions
  if (ownId !== undefined) headers.add(replace === true ? conditionHeaders.replace : 'ringmq-delay-id', ownId)
  if (hold !== undefined) headers.add(conditionHeaders.hold, String(durationMs(hold)))
  if (cancel !== undefined) headers.add(conditionHeaders.cancel, cancel)
  if (release !== undefined) headers.add(conditionHeaders.release, release)
  if (priority !== undefined) headers.add(conditionHeaders.priority, String(priority))
}
