/** The options with which a message without a delay cancels or releases a delayed one. */
import { ConditionAction } from '../../protocol/domain/conditions.ts'
import { type Bytes, optionsProblem, type RawMessage, topicProblem } from '../arguments.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import { type DelayConditions, keyProblem } from './delay-conditions.ts'
import type { NamedDelay } from './delayed-message.ts'

/** The option of a message that cancels a delayed one. */
export interface CancelOption {
  /**
   * A delayed message of any topic to cancel. If it waits in this message's own partition, or in a transaction, the
   * cancellation is atomic with the send. Otherwise it follows the send, and if it fails, the call fails with
   * `STORED_NOT_CANCELLED`. The result's `matched` says whether the message was still waiting.
   */
  readonly cancelDelayed?: NamedDelay | undefined
}

export interface ImmediateCondition {
  readonly topic: string
  readonly target: string
  readonly action: typeof ConditionAction['cancel' | 'release']
  /** The key of the message that has the condition. */
  readonly key: Bytes | null | undefined
  /** Set if the condition must follow a message that is not written yet, and so cannot travel with its own. */
  waits?: boolean
  /** The message's index in its batch, once the condition is attached to that. */
  index: number
  /** The `Match` that the partition's leader has reported, if it has stored the condition with the message. */
  match?: number | undefined
}

type Message = RawMessage & CancelOption & DelayConditions & { readonly delay?: unknown }

/** Checks the fields of a delayed message's name. The message that was sent may stand for its name. */
export const nameFieldsProblem = (name: NamedDelay): RingMQError | undefined =>
  'value' in name ? undefined : optionsProblem(name, ['topic', 'delayName'])

/** @throws RingMQError  INVALID_ARGUMENT */
export function checkedCancellation ({ cancelDelayed: named, key, delay }: Message): ImmediateCondition {
  if (typeof named !== 'object' || named === null) {
    throw invalidArgument('cancelDelayed', named, "a topic and a name: { topic: 'orders', delayName: 'expiry-17' }")
  }
  const { topic, delayName: target } = named
  const problem = topicProblem(topic) ?? keyProblem('cancelDelayed.delayName', target) ?? nameFieldsProblem(named)
  if (problem !== undefined) throw problem
  if (delay !== undefined) {
    throw new RingMQError('INVALID_ARGUMENT', 'cancelDelayed acts at once, so it needs a message without a delay')
  }
  return { topic, target, action: ConditionAction.cancel, key: copyOf(key), index: -1 }
}

/**
 * Returns the condition of a message without a delay, and the field that states it.
 * @throws RingMQError  INVALID_ARGUMENT
 */
export function conditionOf (message: Message): [ImmediateCondition, fields: string[]] | undefined {
  if (message.cancelDelayed !== undefined) return [checkedCancellation(message), ['cancelDelayed']]
  const name = message.cancel === undefined ? 'release' : 'cancel'
  const { topic, key, [name]: target } = message
  // A consumed message that is sent on may have a method of this name.
  if (target === undefined || (typeof target === 'function' && 'offset' in message)) return undefined
  const problem = keyProblem(name, target)
  if (problem !== undefined) throw problem
  return [{ topic, target, action: ConditionAction[name], key: copyOf(key), index: -1 }, [name]]
}

const copyOf = (key: Bytes | null | undefined): Bytes | null | undefined =>
  typeof key === 'object' && key !== null && ArrayBuffer.isView(key) ? Buffer.from(key) : key
