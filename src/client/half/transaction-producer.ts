/**
 * Messages that are sent exactly if a transaction elsewhere, such as one of a database, is committed. This is what programs use; the modules
 * that do the work are loaded when it is made.
 *
 * ```
 *  half message stored -> executeLocalTransaction -> commit: consumers get it; rollback: nobody does
 *                                  \-> unknown, a crash, no connection -> some producer of the group: checkLocalTransaction
 * ```
 */
import { cryptoRandom, uuidHex } from '../../base/prng.ts'
import {
  allowedDuration,
  type Bytes,
  type CallOptions,
  type Duration,
  durationMs,
  type HeaderValue,
  optionsProblem,
  type ProduceMessage,
  requireObject,
  requireTopics,
  unlessAborted
} from '../arguments.ts'
import type { DelayedMessage } from '../delayed/delayed-message.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import { parseMessageId } from '../delayed/message-id.ts'
import { messageToSendProblem, produceFields } from '../producer/message-to-send.ts'
import type { CheckOptions } from './transaction-checks.ts'
import type { TransactionParts } from './transaction-parts.ts'
import { type CheckedMessage, type Decision, TransactionState } from './transaction-state.ts'

/** What became of a half message. */
export type DecidedMessage = Pick<DelayedMessage, 'id' | 'topic' | 'partition' | 'state' | 'deliveredOffset'>

/** The part of the program that runs transactions, and knows what became of them. */
export interface TransactionListener {
  /**
   * Does what the message tells of. If it throws, nobody knows whether it was done, and the group is asked later.
   * @param messageId  of the half message, which is stored
   * @param message    as it was sent. A program that sends lists as headers declares it with `HeaderValue`
   */
  executeLocalTransaction(
    transactionId: string,
    messageId: string,
    message: ProduceMessage
  ): TransactionState | Promise<TransactionState>
  /**
   * Says what became of a transaction whose decision is late, as after a crash. Any producer of the group may be asked, not just the one that
   * began it, and more than once. A transaction of which nothing is found did not happen, if it cannot be running any more.
   */
  checkLocalTransaction(
    transactionId: string,
    messageId: string,
    message: CheckedMessage
  ): TransactionState | Promise<TransactionState>
}

/** Options of `client.transactionProducer()`. */
export interface TransactionOptions {
  /** All producers that can say what became of each other's transactions: letters, digits, dot, underscore and hyphen. */
  readonly group: string
  /** Where messages are sent to, and for which this producer answers checks: from its start on, whatever it sends. */
  readonly topics: readonly string[]
  /** Runs the transactions, and says what became of them. */
  readonly listener: TransactionListener
  /** Called when the group could not be asked, or a check has failed; by default the process gets a warning. All is tried again. */
  readonly onError?: ((error: unknown) => void) | undefined
}

/** Options of `transactionProducer.sendTransactional`. */
export interface SendOptions extends CallOptions {
  /** Unique in the group while the transaction is open; a random one by default. */
  readonly transactionId?: string | undefined
  /** When the group is asked if there is no decision until then; by default the topic says so (`ringmq.half.timeout.ms`). */
  readonly checkAfter?: Duration | undefined
}

/** What `transactionProducer.sendTransactional` returns. */
export interface TransactionResult {
  readonly transactionId: string
  /** The id of the half message. */
  readonly messageId: string
  /** What the listener said. */
  readonly state: TransactionState
  /** Where consumers find the message. With `commit` it is null if the broker could not be told: then it asks the group, and delivers it later. */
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
 * Sends messages exactly if a transaction elsewhere, such as one of a database, is committed.
 *
 * Every failure is a `RingMQError`, but what the listener throws.
 */
export class TransactionProducer {
  readonly #options: TransactionOptions
  readonly #parts: Promise<TransactionParts>
  /** Running here: a check of one of these is too early. */
  readonly #open = new Set<string>()

