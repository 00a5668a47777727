/**
 * Reads topics as a member of a group, and tries messages again that fail, each time later: this is what programs use; the modules that do the work
 * are loaded by the first call.
 */
import { cryptoRandom, uuidHex } from '../../base/prng.ts'
import type { CallOptions } from '../arguments.ts'
import type { WorkContext } from '../consumer/consumer-loop.ts'
import { checkCall, type GroupOptions, loopOptions, requireWhole } from '../consumer/consumer-options.ts'
import type { Runs } from '../runs.ts'
import { Deserializer } from '../consumer/deserializers.ts'
import { invalidArgument } from '../errors/error.ts'
import { GroupConsumer } from '../consumer/group-consumer.ts'
import type { OpenClient } from '../open-client.ts'
import { transactionMsOf } from '../producer/producer-options.ts'
import { traced } from '../tracing/tracing.ts'
import type { RetriedMessage } from './failed-message.ts'
import type { RetriedWork } from './retrying-work.ts'
import { type CheckedPolicy, checkedPolicy, type RetryPolicy } from './retry-policy.ts'

/** Options of `client.retryingConsumer()`. */
export interface RetryingConsumerOptions<Key = Buffer, Value = Buffer>
  extends Omit<GroupOptions<Key, Value>, 'retries'>
{
  /** How often and when a message that failed is tried again. */
  readonly retry?: RetryPolicy | undefined
  /**
   * Names this process, such as `billing-1`: after a crash the next one with this name goes on at once. By default it is random: then the
   * `sessionTimeout` has to pass.
   */
  readonly transactionalId?: string | undefined
}

/** Options of `retryingConsumer.run`. */
export interface RetryingRunOptions extends CallOptions {
  /** Most messages that are worked on at once; 1 by default. Messages of a partition with the same key are worked on in their order. */
  readonly concurrency?: number | undefined
}

/** Of a transaction, which holds only what is stored already in memory. If it takes longer it is aborted, and sent again. */
const transactionMs = 20_000

/**
 * Reads topics together with the others of its group. Messages that fail are tried again later.
 *
 * Every failure of its own is a `RingMQError`. What the work throws lets only its message fail.
 */
export class RetryingConsumer<Key = Buffer, Value = Buffer> extends GroupConsumer {
  readonly #deserializer: Deserializer<Key, Value>
  readonly #policy: CheckedPolicy

  /** Programs get theirs from `client.retryingConsumer()`. @internal */
  constructor (options: RetryingConsumerOptions<Key, Value>, clientRuns: Runs, load: () => Promise<OpenClient>) {
    const loop = loopOptions(options, ['retry', 'transactionalId'])
    if ('retries' in options) {
      throw invalidArgument('retries', options.retries, 'retry: { maxRetries }, for each message')
    }
    const { transactionalId, retry } = options
    transactionMsOf({ transactionalId }) // refuses a wrong id
    super({ ...loop, instanceId: transactionalId ?? null }, clientRuns, load)
    this.#deserializer = new Deserializer(options.deserializers)
    this.#policy = checkedPolicy(retry)
  }

  /**
   * Has each message worked on until the signal, or until the client or this consumer is closed; then the work under way is finished.
   *
   * A message whose work throws is tried again later, and others go on meanwhile. After its last attempt it is a dead letter: see
   * `client.deadLetters()`. A crash can repeat the work of messages that were just done, so it must bear that.
   *
   * @example await consumer.run(async ({ value }) => { await sendMail(value) })
   */
  async run (
    work: (message: RetriedMessage<Key, Value>, context: WorkContext) => void | Promise<void>,
    options: RetryingRunOptions = {}
  ): Promise<void> {
    checkCall(work, options, ['concurrency'])
    const { signal, concurrency = 1 } = options
    requireWhole('concurrency', concurrency, 1)
    const loop = this.options
    const transactions = { transactionalId: loop.instanceId ?? `${loop.group}-${uuidHex(cryptoRandom)}`, transactionMs }
    const typed: RetriedWork = (message, context) => work(this.#deserializer.one(message), context)
    await this.consume({ signal }, async (client, signals) => {
      const { consumeRetrying } = await import('./consume-retrying.ts')
      const tracedWork = traced(loop.group, typed, client.router.cluster)
      await consumeRetrying(
        client,
        { loop, policy: this.#policy, transactions, work: tracedWork, concurrency },
        signals
      )
    })
  }
}
