/**
 * The public API of the consumer that retries failed messages with a back-off. The first call loads the implementation.
 */
import type { CallOptions } from '../arguments.ts'
import type { WorkContext } from '../consumer/reading.ts'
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
import { overOf } from '../consumer/partition-handlers.ts'
import type { OpenClient } from '../open-client.ts'
import { transactionMsOf } from '../producer/producer-options.ts'
import { traced } from '../tracing/tracing.ts'
import { generateTransactionalId } from '../transactions/transactional-id.ts'
import type { RetriedMessage } from './failed-message.ts'
import type { RetriedWork } from './retrying-work.ts'
import { type CheckedPolicy, checkedPolicy, type RetryPolicy } from './retry-policy.ts'

/** Options of `client.retryingConsumer()`. */
export interface RetryingConsumerOptions<Key = Buffer, Value = Buffer> extends GroupOptions<Key, Value> {
  /** How often a failed message is retried before it becomes a dead letter, from 0 to 1,000; 3 by default. */
  readonly retries?: number | undefined
  /** The retry policy, which sets the delays between the attempts of a failed message. */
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

  /** Get an instance from `client.retryingConsumer()`. @internal */
  constructor (options: RetryingConsumerOptions<Key, Value>, clientRuns: Runs, load: () => Promise<OpenClient>) {
    // The user's `retries` option is for messages. For its own failures, the consumer loop keeps the default limit.
    const loop = { ...loopOptions(options, ['retry', 'transactionalId']), retries: defaultRetries }
    const { transactionalId, retry, retries } = options
    transactionMsOf({ transactionalId }) // validates the id
    super({ ...loop, instanceId: transactionalId ?? null }, clientRuns, load)
    this.#deserializer = new Deserializer(options, loop.onError)
    this.#policy = checkedPolicy(retry, retries)
  }

  /**
   * Calls the handler for each message until the signal is aborted, or the client or this consumer is closed. Running
   * handlers are allowed to finish.
   *
   * If the handler throws, the message is retried later while other messages continue. After its last attempt it
   * becomes a dead letter; see `client.deadLetters()`. A crash can cause recently processed messages to be processed
   * again, so the handler must tolerate duplicates.
   *
   * @example await consumer.forEach(({ value }) => sendMail(value))
   */
  async forEach (
    work: (message: RetriedMessage<Key, Value>, context: WorkContext) => unknown,
    options: RetryingRunOptions = {}
  ): Promise<void> {
    checkCall(work, options, ['concurrency'])
    const { signal, concurrency = 1 } = options
    requireWhole('concurrency', concurrency, 1)
    const loop = this.options
    const transactions = { transactionalId: loop.instanceId ?? generateTransactionalId(loop.group), transactionMs }
    await this.consume({ signal }, async (client, signals) => {
      const { consumeRetrying } = await import('./consume-retrying.ts')
      const tracedWork = traced<RetriedWork>(loop.group, this.#deserializer.before(work, overOf), client.router.cluster)
      await consumeRetrying(
        client,
        { loop, policy: this.#policy, transactions, work: tracedWork, concurrency },
        signals
      )
    })
  }

  /** @prefer forEach */
  async run (
    work: (message: RetriedMessage<Key, Value>, context: WorkContext) => void | Promise<void>,
    options?: RetryingRunOptions
  ): Promise<void> {
    await this.forEach(work, options)
  }
}
