/** The options that make a delayed message depend on other messages, and the headers that they become. */
import { conditionHeaders, messagePriorityMax } from '../../domain/conditions.ts'
import { allowedDuration, type Duration, durationMs, type RawMessage } from '../arguments.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import type { HeaderBlock } from '../producer/header-block.ts'
import { warnOnce } from '../warnings.ts'

/** Options that make a delayed message depend on others in its partition. */
export interface DelayConditions {
  /**
   * An idempotency key of 1 to 255 bytes. While a message with this key is pending, another one is rejected with the
   * code `DUPLICATE_RESOURCE`. The key also selects the partition, overriding the message's `key` and `partition`.
   */
  readonly idempotencyKey?: string | undefined
  /** @prefer idempotencyKey */
  readonly ownId?: string | undefined
  /** Cancels the pending message with the same `idempotencyKey`, if there is one, instead of being rejected. */
  readonly replace?: boolean | undefined
  /**
   * Holds the message until it is released, for at most this long; then it ends as `expired`. Its delay counts from the
   * release. It needs an `idempotencyKey`.
   */
  readonly hold?: Duration | undefined
  /** Cancels the message with this idempotency key when this one is delivered, and selects its partition. */
  readonly cancel?: string | undefined
  /** Releases the held message with this idempotency key when this one is delivered, and selects its partition. */
  readonly release?: string | undefined
  /** Among the due messages of a partition, the smallest priority is delivered first. The default is 1024. */
  readonly priority?: number | undefined
  /**
   * A text that selects the partition as a message's key does, in place of `idempotencyKey`, `cancel` and `release`. A
   * message acts only on its own partition, so all links of a chain need the same text, as do calls that name them by
   * `idempotencyKey`.
   */
  readonly partitionBy?: string | undefined
}

export interface Delay extends Omit<DelayConditions, 'idempotencyKey'> {
  /** The header that sets the delivery time, or that names the transaction of a half message. */
  readonly header: 'ringmq-deliver-at' | 'ringmq-delay-ms' | 'ringmq-delay-level' | 'ringmq-transaction'
  readonly value: number | string
}

export const conditionNames = [
  'ownId',
  'replace',
  'hold',
  'cancel',
  'release',
  'priority',
  'partitionBy'
] as const satisfies ReadonlyArray<keyof DelayConditions>

/** The same conditions as fields of a message. */
export const conditionFields: readonly string[] = conditionNames.map(name => name === 'ownId' ? 'idempotencyKey' : name)

/** The options that select the partition, in the order of their precedence. */
export const partitionChoosers = ['partitionBy', 'ownId', 'cancel', 'release'] as const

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
 * @param ownId  the idempotency key under its other name, in the calls that have it
 * @throws RingMQError  INVALID_ARGUMENT
 */
export function checkedDelay (
  message: RawMessage,
  { header, value }: Delay,
  conditions: DelayConditions,
  ownId?: string
): Delay {
  const { idempotencyKey: key = ownId, replace, hold, cancel, release, priority, partitionBy } = conditions
  const delay = { header, value, ownId: key, replace, hold, cancel, release, priority, partitionBy }
  const problem = conditionsProblem(
    delay,
    header === 'ringmq-deliver-at',
    ownId === undefined ? 'idempotencyKey' : 'ownId'
  )
  if (problem !== undefined) throw problem
  if (partitionKeyOf(delay) !== undefined && message.partition !== undefined && !('offset' in message)) {
    const name = partitionChoosers.find(name => delay[name] !== undefined)!
    const option = name === 'ownId' ? 'an idempotency key' : `the option ${name}`
    warnOnce(`the partition of a delayed message with ${option} has no effect, because that chooses the partition`)
  }
  return delay
}

/**
 * @param isAtMoment  whether the message is sent for a moment, and not with a delay
 * @param keyName     what the caller calls the idempotency key
 */
export function conditionsProblem (
  conditions: DelayConditions,
  isAtMoment: boolean,
  keyName = 'ownId'
): RingMQError | undefined {
  const { ownId, replace, hold, cancel, release, priority, partitionBy } = conditions
  const problem = optionalKeyProblem(keyName, ownId) ?? optionalKeyProblem('cancel', cancel) ??
    optionalKeyProblem('release', release) ?? optionalKeyProblem('partitionBy', partitionBy)
  if (problem !== undefined) return problem
  if (replace !== undefined && typeof replace !== 'boolean') {
    return invalidArgument('replace', replace, `true or false; the message to replace is named by ${keyName}`)
  }
  if (hold !== undefined && durationMs(hold) === undefined) return invalidArgument('hold', hold, allowedDuration)
  if (priority !== undefined && !(Number.isInteger(priority) && priority >= 0 && priority <= messagePriorityMax)) {
    return invalidArgument('priority', priority, `a whole number from 0 to ${messagePriorityMax}`)
  }
  if (ownId === undefined && replace === true) {
    return conflict(`replace needs an ${keyName}, which names what to replace`)
  }
  if (ownId === undefined && hold !== undefined) {
    return conflict(`hold needs an ${keyName}, by which the message is released`)
  }
  if (hold !== undefined && isAtMoment) return conflict('a held message needs a delay, which counts from its release')
  if (cancel !== undefined && release !== undefined) return conflict('a message can cancel or release, but not both')
  // Otherwise the chain would work only where both keys happen to select the same partition.
  return ownId !== undefined && (cancel ?? release ?? ownId) !== ownId && partitionBy === undefined
    ? conflict(`a message with an ${keyName} that cancels or releases another needs partitionBy, the same for both`)
    : undefined
}

/** Returns the text that selects the message's partition, or undefined if its key or `partition` does. */
export const partitionKeyOf = ({ partitionBy, ownId, cancel, release }: DelayConditions): string | undefined =>
  partitionBy ?? ownId ?? cancel ?? release

export function addConditions (headers: HeaderBlock, conditions: DelayConditions): void {
  const { ownId, replace, hold, cancel, release, priority } = conditions
  if (ownId !== undefined) headers.add(replace === true ? conditionHeaders.replace : 'ringmq-delay-id', ownId)
  if (hold !== undefined) headers.add(conditionHeaders.hold, String(durationMs(hold)))
  if (cancel !== undefined) headers.add(conditionHeaders.cancel, cancel)
  if (release !== undefined) headers.add(conditionHeaders.release, release)
  if (priority !== undefined) headers.add(conditionHeaders.priority, String(priority))
}
