/** Reads topics as a member of a group, and processes each message at least once. */
import { allowedDuration, type CallOptions, type Duration, durationMs } from '../arguments.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { BeginWork, Reading } from './reading.ts'
import { checkCall, type ConsumerOptions, loopOptions, requireWhole } from './consumer-options.ts'
import type { Runs } from '../runs.ts'
import { Deserializer } from './deserializers.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import { GroupConsumer } from './group-consumer.ts'
import { iterate, type Steps } from '../reader/iterate.ts'
import { LoopBacklog } from '../reader/loop-backlog.ts'
import type { ConsumedMessage } from './consumed-message.ts'
import { type LoopBatch, LoopWork, MessageLoop } from './message-loop.ts'
import type { MessageWorker } from './ordered-work.ts'
import { overOf } from './partition-handlers.ts'
import type { OpenClient } from '../open-client.ts'
import { BatchSize } from './batches/batch-size.ts'
import type { BatchHandler } from './batches/batch-work.ts'
import { notDone, type Offer, Pull } from './pull.ts'
import { startProgramTimer } from '../timers.ts'
import { traced } from '../tracing/tracing.ts'

/** Options of `consumer.forEach`. */
export interface EachOptions extends CallOptions {
  /** The maximum number of messages that are processed concurrently; 1 by default. */
  readonly concurrency?: number | undefined
  /**
   * Which messages are processed in order: all messages of a partition (the default), or only those of a partition that
   * have the same key.
   */
  readonly orderBy?: 'partition' | 'key' | undefined
}

interface Polled<Key, Value> {
  readonly raw: readonly ConsumedMessage[]
  readonly typed: ReadonlyArray<ConsumedMessage<Key, Value>>
}

/**
 * Reads topics as a member of a consumer group, in one of four ways: {@link run}, {@link forEach}, `for await`, or
 * {@link poll}.
 *
 * Every failure is a `RingMQError`, except for errors that the handler throws.
 */
