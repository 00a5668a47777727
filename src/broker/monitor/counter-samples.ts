/** Turns two readings of the threads' shared counters into rates, percentiles and sizes. */
import type { TopicId } from '../../base/ids.ts'
import { memoryUses } from '../../runtime/metrics/memory-uses.ts'
import {
  archiveProblems,
  loginOutcomes,
  type Metric,
  metricList,
  type ThreadCounters,
  metrics,
  outageCauses
} from '../../runtime/metrics/metrics.ts'
import { topicMetricList, topicMetrics } from '../../runtime/metrics/topic-metrics.ts'
import type { Sample } from './sample.ts'
import { sharedLimitNames } from '../../runtime/metrics/shared-limits.ts'

export interface Counters {
  readonly monotonicMs: number
  /** The values of all metrics, combined over the threads. Each metric's values begin at its `slot`. */
  readonly totals: Float64Array
  /** The values of each topic, in the order of {@link topicMetricList}. */
  readonly topics: ReadonlyMap<TopicId, readonly number[]>
  readonly cpuSeconds: number
}

export type TopicOf = (id: TopicId) => { readonly name: string, readonly holdsDeadLetters: boolean } | undefined

const wordCount = metricList.reduce((sum, { width }) => sum + width, 0)

export function totalsOf (allCounters: readonly ThreadCounters[]): Float64Array {
  const totals = new Float64Array(wordCount)
  for (const counters of allCounters) {
    for (const metric of metricList) {
      for (let index = 0, at = metric.slot; index < metric.width; index++, at++) {
        totals[at] = metric.isMax
          ? Math.max(totals[at]!, counters.at(metric, index))
          : totals[at]! + counters.at(metric, index)
      }
    }
  }
  return totals
}

export function sampleBroker (sample: Sample, before: Counters, after: Counters, wallMs: number): void {
  const seconds = (after.monotonicMs - before.monotonicMs) / 1000
  const gauge = ({ slot }: Metric): number => after.totals[slot]!
  const growth = ({ slot, width }: Metric): Float64Array =>
    after.totals.subarray(slot, slot + width).map((value, index) => value - before.totals[slot + index]!)
  const rate = (metric: Metric): number => growth(metric).reduce((sum, value) => sum + value) / seconds
  const percentile = (metric: Metric, share: number): number => quantile(metric.bounds, growth(metric), share)

  sample.set('broker.messagesIn', rate(metrics.arrivedRecords))
  sample.set('broker.bytesIn', rate(metrics.appendedBytes))
  sample.set('broker.bytesOut', rate(metrics.fetchedMemoryBytes) + rate(metrics.fetchedFileBytes))
  sample.set('broker.requests', rate(metrics.requests))
  sample.set('broker.errors', rate(metrics.errors))
  sample.set('broker.produceP50', percentile(metrics.produceSeconds, 0.5))
  sample.set('broker.produceP99', percentile(metrics.produceSeconds, 0.99))
  sample.set('broker.syncP99', percentile(metrics.syncSeconds, 0.99))
  sample.set('broker.connections', gauge(metrics.connections))
  sample.set('broker.cpu', (after.cpuSeconds - before.cpuSeconds) / seconds)
  sample.set('broker.activeThreads', gauge(metrics.activeThreads))
  sample.set('broker.logBytes', gauge(metrics.logBytes))
  sample.set('broker.leaders', gauge(metrics.leaderPartitions))
  sample.set('broker.pending', gauge(metrics.pendingMessages))
  sample.set('broker.delivered', rate(metrics.pendingDelivered))
  sample.set('broker.overdue', gauge(metrics.pendingOverdueSeconds))
  sample.set('broker.transactions', gauge(metrics.transactionsOpen))
  // These two may have no value, for example if nothing was delivered. Mark them as measured anyway, because an alert
  // on a series that was not measured keeps firing.
  sample.measured('broker.lateP99', 'certificateLeft')
  const late = percentile(metrics.pendingLateSeconds, 0.99)
  if (!Number.isNaN(late)) sample.set('broker.lateP99', late)

  sample.set('diskWait', gauge(metrics.diskWaitSeconds))
  sample.set('memoryFill', gauge(metrics.memoryFillRatio))
  sample.set('memoryFullness', gauge(metrics.memoryFullness))
  for (const [index, use] of memoryUses.entries()) {
    sample.set('memory.use', after.totals[metrics.memoryUseBytes.slot + index]!, use)
  }
  sample.set('clockDifference', gauge(metrics.clockDifferenceSeconds))
  sample.set('crashingActors', gauge(metrics.crashingActors))
  sample.set('quarantined', gauge(metrics.quarantinedPartitions))
  sample.set('damageFound', rate(metrics.damagedSegments))
  sample.set('unrepaired', gauge(metrics.unrepairedSegments))
  sample.set('archiveBacklog', gauge(metrics.archiveBacklogSeconds))
  for (const [index, problem] of archiveProblems.entries()) {
    sample.set(`archiveProblem-${problem}`, after.totals[metrics.archiveProblems.slot + index]!)
  }
  for (const [index, cause] of outageCauses.entries()) {
    sample.set(`archiveOutage-${cause}`, after.totals[metrics.archiveUnavailable.slot + index]!)
  }
  for (const [index, limit] of sharedLimitNames.entries()) {
    sample.set('used.limit', after.totals[metrics.limitUsed.slot + index]!, limit)
  }
  sample.set('evictedGroups', rate(metrics.evictedGroups))
  sample.set('routingFailures', rate(metrics.orderedRoutingFailures))
  sample.set('scheduleOverdue', gauge(metrics.scheduleOverdueSeconds))
  sample.set('suspendedSchedules', gauge(metrics.schedulesSuspended))
  sample.set('missedTicks', gauge(metrics.scheduleMissedTicks))
  sample.set('inDoubt', gauge(metrics.halfMessagesInDoubt))
  sample.set('retentionPaused', gauge(metrics.retentionPaused))
  sample.set('hanging', gauge(metrics.transactionsHanging))
  sample.set('loginsUnavailable', gauge(metrics.loginsUnavailable))
  sample.set('incompleteChains', gauge(metrics.incompleteChains))
  sample.set('invalidFiles', gauge(metrics.securityFilesInvalid))
  sample.set('failedLogins', 60 * growth(metrics.logins)[loginOutcomes.indexOf('rejected')]! / seconds)
  const expiry = gauge(metrics.certificateExpiry)
  if (expiry > 0) sample.set('certificateLeft', expiry - wallMs / 1000)
}

