/**
 * Renders GET /metrics: the counters of all threads as Prometheus text. This is the only module that uses prom-client.
 * It is loaded with the first page, so a broker that is never scraped does not pay for it.
 */
import type { Registry as PromRegistry } from 'prom-client'
import {
  type Metric,
  type ThreadCounters,
  metricList,
  countersByThread,
  metrics
} from '../../runtime/metrics/metrics.ts'
import { residentBytes } from '../../runtime/metrics/resident-memory.ts'
import { topicMetricList, topicMetrics } from '../../runtime/metrics/topic-metrics.ts'
import type { OwnPartitions } from '../gateway/cluster-status.ts'
import type { Gauge } from '../../protocol/domain/series.ts'
import { groupLines, type GroupLags } from './group-lines.ts'
import { gaugeLines } from './metric-text.ts'
import { type ShownTubes, tubeLines } from './tube-lines.ts'

interface Sample {
  readonly labels: Record<string, string | number>
  readonly value: number
  readonly metricName?: string
}

/** The data that the page shows besides the counters of the threads. */
export interface BrokerFacts {
  readonly version: string
  readonly isController: boolean
  readonly knowsController: boolean
  readonly lastBackupMs?: number | undefined
  readonly partitions: OwnPartitions & { readonly offline: number }
  /** As /ready counts them. The threads count only the replicas that are behind by their own judgement. */
  readonly replicasBehind: number
  /** The values of each topic by its name, in the order of {@link topicMetricList}. */
  readonly topics: ReadonlyMap<string, readonly number[]>
  /**
   * For each topic with ordered messages, the number of slots (hash buckets of message groups) in each partition. Only
   * the active controller reports them, because all brokers have the same numbers.
   */
  readonly slots: ReadonlyMap<string, readonly number[]>
  /** The lag of the consumer groups that this broker coordinates; undefined if it is unavailable or disabled. */
  readonly groups: GroupLags | undefined
  /** The tubes of the job queue, if this broker leads it; undefined if they are unavailable or disabled. */
  readonly tubes: ShownTubes | undefined
  readonly deadLetterTopics: readonly string[]
  /** The gauges from the latest sample taken for the metrics history and the alerts; empty if those are off. */
  readonly sampled: readonly Gauge[]
}

/** Maps numeric label values, such as API keys, to names. An unnamed value is shown only if its count is not 0. */
type LabelNames = Readonly<Record<string, (value: number) => string | undefined>>

export interface MetricsPage {
  readonly contentType: string
  readonly text: string
}

/**
 * Returns the current metrics. `ringmq_NAME` is the sum over all threads. For a per-thread metric, `ringmq_thread_NAME`
 * has each thread's value under the label `thread` (`main`, then the reactors from 0). Labelled counters start at zero,
 * so that monitoring sees their first increase.
 */
