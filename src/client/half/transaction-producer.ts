/**
 * The public API for half messages, which are delivered if and only if an external transaction commits, such as one in
 * a database. The constructor loads the implementation.
 *
 * ```
 *  half message stored -> executeLocalTransaction -> commit: delivered; rollback: dropped
 *                                  \-> unknown, crash or outage -> any producer of the group: checkLocalTransaction
 * ```
 */
import { isDeepStrictEqual } from 'node:util'
import { cryptoRandom, uuidHex } from '../../base/prng.ts'
import {
  allowedDuration,
  type CallOptions,
  type Duration,
  durationMs,
  optionsProblem,
  type ProduceMessage,
  requireKnownOptions,
  requireObject,
  requireTopics,
  unlessAborted,
  withPlainHeaders
} from '../arguments.ts'
import type { DelayedMessage } from '../delayed/delayed-message.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import { parseMessageId } from '../delayed/message-id.ts'
import { withoutInheritedId } from '../producer/message-ids.ts'
import { messageToSendProblem, produceFields } from '../producer/message-to-send.ts'
import type { CheckOptions } from './transaction-checks.ts'
import type { TransactionParts } from './transaction-parts.ts'
import { type CheckedMessage, type Decision, TransactionState } from './transaction-state.ts'
import { copyMessage } from '../producer/copy-message.ts'

/** The state of a half message after a commit or rollback. */
export type DecidedMessage = Pick<DelayedMessage, 'id' | 'topic' | 'partition' | 'state' | 'deliveredOffset'>

/** The callbacks that run your local transactions and report their outcomes. */
export interface TransactionListener {
  /**
   * Runs the local transaction that belongs to a message. If it throws, the outcome is unknown, and the broker later
   * asks a producer of the group for it through `checkLocalTransaction`.
   * @param messageId  the id of the half message, which is already stored
   * @param message    the message as it was sent
   */
  executeLocalTransaction(
    transactionId: string,
    messageId: string,
    message: ProduceMessage
  ): TransactionState | Promise<TransactionState>
  /**
   * Reports the outcome of a transaction whose decision is overdue, for example after a crash. The broker may ask any
   * producer of the group, not only the one that began the transaction, and may ask more than once. If there is no
   * trace of the transaction and it can no longer be running, it did not happen.
   */
  checkLocalTransaction(
    transactionId: string,
    messageId: string,
    message: CheckedMessage
  ): TransactionState | Promise<TransactionState>
}

/** Options of `client.halfMessageProducer()`. */
export interface TransactionOptions {
  /**
   * The name of the producer group, whose members can all report the outcomes of each other's transactions. It may
   * contain letters, digits, dots, underscores and hyphens.
   */
  readonly group: string
  /**
   * The topics that this producer may send to. From the moment it is created, it also answers the broker's checks of
   * undecided transactions in these topics, even if it sends nothing.
   */
  readonly topics: readonly string[]
  /** The callbacks that run local transactions and report their outcomes. */
  readonly listener: TransactionListener
  /**
   * Called when polling the brokers for undecided transactions fails, or `checkLocalTransaction` throws. Both are
   * retried. By default the error is emitted as a process warning.
   */
  readonly onError?: ((error: unknown) => void) | undefined
}

/** Options of `sendTransactional`. */
export interface SendOptions extends CallOptions {
  /** An id that is unique within the group while the transaction is open; random by default. */
  readonly transactionId?: string | undefined
  /**
   * How long the broker waits for a commit or rollback before it asks the producer group for the outcome; the topic's
   * `ringmq.half.timeout.ms` by default.
   */
  readonly checkAfter?: Duration | undefined
}

/** The result of `sendTransactional`. */
export interface TransactionResult {
  readonly transactionId: string
  /** The id of the half message. */
  readonly messageId: string
  /** The state that the listener returned. */
  readonly state: TransactionState
  /**
   * The offset of the delivered message, or null if it was not delivered. It is also null after a `commit` that did not
   * reach the broker, which then checks with the group and delivers the message later.
   */
  readonly offset: number | null
}

