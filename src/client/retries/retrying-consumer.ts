/**
 * The public API of the consumer that retries failed messages with a back-off. The first call loads the implementation.
 */
import type { CallOptions, Duration } from '../arguments.ts'
import type { MessageContext } from '../attempts/contexts.ts'
import type { MessageAttempt, TimeLimit } from '../attempts/message-attempt.ts'
import { checkedOnGiveUp, checkedRetries, checkedTimeoutMs, type GiveUpListener } from '../attempts/retry-rules.ts'
import {
  checkCall,
  defaultRetries,
  type GroupOptions,
  loopOptions,
  requireWhole
} from '../consumer/consumer-options.ts'
import type { Runs } from '../runs.ts'
import { Deserializer } from '../consumer/deserializers.ts'
import { GroupConsumer } from '../consumer/group-consumer.ts'
import type { OpenClient } from '../open-client.ts'
import { transactionMsOf } from '../producer/producer-options.ts'
import type { SharedMessage } from '../share/share-handler.ts'
import { traced } from '../tracing/tracing.ts'
import { generateTransactionalId } from '../transactions/transactional-id.ts'
import type { RetriedMessage } from './failed-message.ts'
import type { RetriedWork } from './retrying-work.ts'
import { type CheckedPolicy, checkedPolicy, type MessageBackOff, type RetryPolicy } from './retry-policy.ts'

/** Options of `client.retryingConsumer()`. */
export interface RetryingConsumerOptions<Key = Buffer, Value = Buffer> extends GroupOptions<Key, Value> {
  /** How often a failed message is retried before it becomes a dead letter, from 0 to 1,000; 3 by default. */
  readonly retries?: number | undefined
  /**
   * How long a message waits after its first failure. The delay doubles with each further failure, up to an hour, and
   * jitter adds up to a quarter. A function chooses each delay itself. Without this option, the delay doubles from 2 s
   * to 30 s.
   */
  readonly backOff?: Duration | MessageBackOff | undefined
  /**
   * How long a handler may run; unlimited by default. Its `cutoff` is then aborted, and the attempt has failed.
   * A handler that keeps running is abandoned after the `sessionTimeout` (30 s).
   */
  readonly timeout?: Duration | undefined
  /** Called when a message has become a dead letter. */
  readonly onGiveUp?: GiveUpListener<SharedMessage> | undefined
  /** Where a failed message waits, and the name of the dead-letter topic. */
  readonly retry?: RetryPolicy | undefined
  /**
   * A stable name for this process, such as `billing-1`. After a crash, the next process with this name takes over
   * immediately. By default the id is random, so recovery waits for the `sessionTimeout`.
   */
  readonly transactionalId?: string | undefined
}

/** Options of `retryingConsumer.forEach`. */
export interface RetryingRunOptions extends CallOptions {
  /**
   * The maximum number of messages that are processed concurrently; 1 by default. Messages with the same key in a
   * partition are processed in order.
   */
  readonly concurrency?: number | undefined
}

/**
 * The timeout of the transactions that store failed messages. It can be short, because they call no handler and only
 * write data that is already in memory. A transaction that takes longer is aborted and retried.
 */
const transactionMs = 20_000

/**
 * Reads topics as a member of a consumer group, and retries failed messages later.
 *
 * Every failure of the consumer itself is a `RingMQError`. An error that the handler throws fails only that message.
 */
export class RetryingConsumer<Key = Buffer, Value = Buffer> extends GroupConsumer {
  readonly #deserializer: Deserializer<Key, Value>
  readonly #policy: CheckedPolicy
  readonly #limit: TimeLimit | undefined
  readonly #onGiveUp: GiveUpListener<SharedMessage> | undefined

  /** Get an instance from `client.retryingConsumer()`. @internal */
  constructor (options: RetryingConsumerOptions<Key, Value>, clientRuns: Runs, load: () => Promise<OpenClient>) {
    if (options?.retries === Infinity) checkedRetries('retries', Infinity) // its error says what to use instead
    const names = ['retry', 'backOff', 'timeout', 'onGiveUp', 'transactionalId']
    // The user's `retries` option is for messages. For its own failures, the consumer loop keeps the default limit.
    const loop = { ...loopOptions(options, names), retries: defaultRetries }
    const { transactionalId, retry, timeout } = options
    transactionMsOf({ transactionalId }) // validates the id
    super({ ...loop, instanceId: transactionalId ?? null }, clientRuns, load)
    this.#deserializer = new Deserializer(options, loop.onError)
    this.#policy = checkedPolicy(retry, options)
    this.#onGiveUp = checkedOnGiveUp(options.onGiveUp)
    const timeoutMs = checkedTimeoutMs(timeout)
    // A handler that hangs keeps its key for as long as a consumer that is frozen would.
    this.#limit = timeoutMs === undefined ? undefined : { timeoutMs, graceMs: loop.sessionMs }
  }

  /**
   * Calls the handler for each message until the signal is aborted, or the client or this consumer is closed. Running
   * handlers are allowed to finish.
   *
   * If the handler throws, the message is retried later while other messages continue. After its last attempt or a
   * `PermanentError` it becomes a dead letter; see `client.deadLetters()`. A crash can cause recently processed
   * messages to be processed again, so the handler must tolerate duplicates.
   *
   * @example await consumer.forEach(({ value }) => sendMail(value))
   */
  async forEach (
    work: (message: RetriedMessage<Key, Value>, context: MessageContext) => unknown,
    options: RetryingRunOptions = {}
  ): Promise<void> {
    checkCall(work, options, ['concurrency'])
    const { signal, concurrency = 1 } = options
    requireWhole('concurrency', concurrency, 1)
    const loop = this.options
    const transactions = { transactionalId: loop.instanceId ?? generateTransactionalId(loop.group), transactionMs }
    await this.consume({ signal }, async (client, signals) => {
      const { consumeRetrying } = await import('./consume-retrying.ts')
      const typed = this.#deserializer.before<RetriedMessage, MessageAttempt>(
        (message, attempt) => attempt.run(work, message),
        attempt => attempt.over!
      )
      const tracedWork = traced<RetriedWork>(loop.group, typed, client.router.cluster)
      const rules = { policy: this.#policy, limit: this.#limit, onGiveUp: this.#onGiveUp }
      await consumeRetrying(client, { ...rules, loop, transactions, work: tracedWork, concurrency }, signals)
    })
  }
}
