/** The options that make a delayed message depend on other messages, and the headers that they become. */
import { conditionHeaders, messagePriorityMax } from '../../protocol/domain/conditions.ts'
import { allowedDuration, type Duration, durationMs, type RawMessage } from '../arguments.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import type { AnyPartitioner } from '../producer/producer-options.ts'

/** Options that make a delayed message depend on others in its topic. */
export interface DelayConditions {
  /**
   * A name of 1 to 255 bytes, by which any program can find, change or cancel the message while it waits. The message
   * goes to the partition of its `key`, like any other. If a message with this name waits there, the send is rejected
   * with the code `DUPLICATE_RESOURCE`. Without a `key`, the name selects the partition.
   */
  readonly delayName?: string | undefined
  /** If true, a pending message with the same name is cancelled, instead of this one being rejected. */
  readonly replace?: boolean | undefined
  /**
   * Holds the message until it is released, and only then starts its delay. If it is not released within this time, it
   * ends in the state `expired`. The message needs a `delayName`.
   */
  readonly hold?: Duration | undefined
  /**
   * The `delayName` of a message to cancel when this one is delivered. Give both the same `key`, so that it happens in
   * the same step.
   */
  readonly cancel?: string | undefined
  /** Like `cancel`, but releases a message that is on `hold`. */
  readonly release?: string | undefined
  /** When several messages of a partition are due, the lowest number is delivered first. The default is 1024. */
  readonly priority?: number | undefined
}

export interface Delay extends DelayConditions {
  /** The header that sets the delivery time or, for a message that awaits a commit, names its transaction. */
  readonly header: 'ringmq-deliver-at' | 'ringmq-delay-ms' | 'ringmq-delay-level' | 'ringmq-transaction'
  readonly value: number | string
  /** Set if the message goes to the partition that it would get without its conditions. */
  readonly keepsPartition?: boolean
  /** The partition in which a message with the same name was found. */
  readonly foundIn?: number | undefined
  /** The partition in which the message that this one cancels or releases was found. */
  readonly targetIn?: number | null
}

export const conditionNames = [
  'delayName',
  'replace',
  'hold',
  'cancel',
  'release',
  'priority'
] as const satisfies ReadonlyArray<keyof DelayConditions>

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
  const problem = conditionsProblem(conditions, header === 'ringmq-deliver-at')
  if (problem !== undefined) throw problem
  const { delayName, replace, hold, cancel, release, priority } = conditions
  const keepsPartition = (delayName ?? cancel ?? release) !== undefined && isPlacedAlike(message, partitioner)
  return { header, value, delayName, replace, hold, cancel, release, priority, keepsPartition }
}

const namesPartition = (message: RawMessage, partitioner: AnyPartitioner): boolean =>
  message.partition !== undefined && (partitioner === 'manual' || !('offset' in message))

/** Whether a second message like this one would get the same partition, so that it can replace the first. */
const isPlacedAlike = (message: RawMessage, partitioner: AnyPartitioner): boolean =>
  namesPartition(message, partitioner) || typeof partitioner === 'function' ||
  (partitioner === 'key' && message.key != null)

/** @param isAtMoment  whether the message has an absolute delivery time rather than a relative delay */
export function conditionsProblem (conditions: DelayConditions, isAtMoment: boolean): RingMQError | undefined {
  const { delayName, replace, hold, cancel, release, priority } = conditions
  const problem = optionalKeyProblem('delayName', delayName) ?? optionalKeyProblem('cancel', cancel) ??
    optionalKeyProblem('release', release)
  if (problem !== undefined) return problem
  if (replace !== undefined && typeof replace !== 'boolean') {
    return invalidArgument('replace', replace, 'true or false; the message to replace is named by delayName')
  }
  if (hold !== undefined && durationMs(hold) === undefined) return invalidArgument('hold', hold, allowedDuration)
  if (priority !== undefined && !(Number.isInteger(priority) && priority >= 0 && priority <= messagePriorityMax)) {
    return invalidArgument('priority', priority, `a whole number from 0 to ${messagePriorityMax}`)
  }
  if (delayName === undefined && replace === true) {
    return conflict('replace needs a delayName, which names what to replace')
  }
  if (delayName === undefined && hold !== undefined) {
    return conflict('hold needs a delayName, by which the message is released')
  }
  if (hold !== undefined && isAtMoment) return conflict('a held message needs a delay, which counts from its release')
  return cancel !== undefined && release !== undefined
    ? conflict('a message can cancel or release, but not both')
    : undefined
}

/** Returns the name to hash for the partition, or undefined if the message's `key` or `partition` decides. */
export const partitionKeyOf = (delay: Delay): string | undefined =>
  delay.keepsPartition === true ? undefined : delay.delayName ?? delay.cancel ?? delay.release

export function addConditions (
  headers: { add(name: string, value: string): void },
  conditions: Delay
): void {
  const { delayName, replace, hold, cancel, release, priority } = conditions
  if (delayName !== undefined) headers.add(replace === true ? conditionHeaders.replace : 'ringmq-delay-id', delayName)
  if (hold !== undefined) headers.add(conditionHeaders.hold, String(durationMs(hold)))
  if (cancel !== undefined) headers.add(conditionHeaders.cancel, cancel)
  if (release !== undefined) headers.add(conditionHeaders.release, release)
  if (priority !== undefined) headers.add(conditionHeaders.priority, String(priority))
}