const optionNames = ['group', 'topics', 'listener', 'onError'] as const satisfies ReadonlyArray<
  keyof TransactionOptions
>
const sendOptionNames = ['transactionId', 'checkAfter', 'signal'] as const satisfies ReadonlyArray<keyof SendOptions>
const states: readonly unknown[] = Object.values(TransactionState)
const groupPattern = /^[A-Za-z0-9._-]+$/
const nameBytesMax = 255

/**
 * Sends messages that are delivered if and only if an external transaction commits, such as one in a database.
 *
 * Every failure is a `RingMQError`, except for errors that the listener throws.
 */
export class TransactionProducer {
  readonly #options: TransactionOptions
  readonly #parts: Promise<TransactionParts>
  /**
   * The ids of the local transactions that this producer is running. If the broker asks for the outcome of one of them,
   * the producer reports `unknown`.
   */
  readonly #open = new Set<string>()

  /** Get an instance from `client.halfMessageProducer()`. @internal */
  constructor (options: TransactionOptions, load: () => Promise<TransactionParts>) {
    checkOptions(options)
    const { group, topics, listener, onError } = options
    this.#options = { group, topics: [...topics], listener, onError }
    this.#parts = load()
    const check: CheckOptions['check'] = async (transactionId, messageId, message) =>
      await this.#check(transactionId, messageId, message)
    // A failure to load the implementation is ignored here, because the producer's methods report it when called.
    this.#parts.then(async parts => await parts.serveChecks({ ...this.#options, check })).catch(() => {})
  }

  /**
   * Stores a half message, runs the listener's `executeLocalTransaction`, and then commits or rolls back the message.
   *
   * If the broker does not confirm the half message, the call rejects without starting the local transaction. If the
   * listener throws, the call rejects with that error, and the broker checks with the group later.
   *
   * @example
   * const { state } = await producer.sendTransactional(
   *   { topic: 'orders', value: 'paid' },
   *   { transactionId: 'order-17' }
   * )
   */
  async sendTransactional (
    message: ProduceMessage,
    options: SendOptions = {}
  ): Promise<TransactionResult> {
    message = withoutInheritedId(withPlainHeaders(message))
    const { group, topics, listener } = this.#options
    const { transactionId = uuidHex(cryptoRandom), checkAfter, signal } = options
    const problem = messageToSendProblem(message, 'key', produceFields) ?? optionsProblem(options, sendOptionNames)
    if (problem !== undefined) throw problem
    if (!topics.includes(message.topic)) {
      throw invalidArgument(
        'topic',
        message.topic,
        `the topics of this producer (${topics.join(', ')}): it serves checks only for these`
      )
    }
    const name = `${group}/${transactionId}`
    if (typeof transactionId !== 'string' || transactionId === '' || Buffer.byteLength(name) > nameBytesMax) {
      throw invalidArgument(
        'transactionId',
        transactionId,
        `a text that has, with the group, at most ${nameBytesMax} bytes`
      )
    }
    const checkAfterMs = checkAfter === undefined ? undefined : durationMs(checkAfter)
    if (checkAfter !== undefined && checkAfterMs === undefined) {
      throw invalidArgument('checkAfter', checkAfter, allowedDuration)
    }
    if (this.#open.has(transactionId)) {
      throw invalidArgument('transactionId', transactionId, 'an id whose transaction is not running')
    }
    const copy = copyMessage(message)
    this.#open.add(transactionId)
    try {
      const parts = await this.#parts
      // Track the whole call, so that the client's `close` waits until the message is stored, the listener has run and
      // the commit or rollback is sent. The listener can still use the client meanwhile.
      return await parts.handlers.track(async () => {
        const { id: messageId } = await unlessAborted(
          signal,
          async () => await parts.prepare(copy, name, checkAfterMs)
        )
        // The listener gets the caller's own object, unless that no longer holds what was sent.
        const sent = isDeepStrictEqual(copyMessage(message), copy) ? message : copy
        const state = await listener.executeLocalTransaction(transactionId, messageId, sent as ProduceMessage)
        checkState('executeLocalTransaction', state)
        return {
          transactionId,
          messageId,
          state,
          offset: state === 'unknown' ? null : await decide(parts, messageId, state)
        }
      })
    } finally {
      this.#open.delete(transactionId)
    }
  }