const column = (name: keyof typeof topicMetrics): number => topicMetricList.indexOf(topicMetrics[name])
const [records, bytesIn, bytesOut] = [column('appendedRecords'), column('appendedBytes'), column('fetchedBytes')]
const [arrived, logBytes, pending] = [column('arrivedRecords'), column('logBytes'), column('pendingMessages')]

export function sampleTopics (sample: Sample, before: Counters, after: Counters, topicOf: TopicOf): void {
  const seconds = (after.monotonicMs - before.monotonicMs) / 1000
  sample.measured('deadLetters.topic')
  for (const [id, values] of after.topics) {
    const topic = topicOf(id)
    if (topic === undefined) continue
    const earlier = before.topics.get(id)
    const rate = (at: number): number => Math.max(0, values[at]! - (earlier?.[at] ?? 0)) / seconds
    sample.set('topic.messagesIn', rate(arrived), topic.name)
    sample.set('topic.bytesIn', rate(bytesIn), topic.name)
    sample.set('topic.bytesOut', rate(bytesOut), topic.name)
    sample.set('topic.logBytes', values[logBytes]!, topic.name)
    sample.set('topic.pending', values[pending]!, topic.name)
    if (topic.holdsDeadLetters) sample.set('deadLetters.topic', rate(records), topic.name)
  }
}

/** Estimates a histogram's quantile as Prometheus's `histogram_quantile` does. Returns NaN without observations. */
export function quantile (bounds: readonly number[], counts: Float64Array, share: number): number {
  let rank = share * counts.subarray(0, bounds.length + 1).reduce((sum, count) => sum + count)
  if (rank === 0) return NaN
  for (const [bucket, bound] of bounds.entries()) {
    const lower = bounds[bucket - 1] ?? 0
    if (rank <= counts[bucket]!) return lower + (bound - lower) * rank / counts[bucket]!
    rank -= counts[bucket]!
  }
  return bounds.at(-1)!
}
