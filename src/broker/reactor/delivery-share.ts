/** Decides which client requests take priority over a thread's deliveries of pending messages. */
import { type ClientLoad, TurnShare, yieldingBudget } from '../../actors/partition/pending/turn-share.ts'
import { apiIndex, type MetricRow, metricRows, metrics } from '../../runtime/metrics/metrics.ts'
import { apis } from '../../protocol/apis.ts'
import type { ThreadContext } from '../../runtime/program.ts'
import type { ReactorInit } from '../actor-specs.ts'

/**
 * Returns the thread's budget for delivering pending messages. The budget shrinks while clients send requests to any
 * thread, because one message may pass through several threads. Fetches are ignored, because deliveries cause them.
 * Consumers of other topics are still protected, because their producers' requests shrink the budget.
 */
export function deliveryShare ({ init, system, thread }: ThreadContext<ReactorInit>): TurnShare {
  const rows = metricRows(init.metrics)
  const own = rows[1 + thread]!
  const measure = (): ClientLoad => ({
    brokerRequests: rows.reduce((sum, row) => sum + requestsIn(row), 0),
    threadRequests: requestsIn(own),
    threadBytes: own.at(metrics.appendedBytes)
  })
  return new TurnShare(() => system.turn, yieldingBudget(measure, () => system.now))
}

const consuming = [apis.fetch, apis.shareFetch, apis.shareAcknowledge].map(({ key }) => apiIndex(key))

const requestsIn = (row: MetricRow): number =>
  row.sum(metrics.requests) + row.sum(metrics.jobCommands) -
  consuming.reduce((sum, index) => sum + row.at(metrics.requests, index), 0)
