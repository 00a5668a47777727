/** The public API of the consumer for share groups. The first call loads the implementation. */
import { isRegExp } from '../../base/host/realms.ts'
import { consumerWaitDaysMax } from '../../protocol/domain/dead-letters.ts'
import { type CallOptions, type Duration, requireKnownOptions, requireObject, requireTopics } from '../arguments.ts'
import type { MessageAttempt } from '../attempts/message-attempt.ts'
import {
  checkedBackOff,
  checkedOnGiveUp,
  checkedRetries,
  checkedTimeoutMs,
  type GiveUpListener
} from '../attempts/retry-rules.ts'
import type { Isolation } from '../cluster/isolation.ts'
import { checkCall, loopOptions, requireWhole } from '../consumer/consumer-options.ts'
import { Deserializer, type DeserializerOptions } from '../consumer/deserializers.ts'
import { invalidArgument } from '../errors/error.ts'
import type { OpenClient } from '../open-client.ts'
import type { MessageBackOff } from '../retries/retry-policy.ts'
import { type CloseOptions, Runs } from '../runs.ts'
import { traced } from '../tracing/tracing.ts'
import type { AttemptHandler } from './share-attempts.ts'
import type { SharedMessage, ShareHandler } from './share-handler.ts'
import type { ShareOptions } from './share-setup.ts'

/**
 * Options of `client.shareConsumer()`. The options `orderBy`, `start` and `isolation` are stored as settings of the
 * group, so all its consumers should pass the same values.
 */
export interface ShareConsumerOptions<Key = Buffer, Value = Buffer> extends DeserializerOptions<Key, Value> {
  /** The name of the share group. It cannot also be the name of a consumer group. */
  readonly group: string
  /** The topics to read. */
  readonly topics: readonly string[]
  /**
   * With `key`, a message waits until the earlier messages with its key in its partition are finished. By default the
   * group keeps its setting, which is `none` for a new group. It can change only while the group has no members.
   */
  readonly orderBy?: 'key' | 'none' | undefined
  /**
   * How often a failed message is retried before it becomes a dead letter: 0 to 1,000, or `Infinity`. The default is 3.
   * In a group that is ordered by key it is `Infinity`, because later messages overtake a dead letter. A
   * `PermanentError` is never retried.
   */
  readonly retries?: number | undefined
  /**
   * How long a message waits after its first failure. The delay doubles with each further failure, up to an hour, and
   * jitter adds up to a quarter. A function chooses each delay itself. Without this option, the delay doubles from the
   * group's setting, which is 1 s for a new group, to 30 s.
   */
  readonly backOff?: Duration | MessageBackOff | undefined
  /**
   * How long a handler may run; unlimited by default. Its `cutoff` is then aborted, and the attempt has failed.
   * A handler that keeps running is abandoned 1 s later, or after the lock duration (30 s) in an ordered group.
   */
  readonly timeout?: Duration | undefined
  /** Called when a message has become a dead letter. */
  readonly onGiveUp?: GiveUpListener<SharedMessage> | undefined
  /** Where a new group starts: at the first message (`earliest`, the default), or with new messages (`latest`). */
  readonly start?: 'earliest' | 'latest' | undefined
  /**
   * Which transactional messages the group sees. With `read-committed`, the default, it sees only committed ones. It
   * can change only while the group has no members.
   */
  readonly isolation?: Isolation | undefined
  /**
   * Called with each error that the consumer recovers from, including those of the handler. By default the error is
   * emitted as a process warning.
   */
  readonly onError?: ((error: unknown) => void) | undefined
}

/** Options of `shareConsumer.forEach`. */
export interface ShareRunOptions extends CallOptions {
  /** The maximum number of messages that are processed concurrently; 1 by default. */
  readonly concurrency?: number | undefined
}

const optionNames = [
  'group',
  'topics',
  'orderBy',
  'retries',
  'backOff',
  'timeout',
  'onGiveUp',
  'start',
  'isolation',
  'onError',
  'deserializers'
] as const satisfies ReadonlyArray<keyof ShareConsumerOptions>
const advice = new Map([
  ['retry', 'a share consumer has retries and backOff'],
  ['initialDelay', 'a share consumer has backOff'],
  ['concurrency', 'pass it to forEach']
])

