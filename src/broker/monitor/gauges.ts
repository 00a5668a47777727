/** The lines of /metrics that come from the monitor's newest sample, because no single thread can measure them. */
import { unfitCauses } from '../../protocol/domain/unfitness.ts'
import type { Gauge } from '../../protocol/domain/series.ts'
import type { Monitor } from './monitor.ts'
import { parseQuotaSubject } from './quota-samples.ts'
import type { Signal } from './sample.ts'

type Exported = readonly [signal: Signal, name: string, label: string, help: string]

const own: readonly Exported[] = [
  ['broker.diskUsed', 'disk_used_ratio', '', 'Used share of the disk that holds the data folder'],
  ['broker.diskFree', 'disk_free_bytes', '', 'Free space on the disk that holds the data folder'],
  ['isExpirySuspended', 'expiry_suspended', '', 'Whether --restore-from keeps messages and groups from expiring'],
  [
    'group.lagSeconds',
    'consumergroup_lag_seconds',
    'consumergroup',
    "Estimated age of a group's oldest unread message"
  ],
  ['idleSeconds.group', 'consumergroup_idle_seconds', 'consumergroup', 'Time since a group had a member or a commit'],
  ['isStalled.group', 'consumergroup_stalled', 'consumergroup', 'Whether a group has a lag and does not advance'],
  [
    'retentionRatio.group',
    'consumergroup_lag_retention_ratio',
    'consumergroup',
    "Age of a group's oldest unread message, divided by the retention of its topic"
  ],
  [
    'lost.group',
    'consumergroup_lost_offsets',
    'consumergroup',
    'Offsets deleted before a group had finished them, until it goes on; a share group keeps them for 15 minutes'
  ],
  [
    'retries.group',
    'consumergroup_waiting_retries',
    'consumergroup',
    "A group's failed and postponed messages whose retry is not due yet"
  ],
  ['group.messagesOut', 'consumergroup_committed_rate', 'consumergroup', 'Offsets per second that a group commits']
]

/** Cluster-wide gauges. Only the active controller exports them, because other brokers' values may be out of date. */
const ofCluster: readonly Exported[] = [
  ['isDown.broker', 'broker_down', 'broker', 'Whether the controller considers a broker down (fenced)'],
  ['behind.broker', 'broker_replicas_behind', 'broker', 'Replicas of a broker that are out of sync'],
  [
    'hasOddRetention.broker',
    'broker_retention_differs',
    'broker',
    "Whether a broker's default retention differs from the other brokers'"
  ],
  [
    'lacking.topic',
    'topic_partitions_lacking_replicas',
    'topic',
    'Partitions of a topic with fewer than three replicas that nobody is known to have chosen'
  ],
  [
    'exposed.topic',
    'topic_rack_exposed_partitions',
    'topic',
    'Partitions of a topic that the loss of one rack would stop'
  ],
  [
    'isExposedVoter.broker',
    'voter_rack_exposed',
    'broker',
    "Whether losing this voter's rack would leave the cluster without a controller"
  ],
  [
    'topic.skew',
    'topic_skew_ratio',
    'topic',
    "Rate of an ordered topic's busiest partition, divided by the others' mean"
  ],
  [
    'busiestRate.topic',
    'topic_busiest_partition_rate',
    'topic',
    "Messages per second of an ordered topic's busiest partition"
  ]
]

export function gaugesOf (
  { sample, firing, webhooks }: Pick<Monitor, 'sample' | 'firing' | 'webhooks'>,
  isController: boolean
): Gauge[] {
  const sampled = [...own, ...isController ? ofCluster : []].map(([signal, name, label, help]) => {
    return { name, label, help, values: [...sample?.signals.get(signal) ?? []].filter(([, value]) => value >= 0) }
  })
  const unfit = isController ? [...sample?.signals.get('unfit.broker') ?? []] : []
  return [...sampled, {
    name: 'broker_unfit',
    help: 'Whether a broker is unfit to lead, for each cause',
    label: 'broker',
    values: unfit.flatMap(([broker, value]) =>
      unfitCauses.map((cause, index) => [broker, Number(value === index + 1), { cause }] as const)
    )
  }, {
    name: 'consumergroup_blocked_offset',
    help: 'Offset of the message for which a share group raises KeyBlocked, with its topic and partition',
    label: 'consumergroup',
    values: Array.from(sample?.blockages ?? [], ([group, { topic, partition, offset }]) => {
      return [group, offset, { topic, partition: String(partition) }]
    })
  }, {
    name: 'quota_used_ratio',
    help: 'Used fraction of each limit of a quota for names, as far as this broker leads what it counts',
    label: 'quota',
    values: [...sample?.signals.get('used.quota') ?? []].filter(([, ratio]) => ratio >= 0).map(([subject, ratio]) => {
      const { name, kind } = parseQuotaSubject(subject)
      return [name, ratio, { limit: kind }]
    })
  }, {
    name: 'alerts_firing',
    help: 'Firing alerts that this broker reports, by rule',
    label: 'rule',
    values: Array.from(Map.groupBy(firing, ({ rule }) => rule), ([rule, { length }]) => [rule, length])
  }, {
    name: 'webhook_failing',
    help: 'Whether the last request to a webhook failed',
    label: 'webhook',
    values: webhooks.map(({ name, error }) => [name, Number(error !== null)])
  }]
}