export class Consumer<Key = Buffer, Value = Buffer> extends GroupConsumer
  implements AsyncIterable<ConsumedMessage<Key, Value>>
{
  readonly #deserializer: Deserializer<Key, Value>
  #polled: Pull<Polled<Key, Value>> | undefined

  /** Get an instance from `client.consumer()`. @internal */
  constructor (options: ConsumerOptions<Key, Value>, clientRuns: Runs, load: () => Promise<OpenClient>) {
    const loop = loopOptions(options, ['isolation', 'commit', 'commitInBackground'], options?.isolation)
    const { commit = 'auto', commitInBackground = false } = options
    if (commit !== 'auto' && commit !== 'manual') throw invalidArgument('commit', commit, 'auto or manual')
    if (typeof commitInBackground !== 'boolean' || (commitInBackground && commit === 'manual')) {
      throw invalidArgument('commitInBackground', commitInBackground, 'false, or true with automatic commits')
    }
    super({ ...loop, commits: commit === 'auto', commitsInBackground: commitInBackground }, clientRuns, load)
    this.#deserializer = new Deserializer(options, loop.onError)
  }

  /**
   * Calls the handler with batches of messages until the signal is aborted, or the client or this consumer is closed. A
   * running handler is allowed to finish. Offsets are committed after the handler succeeds, so a batch that fails or is
   * interrupted by a crash is processed again.
   *
   * @example await consumer.run(async messages => { for (const { key, value } of messages) await store(key, value) })
   */
  async run (work: BatchHandler<Key, Value>, options: CallOptions = {}): Promise<void> {
    checkCall(work, options)
    const size = this.#batchSize()
    await this.consume(options, async ({ consume, works, router }, signals) => {
      const handlerOf = ({ over }: Reading): BatchHandler =>
        traced<BatchHandler>(
          this.options.group,
          (raw, context) => this.#withBatch(raw, over, typed => work(typed, context)),
          router.cluster
        )
      await consume(
        this.options,
        reading => new works.BatchWork(reading, this.options, size, handlerOf(reading)),
        signals
      )
    })
  }

  /**
   * Calls the handler for each message, up to `concurrency` at a time, until the signal is aborted, or the client or
   * this consumer is closed. A failed message is retried, and blocks the messages that must stay in order with it.
   * Offsets are committed up to the first unfinished message. Once the consumer is about `maxMessages` messages past an
   * unfinished one, the whole partition waits for it, even with `orderBy: 'key'`.
   *
   * @example await consumer.forEach(async ({ value }) => await sendMail(value), { concurrency: 20, orderBy: 'key' })
   */
  async forEach (work: MessageWorker<Key, Value>, options: EachOptions = {}): Promise<void> {
    checkCall(work, options, ['concurrency', 'orderBy'])
    const { concurrency = 1, orderBy = 'partition' } = options
    requireWhole('concurrency', concurrency, 1)
    if (orderBy !== 'partition' && orderBy !== 'key') throw invalidArgument('orderBy', orderBy, 'partition or key')
    const order = { ...this.options, concurrency, orderBy }
    await this.consume(options, async ({ consume, works, router }, signals) => {
      const tracedWork = traced<MessageWorker>(
        this.options.group,
        this.#deserializer.before(work, overOf),
        router.cluster
      )
      await consume(this.options, reading => new works.OrderedWork(reading, order, tracedWork), signals)
    })
  }

  /**
   * Yields messages one by one. A message counts as processed when the loop requests the next one, so the last message
   * before a `break` or an error is redelivered.
   *
   * @example for await (const { key, value } of consumer) await store(key, value)
   */
  [Symbol.asyncIterator] (): AsyncIterableIterator<ConsumedMessage<Key, Value>, undefined> {
    const pull = this.#pull<LoopBatch>(
      this.options.rebalanceMs,
      ({ batch }) => batch.messages,
      offer => reading => new LoopWork(reading, offer),
      () => loop
    )
    const loop: MessageLoop = new MessageLoop(pull)
    const steps: Steps<ConsumedMessage> = {
      ready: () => loop.ready(),
      next: async () => await loop.next(),
      hold: async (_message, deferred) => await loop.hold(deferred),
      leave: async () => await pull.leave()
    }
    return iterate(steps, message => this.#deserializer.one(message))
  }

  /**
   * Returns the available messages, or waits for some. After the timeout it returns an empty list. The messages count
   * as processed at the next call. The first call joins the group, and {@link close} leaves it.
   *
   * @example for (const { value } of await consumer.poll('1s')) await store(value)
   */
  async poll (timeout: Duration): Promise<ReadonlyArray<ConsumedMessage<Key, Value>>> {
    const timeoutMs = durationMs(timeout)
    if (timeoutMs === undefined) throw invalidArgument('timeout', timeout, allowedDuration)
    const polled = this.#polled ??= this.#pull(0, ({ raw }) => raw, (offer, { works }) => {
      const size = this.#batchSize()
      return reading =>
        new works.BatchWork(
          reading,
          this.options,
          size,
          raw => this.#withBatch(raw, reading.over, typed => offer({ raw, typed }, reading.over))
        )
    })
    const timedOut = new AbortController()
    const cancel = startProgramTimer(timeoutMs, () => timedOut.abort())
    try {
      return (await polled.take(timedOut.signal))?.typed ?? []
    } finally {
      cancel()
      if (polled.hasEnded) this.#polled = undefined // the next call starts a new loop
    }
  }

  /**
   * Commits the group's offset in a partition, regardless of the `commit` option. If the topic was recreated and this
   * consumer has reached `offset` only in the old topic, nothing is committed and `onError` is called.
   *
   * The commit covers all earlier messages. With `orderBy: 'key'`, some of those may be unfinished. It then goes only
   * as far as the first of them, and the consumer commits the rest as they finish.
   *
   * @param offset  the offset of the next message to process, which is the last processed offset plus 1
   * @throws RingMQError  NOT_ASSIGNED if the partition now belongs to another consumer, which starts at the last commit
   *
   * @example await consumer.commitOffset('orders', 0, message.offset + 1)
   */
  async commitOffset (topic: string, partition: number, offset: number): Promise<void> {
    requireWhole('offset', offset, 0)
    const { offsets } = this.assignmentOf(topic, partition)
    const next = { topic, partition, offset }
    if (!this.options.control.recreated.isOld(next)) return await offsets.commitForProgram([next])
    const message = `offset ${offset} was not committed, because topic ${topic} was deleted and recreated, ` +
      `or restored, and this consumer has not read that far in its new partition ${partition}`
    this.options.onError(new RingMQError('UNKNOWN_TOPIC_ID', message))
  }

  /** Passes a deserialized batch to `use`, unless the signal ends a wait for a deserializer. */
  #withBatch (
    raw: readonly ConsumedMessage[],
    until: AbortSignal,
    use: (typed: Polled<Key, Value>['typed']) => unknown
  ): unknown {
    return this.#deserializer.all(raw, until, typed => typed.length < raw.length ? notDone : use(typed))
  }

  #batchSize (): BatchSize {
    const { messagesMax, sessionMs, rebalanceMs } = this.options
    return new BatchSize(messagesMax, Math.min(sessionMs, rebalanceMs))
  }

  /**
   * @param graceMs  how long a `close` without a timeout waits for the program to finish its current messages
   * @param loopOf  returns the loop, if the program gets the messages of a value one by one
   */
  #pull<T> (
    graceMs: number,
    messagesOf: (value: T) => readonly ConsumedMessage[],
    begin: (offer: Offer<T>, client: OpenClient) => BeginWork,
    loopOf?: () => MessageLoop
  ): Pull<T> {
    let cluster: Cluster | undefined
    let reading: Reading | undefined
    let taken: readonly ConsumedMessage[] = []
    const backlog = new LoopBacklog()
    const iteration = (): unknown => loopOf === undefined ? pull.iteration : loopOf().current
    const isInBacklog = (): boolean => {
      if (iteration() === undefined) return false
      const work = loopOf?.().sample() ?? { taken, isConverting: false }
      return backlog.includes({ ...work, cluster: cluster!, iteration: iteration(), sources: reading!.feed.sources })
    }
    const pull: Pull<T> = new Pull(
      async (offer, signal) => {
        const pulled = { graceMs, end: () => pull.end(), iteration, isInBacklog }
        await this.consume({ signal, pulled }, async (client, signals) => {
          cluster = client.router.cluster
          const beginWork = begin(offer, client)
          await client.consume(this.options, next => beginWork(reading = next), signals)
        })
      },
      async (value, done) =>
        await traced(this.options.group, async (_messages: readonly ConsumedMessage[]) => await done(), cluster)(
          taken = messagesOf(value)
        )
    )
    return pull
  }
}