  /**
   * Commits a half message, so that consumers get it. The returned state is `delivered` on success, or `rolledBack` if
   * the message had already been rolled back.
   */
  async commit (messageId: string, options?: CallOptions): Promise<DecidedMessage> {
    return await this.#decide(messageId, 'commit', options)
  }

  /**
   * Rolls back a half message, which drops it. The returned state is `rolledBack` on success, or `delivered` if the
   * message had already been committed.
   */
  async rollback (messageId: string, options?: CallOptions): Promise<DecidedMessage> {
    return await this.#decide(messageId, 'rollback', options)
  }

  async #decide (messageId: string, decision: Decision, options: CallOptions | undefined): Promise<DecidedMessage> {
    if (parseMessageId(messageId) === undefined) {
      throw invalidArgument('messageId', messageId, 'the id of a half message, such as 4f1c22ab-0-17')
    }
    requireKnownOptions(options, ['signal'])
    return await unlessAborted(options?.signal, async () => await (await this.#parts).decide(messageId, decision))
  }

  async #check (transactionId: string, messageId: string, message: CheckedMessage): Promise<TransactionState> {
    if (this.#open.has(transactionId)) return 'unknown'
    const state = await this.#options.listener.checkLocalTransaction(transactionId, messageId, message)
    checkState('checkLocalTransaction', state)
    return state
  }
}

/**
 * Commits or rolls back, and returns the delivered offset, or null if there is none or the broker was unreachable.
 * @throws RingMQError  DECIDED_OTHERWISE if the opposite decision was made earlier
 */
async function decide (parts: TransactionParts, messageId: string, decision: Decision): Promise<number | null> {
  let decided: DelayedMessage
  try {
    decided = await parts.decide(messageId, decision)
  } catch (error) {
    if (error instanceof RingMQError && (error.canRetry || error.code === 'CLOSED')) return null
    throw error
  }
  const { state, deliveredOffset } = decided
  if (state !== (decision === 'commit' ? 'rolledBack' : 'delivered')) return deliveredOffset
  throw new RingMQError(
    'DECIDED_OTHERWISE',
    decision === 'commit'
      ? `message ${messageId} was rolled back before its transaction was committed, by a check or an operator`
      : `message ${messageId} was sent before its transaction was rolled back, by a check or an operator`
  )
}

function checkState (source: string, state: unknown): void {
  if (!states.includes(state)) throw invalidArgument(source, state, `to return one of ${states.join(', ')}`)
}

function checkOptions (options: TransactionOptions): void {
  requireObject('options', options, "{ group: 'shop', topics: ['orders'], listener }")
  requireKnownOptions(options, optionNames)
  const { group, topics, listener, onError } = options
  if (onError != null && typeof onError !== 'function') throw invalidArgument('onError', onError, 'a function')
  if (typeof group !== 'string' || !groupPattern.test(group) || group.length >= nameBytesMax) {
    throw invalidArgument('group', group, 'a name of letters, digits, dot, underscore and hyphen')
  }
  requireTopics(topics)
  if (typeof listener?.executeLocalTransaction !== 'function' || typeof listener.checkLocalTransaction !== 'function') {
    throw invalidArgument(
      'listener',
      listener,
      'an object with the functions executeLocalTransaction and checkLocalTransaction'
    )
  }
}