/**
 * Reads topics as a member of a share group, in which any number of consumers take single messages from the same
 * partitions.
 *
 * Every failure of the consumer itself is a `RingMQError`. An error that the handler throws fails only that message.
 */
export class ShareConsumer<Key = Buffer, Value = Buffer> {
  readonly #options: ShareOptions
  readonly #deserializer: Deserializer<Key, Value>
  readonly #runs: Runs
  readonly #load: () => Promise<OpenClient>

  /** Get an instance from `client.shareConsumer()`. @internal */
  constructor (options: ShareConsumerOptions<Key, Value>, clientRuns: Runs, load: () => Promise<OpenClient>) {
    this.#options = checkedOptions(options)
    this.#deserializer = new Deserializer(options, this.#options.onError)
    this.#runs = new Runs('consumer', clientRuns)
    this.#load = load
  }

  /**
   * Calls the handler for each message until the signal is aborted, or the client or this consumer is closed. Running
   * handlers are allowed to finish.
   *
   * A message is finished when the handler returns. If the handler throws, the message is retried later by any consumer
   * of the group. After a crash, the messages in flight are delivered again, so the handler must tolerate duplicates.
   *
   * @throws RingMQError  UNSUPPORTED_VERSION if the brokers are not RingMQ, or INVALID_CONFIG if the group
   *   has members that use another `orderBy` or `isolation`
   * @example
   * await client.shareConsumer({ group: 'mails', topics: ['orders'] }).forEach(({ value }) => sendMail(value))
   */
  async forEach (
    work: ShareHandler<Key, Value>,
    options: ShareRunOptions = {}
  ): Promise<void> {
    checkCall(work, options, ['concurrency'])
    const { signal, concurrency = 1 } = options
    requireWhole('concurrency', concurrency, 1)
    await this.#runs.run(async signals => {
      const [client, { consumeShared }] = await Promise.all([this.#load(), import('./consume-shared.ts')])
      const typed = this.#deserializer.before<SharedMessage, MessageAttempt>(
        (message, attempt) => attempt.run(work, message),
        attempt => attempt.signal
      )
      const handler = traced<AttemptHandler>(this.#options.group, typed, client.router.cluster)
      await consumeShared(client, { ...this.#options, handler, concurrency }, signals)
    }, { signal })
  }

  /** Unlike the `run` of other consumers, it passes one message at a time. @prefer forEach */
  async run (work: ShareHandler<Key, Value>, options: ShareRunOptions = {}): Promise<void> {
    await this.forEach(work, options)
  }

  /**
   * Stops taking messages. It resolves when the running handlers have finished, their messages are acknowledged and the
   * consumer has left its group. It is safe to call it more than once, or from within a handler.
   */
  async close (options?: CloseOptions): Promise<void> {
    await this.#runs.close(options)
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.close()
  }
}

function checkedOptions (options: ShareConsumerOptions<unknown, unknown>): ShareOptions {
  requireObject('options', options, "{ group: 'billing', topics: ['orders'], orderBy: 'key' }")
  requireKnownOptions(options, optionNames, advice)
  const pattern = [options.topics].flat().find(isRegExp)
  if (pattern !== undefined) {
    throw invalidArgument('topics', pattern, 'a list of names, because a share consumer takes no patterns')
  }
  requireTopics(options.topics)
  const { group, topics, start, isolation, onError } = loopOptions(options, optionNames, options.isolation)
  const { orderBy, retries, backOff, timeout } = options
  if (![undefined, 'key', 'none'].includes(orderBy)) throw invalidArgument('orderBy', orderBy, 'key or none')
  if (retries !== undefined && retries !== Infinity) checkedRetries('retries', retries)
  const waits = backOff === undefined ? undefined : checkedBackOff(backOff, consumerWaitDaysMax)
  const timeoutMs = checkedTimeoutMs(timeout)
  const onGiveUp = checkedOnGiveUp(options.onGiveUp)
  return { group, topics, start, isolation, onError, onGiveUp, orderBy, retries, waits, timeoutMs }
}
