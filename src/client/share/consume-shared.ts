/** Wires up the components of a share consumer, and stops them in order. */
import { setMaxListeners } from 'node:events'
import { type MessageRunner, runnerOf } from '../attempts/message-attempt.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { outlastOutage, UncommittedError } from '../consumer/failure-policy.ts'
import { withRole } from '../errors/broker-error.ts'
import { RingMQError } from '../errors/error.ts'
import type { OpenClient } from '../open-client.ts'
import { retryNames } from '../retries/retry-names.ts'
import { lastRequestsMs, type RunSignals } from '../runs.ts'
import { endsWithin, untilAborted } from '../timers.ts'
import { runOutsideSpans } from '../tracing/spans.ts'
import { Acknowledger } from './acknowledger.ts'
import { type FetcherOptions, LeaderFetcher } from './leader-fetcher.ts'
import { LockHolders } from './lock-holders.ts'
import { RetryAllowance } from './retry-allowance.ts'
import { type AttemptHandler, ShareAttempts } from './share-attempts.ts'
import { ShareMember } from './share-member.ts'
import { noLeader, SharePartitions } from './share-partitions.ts'
import {
  clusterFollower,
  type PreparedGroup,
  prepareGroup,
  prepareOnceCreated,
  type ShareOptions
} from './share-setup.ts'
import { ShareWork } from './share-work.ts'
import { Permits } from './permits.ts'

interface RunOptions extends ShareOptions {
  readonly handler: AttemptHandler
  readonly concurrency: number
}

/** How long a stopping consumer waits for a response on which no finished work depends. */
const courtesyMs = 5000

/** Resolves after the stop signal, when the member has left its group. */
export async function consumeShared (client: OpenClient, options: RunOptions, signals: RunSignals): Promise<void> {
  const { stop } = signals
  try {
    const prepared = outlastOutage(async () => await prepareGroup(client.router, options), options.onError, stop)
    const rules = await untilAborted(prepared, stop)
    if (rules !== undefined) await runOutsideSpans(() => new ShareRun(client, options, rules, signals).run())
  } catch (error) {
    throw withRole(error, 'share-consumer')
  }
}

class ShareRun {
  readonly #expired: AbortSignal
  readonly #failed = new AbortController()
  /** Brokers respond in order, so heartbeats and acknowledgements each have their own connections. */
  readonly #heartbeats: Cluster
  readonly #member: ShareMember
  readonly #acknowledger: Acknowledger
  readonly #work: ShareWork
  readonly #runner: MessageRunner
  readonly #fetching: FetcherOptions
  readonly #fetchers = new Map<number, { readonly fetcher: LeaderFetcher, readonly ended: Promise<void> }>()
  readonly #fail = (error: unknown): void => this.#failed.abort(error)

  constructor (client: OpenClient, options: RunOptions, rules: PreparedGroup, signals: RunSignals) {
    const { group, handler, concurrency, onError } = options
    const names = options.topics.map(topic => retryNames(topic, group))
    const topics = names.flatMap(({ topic, retries }) => [topic, retries])
    const stop = AbortSignal.any([signals.stop, this.#failed.signal])
    setMaxListeners(0, stop) // the fetcher of each leader adds a listener
    const cluster = client.router.cluster.apart()
    const partitions = new SharePartitions(cluster, topics, onError)
    const permits = new Permits(concurrency)
    const retries = new RetryAllowance(concurrency)
    const runner = this.#runner = runnerOf(options, rules.policy, signals.expired)
    const attempts = new ShareAttempts(client, names, { ...rules, runner, handler, onError, refuse: signals.refuse })
    this.#expired = signals.expired
    this.#heartbeats = cluster.apart()
    const prepare = clusterFollower(client.router, options)
    this.#member = new ShareMember(this.#heartbeats, group, topics, assigned => partitions.assign(assigned), prepare)
    const holders = new LockHolders(this.#member.name)
    const acknowledger = this.#acknowledger = new Acknowledger(cluster, holders, partitions)
    this.#work = new ShareWork({
      acknowledger,
      attempts,
      holders,
      permits,
      retries,
      concurrency,
      hasTimeLimit: rules.limit !== undefined,
      stop,
      onError,
      fail: this.#fail
    })
    const onAcquired = this.#work.add.bind(this.#work)
    this.#fetching = { cluster, holders, partitions, permits, retries, stop, onAcquired, onError }
    partitions.onChange = () => this.#startFetchers()
    for (const topic of rules.missing) prepareOnceCreated(client.router, options, topic, stop)
  }

  async run (): Promise<void> {
    const { cluster, stop, onError } = this.#fetching
    this.#member.stay(onError, stop).catch(this.#fail)
    // The listener drains, so that the handlers' signals are aborted together with the program's.
    if (!stop.aborted) {
      const drained = new Promise(resolve => stop.addEventListener('abort', () => resolve(this.#work.drain())))
      await untilAborted(drained, this.#expired)
    }
    const left = this.#leave()
    await untilAborted(left, this.#expired)
    // No time is left to await a fetch, which would acquire the messages that this consumer gives back.
    for (const { fetcher } of this.#fetchers.values()) fetcher.disconnect()
    await endsWithin(left, lastRequestsMs)
    cluster.close()
    this.#heartbeats.close()
    await this.#runner.listenersEnded
    this.#failed.signal.throwIfAborted()
  }

  #startFetchers (): void {
    const { partitions, stop } = this.#fetching
    for (const { leader } of partitions.assigned) {
      if (stop.aborted || leader === noLeader || this.#fetchers.has(leader)) continue
      const fetcher = new LeaderFetcher(leader, this.#fetching)
      const ended = fetcher.run().catch(this.#fail).then(() => {
        this.#fetchers.delete(leader)
        this.#startFetchers()
      })
      this.#fetchers.set(leader, { fetcher, ended })
    }
  }

  /** The member leaves last, because a new leader takes acknowledgements only for a group that has members. */
  async #leave (): Promise<void> {
    const { cluster, onError } = this.#fetching
    // A fetch in flight may still acquire messages, which have to be given back too.
    const fetched = endsWithin(Promise.all(this.#fetchers.values().map(({ ended }) => ended)), courtesyMs)
    if (await endsWithin(this.#work.settleAll(), cluster.timeoutMs) && !cluster.closed.aborted) {
      await fetched
      await endsWithin(this.#work.settleAll().then(() => this.#acknowledger.releaseUnknown()), courtesyMs)
    } else {
      onError(new UncommittedError(new RingMQError('TIMEOUT', 'the brokers did not respond', { canRetry: true })))
    }
    await endsWithin(this.#member.leave(), courtesyMs)
  }
}
