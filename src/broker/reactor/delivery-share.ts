/** Decides which client requests take priority over a thread's deliveries of pending messages. */
import { type ClientLoad, TurnShare, yieldingBudget } from '../../actors/partition/pending/turn-share.ts'
import { apiIndex, type ThreadCounters, countersByThread, metrics } from '../../runtime/metrics/metrics.ts'
import { apis } from '../../protocol/apis.ts'
import type { ThreadContext } from '../../runtime/program.ts'
import type { ReactorInit } from '../actor-specs.ts'

/**
 * Returns the thread's budget for delivering pending messages. The budget shrinks while clients send requests to any
 * thread, because one message may pass through several threads. Fetches are ignored, because deliveries cause them.
 * Consumers of other topics are still protected, because their producers' requests shrink the budget.
 */
export function deliveryShare ({ init, system, thread }: ThreadContext<ReactorInit>): TurnShare {
  const allCounters = countersByThread(init.metrics)
  const own = allCounters[1 + thread]!
  const measure = (): ClientLoad => ({
    brokerRequests: allCounters.reduce((sum, counters) => sum + requestsIn(counters), 0),
    threadRequests: requestsIn(own),
    threadBytes: own.at(metrics.appendedBytes)
  })
  return new TurnShare(() => system.turn, yieldingBudget(measure, () => system.now))
}

const consuming = [apis.fetch, apis.shareFetch, apis.shareAcknowledge].map(({ key }) => apiIndex(key))

const requestsIn = (counters: ThreadCounters): number =>
  counters.sum(metrics.requests) + counters.sum(metrics.jobCommands) -
  consuming.reduce((sum, index) => sum + counters.at(metrics.requests, index), 0)