export async function metricsPage (
  shared: SharedArrayBuffer,
  names: LabelNames,
  facts: BrokerFacts
): Promise<MetricsPage> {
  // The package's entry loads 88 modules, which would stop this thread's partitions for a tenth of a second.
  // @ts-expect-error This file has no types. It is also no public entry, so package.json pins the version.
  const Registry: new() => PromRegistry = (await import('prom-client/lib/registry.js')).default
  const registry = new Registry()
  const add = (name: string, type: string, help: string, values: readonly Sample[]): void => {
    // prom-client's counters cannot be set to a value, so register a plain object; a name and `get` are enough.
    const metric = {
      name,
      type,
      help,
      values,
      aggregator: 'sum',
      get: async () => ({ name, type, help, values, aggregator: 'sum' })
    }
    registry.registerMetric(metric as unknown as Parameters<typeof registry.registerMetric>[0])
  }
  const addGauge = (name: string, help: string, value: number): void => add(name, 'gauge', help, single(value))
  const allCounters = countersByThread(shared)
  for (const metric of metricList) {
    const name = `ringmq_${metric.name}`
    const samples = metric.kind === 'histogram'
      ? histogramSamples(metric, name, allCounters)
      : sumSamples(metric, allCounters, names)
    const isReadiness = metric === metrics.catchingUpReplicas
    add(name, metric.kind, metric.help, isReadiness ? single(facts.replicasBehind) : samples)
    if (metric.perThread) {
      add(`ringmq_thread_${metric.name}`, metric.kind, `${metric.help}, by thread`, threadSamples(metric, allCounters))
    }
  }
  const { version, isController, partitions, topics, slots, groups, tubes } = facts
  add('ringmq_build_info', 'gauge', 'Always 1; the label gives the version', [{
    labels: { version },
    value: 1
  }])
  addGauge('ringmq_active_controller', 'Whether this broker is the active controller', Number(isController))
  addGauge('ringmq_controller_known', 'Whether this broker knows an active controller', Number(facts.knowsController))
  addGauge(
    'ringmq_last_backup_timestamp_seconds',
    "Time of the cluster's newest backup, or 0 if it has none",
    (facts.lastBackupMs ?? 0) / 1000
  )
  addGauge('ringmq_offline_partitions', 'Partitions of the whole cluster that have no leader', partitions.offline)
  addGauge(
    'ringmq_leaderless_partitions',
    'Partitions with a replica on this broker that have no leader',
    partitions.leaderless
  )
  addGauge(
    'ringmq_under_replicated_partitions',
    'Partitions led here that have a replica out of sync. Those without a leader count as offline instead',
    partitions.underReplicated
  )
  for (const [index, { kind, name, help }] of topicMetricList.entries()) {
    add(
      `ringmq_${name}`,
      kind,
      help,
      [...topics].map(([topic, values]) => ({ labels: { topic }, value: values[index]! }))
    )
  }
  const records = topicMetricList.indexOf(topicMetrics.appendedRecords)
  add(
    'ringmq_dead_letters_total',
    'counter',
    'Dead letters appended by leaders on this broker, by their topic',
    facts.deadLetterTopics.filter(topic => topics.has(topic))
      .map(topic => ({ labels: { topic }, value: topics.get(topic)![records]! }))
  )
  add(
    'ringmq_ordered_slots',
    'gauge',
    "How many of a topic's 4096 hash slots for message groups the partition has; served by the active controller",
    [...slots].flatMap(([topic, counts]) => counts.map((value, partition) => ({ labels: { topic, partition }, value })))
  )
  const { user, system } = process.cpuUsage()
  add('process_cpu_user_seconds_total', 'counter', 'User CPU time of the process', single(user / 1e6))
  add('process_cpu_system_seconds_total', 'counter', 'System CPU time of the process', single(system / 1e6))
  addGauge('process_resident_memory_bytes', 'Resident memory of the process', residentBytes())
  addGauge('process_uptime_seconds', 'Time since the process started', process.uptime())
  return {
    contentType: registry.contentType,
    text: await registry.metrics() + (groups === undefined ? '' : groupLines(groups)) +
      (tubes === undefined ? '' : tubeLines(tubes)) + facts.sampled.map(gaugeLines).join('')
  }
}

/** Returns the only sample of a metric without labels. */
const single = (value: number): Sample[] => [{ labels: {}, value }]

const sum = (metric: Metric, allCounters: readonly ThreadCounters[], index: number): number =>
  allCounters.reduce((total, counters) => total + counters.at(metric, index), 0)

function sumSamples (metric: Metric, allCounters: readonly ThreadCounters[], names: LabelNames): Sample[] {
  const { label } = metric
  const valueAt = (index: number): number =>
    metric.isMax
      ? Math.max(...allCounters.map(counters => counters.at(metric, index)))
      : sum(metric, allCounters, index)
  if (label === undefined) return single(valueAt(0))
  return label.values.flatMap((text, index) => {
    const name = label.name in names ? names[label.name]!(Number(text)) : text
    const value = valueAt(index)
    return name === undefined && value === 0 ? [] : [{ labels: { [label.name]: name ?? text }, value }]
  })
}

function threadSamples (metric: Metric, allCounters: readonly ThreadCounters[]): Sample[] {
  return allCounters.map((counters, index) => ({
    labels: { thread: index === 0 ? 'main' : String(index - 1) },
    value: counters.at(metric)
  }))
}

function histogramSamples (metric: Metric, name: string, allCounters: readonly ThreadCounters[]): Sample[] {
  const samples: Sample[] = []
  let count = 0
  for (let bucket = 0; bucket <= metric.bounds.length; bucket++) {
    count += sum(metric, allCounters, bucket)
    samples.push({ metricName: `${name}_bucket`, labels: { le: metric.bounds[bucket] ?? '+Inf' }, value: count })
  }
  samples.push({ metricName: `${name}_sum`, labels: {}, value: sum(metric, allCounters, metric.bounds.length + 1) })
  samples.push({ metricName: `${name}_count`, labels: {}, value: count })
  return samples
}