  /** Programs get theirs from `client.transactionProducer()`. @internal */
  constructor (options: TransactionOptions, load: () => Promise<TransactionParts>) {
    checkOptions(options)
    this.#options = options
    this.#parts = load()
    const check: CheckOptions['check'] = async (transactionId, messageId, message) =>
      await this.#check(transactionId, messageId, message)
    this.#parts.then(async parts => await parts.serveChecks({ ...options, check })).catch(() => {}) // calls hear of it
  }

  /**
   * Stores a half message, runs the listener's `executeLocalTransaction`, and sends the message or drops it.
   *
   * It rejects if the half message was not stored for certain: then the transaction was not begun. If the listener throws it rejects with
   * that, and the group is asked later.
   *
   * @example const { state } = await producer.sendTransactional({ topic: 'orders', value: 'paid' }, { transactionId: 'order-17' })
   */
  async sendTransactional (
    message: ProduceMessage<Bytes, Bytes, HeaderValue>,
    options: SendOptions = {}
  ): Promise<TransactionResult> {
    const { group, topics, listener } = this.#options
    const { transactionId = uuidHex(cryptoRandom), checkAfter, signal } = options
    const problem = messageToSendProblem(message, 'key', produceFields) ?? optionsProblem(options, sendOptionNames)
    if (problem !== undefined) throw problem
    if (!topics.includes(message.topic)) {
      throw invalidArgument(
        'topic',
        message.topic,
        `the topics of this producer (${topics.join(', ')}): it answers the checks of no others`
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
    this.#open.add(transactionId)
    try {
      const parts = await this.#parts
      // `close` waits for all three steps, and lets the listener use the client meanwhile.
      return await parts.handlers.track(async () => {
        const { id: messageId } = await unlessAborted(
          signal,
          async () => await parts.prepare(message, name, checkAfterMs)
        )
        const state = await listener.executeLocalTransaction(transactionId, messageId, message as ProduceMessage)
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

  /** Sends a half message. The state in the answer says whether that was possible: `delivered`, or `rolledBack` if it was dropped before. */
  async commit (messageId: string, options?: CallOptions): Promise<DecidedMessage> {
    return await this.#decide(messageId, 'commit', options)
  }

  /** Drops a half message. The state in the answer says whether that was possible: `rolledBack`, or `delivered` if it was sent before. */
  async rollback (messageId: string, options?: CallOptions): Promise<DecidedMessage> {
    return await this.#decide(messageId, 'rollback', options)
  }

  async #decide (messageId: string, decision: Decision, options: CallOptions | undefined): Promise<DecidedMessage> {
    if (parseMessageId(messageId) === undefined) {
      throw invalidArgument('messageId', messageId, 'the id of a half message, such as 4f1c22ab-0-17')
    }
    return await unlessAborted(options?.signal, async () => await (await this.#parts).decide(messageId, decision))
  }

  async #check (transactionId: string, messageId: string, message: CheckedMessage): Promise<TransactionState> {
    if (this.#open.has(transactionId)) return 'unknown'
    const state = await this.#options.listener.checkLocalTransaction(transactionId, messageId, message)
    checkState('checkLocalTransaction', state)
    return state
  }
}

/** Returns the message's offset; null if it has none, or the broker could not be told. @throws RingMQError  it was decided otherwise before */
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
      ? `message ${messageId} was rolled back before its transaction was committed: by the answer to a check, or by an operator`
      : `message ${messageId} was sent before its transaction was rolled back: by the answer to a check, or by an operator`
  )
}

function checkState (source: string, state: unknown): void {
  if (!states.includes(state)) throw invalidArgument(source, state, `to return one of ${states.join(', ')}`)
}

function checkOptions (options: TransactionOptions): void {
  requireObject('options', options, "{ group: 'shop', topics: ['orders'], listener }")
  const problem = optionsProblem(options, optionNames)
  if (problem !== undefined) throw problem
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
