/** The consumer group metrics. They have the names and labels of kafka_exporter, with `ringmq` in place of `kafka`. */
import { escapedLabel, metricHead } from './metric-text.ts'

export interface GroupLags {
  readonly groups: readonly GroupLag[]
  /** The number of this broker's groups whose partitions are omitted, because there would be too many lines. */
  readonly omitted: number
  /** Whether groups may be missing, because a coordinator has not responded. */
  readonly isPartial?: boolean
}

export interface GroupLag {
  readonly groupId: string
  readonly members: number
  /** The time since the group last had a member or a commit. */
  readonly idleMs: number
  /** Whether this is a share group that is ordered by key. */
  readonly isOrdered?: boolean | undefined
  /** How many unfinished offsets a share group has recently lost. */
  readonly lostCount?: number | undefined
  /** The number of partitions in which a message waits in its consumer for a retry. */
  readonly retriesInPlace?: number | undefined
  /** Whether another broker coordinates the group. */
  readonly isFollowed?: boolean
  /** Whether the lines of its partitions are omitted. */
  readonly hasOnlySum?: boolean
  readonly topics: readonly TopicLag[]
}

export interface TopicLag {
  readonly topic: string
  /** The sums of the partitions that are not listed. */
  readonly rest?: { readonly count: number, readonly lag: number, readonly progress: number }
  readonly partitions: ReadonlyArray<{
    readonly index: number
    readonly committed: number
    /** How many offsets after `committed` a share group has finished. They are not part of `lag`. */
    readonly finished?: number | undefined
    /** `lag`, the log's `start` and `end` (the high watermark) are undefined if its leader did not respond. */
    readonly lag: number | undefined
    readonly start?: number | undefined
    readonly end?: number | undefined
  }>
}

export function groupLines ({ groups, omitted }: GroupLags): string {
  let offsets = metricHead('ringmq_consumergroup_current_offset', 'Committed offset of a consumer group')
  let lags = metricHead('ringmq_consumergroup_lag', 'Offsets that a consumer group has not read')
  let sums = metricHead(
    'ringmq_consumergroup_lag_sum',
    'Offsets that a consumer group has not read, in all its partitions'
  )
  let sizes = metricHead('ringmq_consumergroup_members', 'Members of a consumer group')
  for (const { groupId, members, hasOnlySum, topics } of groups) {
    const group = `consumergroup="${escapedLabel(groupId)}"`
    sizes += `ringmq_consumergroup_members{${group}} ${members}\n`
    let sum = 0
    for (const { topic, partitions, rest } of topics) {
      sum += rest?.lag ?? 0
      const labels = `{${group},topic="${escapedLabel(topic)}",partition=`
      for (const { index, committed, lag } of partitions) {
        sum += lag ?? NaN
        if (hasOnlySum === true) continue
        offsets += `ringmq_consumergroup_current_offset${labels}"${index}"} ${committed}\n`
        if (lag !== undefined) lags += `ringmq_consumergroup_lag${labels}"${index}"} ${lag}\n`
      }
    }
    // Omit the total if any partition's lag is unknown. A partial sum could look as if the group had caught up.
    if (!Number.isNaN(sum)) sums += `ringmq_consumergroup_lag_sum{${group}} ${sum}\n`
  }
  return offsets + lags + sums + sizes +
    metricHead(
      'ringmq_consumergroups_omitted',
      'Consumer groups coordinated here that lack per-partition metrics because of metrics.group_partitions'
    ) +
    `ringmq_consumergroups_omitted ${omitted}\n`
}
