/** Wires up the components of a retrying consumer. */
import { type GroupListeners, runnerOf, type TimeLimit } from '../attempts/message-attempt.ts'
import type { ConsumerLoopOptions } from '../consumer/consumer-options.ts'
import { partitionsOf } from '../consumer/assignment.ts'
import { keepRecent } from '../consumer/membership/topic-patterns.ts'
import type { RunSignals } from '../runs.ts'
import { isRetriable } from '../deadlines.ts'
import { withRole } from '../errors/broker-error.ts'
import type { OpenClient } from '../open-client.ts'
import { outlastOutage } from '../consumer/failure-policy.ts'
import { untilAborted } from '../timers.ts'
import type { TransactionSessionOptions } from '../transactions/transaction-session.ts'
import { skipEarlierRetries } from './earlier-retries.ts'
import { FailureStore } from './failure-store.ts'
import { PausedThrows } from './paused-throws.ts'
import { type RetryNames, retryNames } from './retry-names.ts'
import type { CheckedPolicy } from './retry-policy.ts'
import { failureSettings, prepareToRead } from './retry-topics.ts'
import { type RetriedWork, RetryingWork } from './retrying-work.ts'
import { StartMarks } from './start-marks.ts'

export interface RetryingOptions extends Pick<GroupListeners, 'onGiveUp'> {
  /** The loop options. Their topics are those that the program named, without the retry topics. */
  readonly loop: ConsumerLoopOptions
  readonly transactions: TransactionSessionOptions
  readonly policy: CheckedPolicy
  readonly limit: TimeLimit | undefined
  readonly work: RetriedWork
  readonly concurrency: number
}

/** Resolves after the stop signal, when the member has left its group. */
export async function consumeRetrying (
  client: OpenClient,
  { loop, policy, limit, onGiveUp, work, concurrency, ...options }: RetryingOptions,
  signals: RunSignals
): Promise<void> {
  const { router, consume } = client
  const namesOf = (topic: string): RetryNames => retryNames(topic, loop.group, policy.topicSuffix)
  const missing = new Set<string>()
  const prepare = async (topics: readonly string[]): Promise<void> => {
    const names = topics.map(namesOf)
    for (const topic of await prepareToRead(router, names)) if (loop.topics.includes(topic)) missing.add(topic)
    if (loop.start === 'latest') return
    // A failure costs only repeats, so one partition without a leader must not keep the consumer from the others.
    await skipEarlierRetries(router.cluster, loop.group, names, 'classic').catch(error => {
      if (isRetriable(error) && !signals.stop.aborted) loop.onError(error)
    })
  }
  const writer = await untilAborted(
    outlastOutage(
      async () => {
        await prepare(loop.topics)
        const transactions = client.runTransactions(options.transactions, failureSettings)
        // A previous process with this id may have left a transaction open, which blocks fetching the group's offsets.
        // Running an empty transaction aborts it.
        await transactions.run(() => {}, undefined)
        return transactions
      },
      loop.onError,
      signals.stop
    ).catch(error => {
      throw withRole(error, 'retrying-consumer')
    }),
    signals.stop
  )
  if (writer === undefined) return
  const runner = runnerOf({ ...loop, onGiveUp }, policy, signals.expired)
  const shared = {
    runner,
    limit,
    refuse: signals.refuse,
    policy,
    work,
    concurrency,
    messagesMax: loop.messagesMax,
    onError: loop.onError,
    control: loop.control,
    names: new Map<string, RetryNames>(),
    marks: new StartMarks(loop.messagesMax),
    pausedThrows: new PausedThrows(loop.group, policy),
    store: new FailureStore(router, writer, loop.onError, runner)
  }
  const companions = (matched: readonly string[]): string[] => {
    const names = [...loop.topics, ...matched].map(namesOf)
    keepRecent(shared.names, names.flatMap(each => [[each.topic, each], [each.retries, each]] as const))
    loop.control.follow(names.map(({ retries, topic }) => [retries, topic]))
    return names.map(({ retries }) => retries)
  }
  const onRevoked: typeof loop.onRevoked = async topics => {
    for (const partition of partitionsOf(topics)) shared.marks.revoked(partition)
    await loop.onRevoked(topics)
  }
  await consume(
    // The default assignor evens out only the totals, so it could give one member nothing but idle retry partitions.
    // `range` gives each consumer an equal share of each topic, so that none is left with only retry topics.
    { ...loop, missing: [...missing], prepare, companions, retriesOf: loop.group, onRevoked, assignor: 'range' },
    reading => new RetryingWork(reading, shared),
    signals
  ).finally(() => runner.listenersEnded)
}
