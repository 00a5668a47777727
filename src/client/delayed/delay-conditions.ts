/** The options that make a delayed message depend on other messages, and the headers that they become. */
import { conditionHeaders, messagePriorityMax } from '../../domain/conditions.ts'
import { allowedDuration, type Duration, durationMs } from '../arguments.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import type { HeaderBlock } from '../producer/header-block.ts'

/** Options that make a delayed message depend on others in its partition. They need feature level 13. */
export interface DelayConditions {
  /**
   * An idempotency key of 1 to 255 bytes. While a message with this key is pending, another one is rejected with the
   * code `DUPLICATE_RESOURCE`. The key also selects the partition, overriding the message's `key` and `partition`.
   */
  readonly ownId?: string | undefined
  /** Cancels the pending message with the same `ownId`, if there is one, instead of being rejected. */
  readonly replace?: boolean | undefined
  /**
   * Holds the message until it is released, for at most this long; then it ends as `expired`. Its delay counts from the
   * release. It needs an `ownId`.
   */
  readonly hold?: Duration | undefined
  /** Cancels the message with this `ownId` when this one is delivered. This message goes to that one's partition. */
  readonly cancel?: string | undefined
  /** Releases the held message with this `ownId` when this one is delivered. The partition is as for `cancel`. */
  readonly release?: string | undefined
  /** Among the due messages of a partition, the smallest priority is delivered first. The default is 1024. */
  readonly priority?: number | undefined
  /**
   * A text that selects the partition as a message's key does, in place of `ownId`, `cancel` and `release`. A message
   * acts only on its own partition, so all links of a chain need the same text, as do calls that name them by `ownId`.
   */
  readonly partitionBy?: string | undefined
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

/** @param isAtMoment  whether the message is sent for a moment, and not with a delay */
export function conditionsProblem (conditions: DelayConditions, isAtMoment: boolean): RingMQError | undefined {
  const { ownId, replace, hold, cancel, release, priority, partitionBy } = conditions
  const problem = optionalKeyProblem('ownId', ownId) ?? optionalKeyProblem('cancel', cancel) ??
    optionalKeyProblem('release', release) ?? optionalKeyProblem('partitionBy', partitionBy)
  if (problem !== undefined) return problem
  if (replace !== undefined && typeof replace !== 'boolean') {
    return invalidArgument('replace', replace, 'true or false; the message to replace is named by ownId')
  }
  if (hold !== undefined && durationMs(hold) === undefined) return invalidArgument('hold', hold, allowedDuration)
  if (priority !== undefined && !(Number.isInteger(priority) && priority >= 0 && priority <= messagePriorityMax)) {
    return invalidArgument('priority', priority, `a whole number from 0 to ${messagePriorityMax}`)
  }
  if (ownId === undefined && replace === true) return conflict('replace needs an ownId, which names what to replace')
  if (ownId === undefined && hold !== undefined) {
    return conflict('hold needs an ownId, by which the message is released')
  }
  if (hold !== undefined && isAtMoment) return conflict('a held message needs a delay, which counts from its release')
  if (cancel !== undefined && release !== undefined) return conflict('a message can cancel or release, but not both')
  // Otherwise the chain would work only where both keys happen to select the same partition.
  return ownId !== undefined && (cancel ?? release ?? ownId) !== ownId && partitionBy === undefined
    ? conflict('a message with an ownId that cancels or releases another needs partitionBy, the same for both')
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
