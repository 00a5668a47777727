/** Computes the new offset of each partition when a group's offsets are reset. */
import { derivedName, retrySuffix } from '../../protocol/domain/dead-letters.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { Cluster, OffsetRange, TopicInfo } from '../cluster/cluster.ts'
import { BrokerError } from '../errors/broker-error.ts'
import type { GroupOffset } from './group-admin.ts'

export type Target =
  { readonly kind: 'earliest' | 'latest' | 'current' } |
  { readonly kind: 'offset', readonly offset: number } |
  { readonly kind: 'shift', readonly by: number } |
  /** The first message at or after a time, in milliseconds since 1970. */
  { readonly kind: 'time', readonly ms: number }

export interface Change {
  readonly topic: string
  readonly partition: number
  /** The committed offset, or null if the group had none. */
  readonly before: number | null
  /** The new offset, or null if the partition is left unchanged. */
  readonly after: number | null
  /** Explains why the new offset differs from the requested one. It is empty otherwise. */
  readonly note: string
}

export interface ResetPartition {
  readonly topic: string
  readonly partition: number
  readonly committed: number | null
  readonly range: OffsetRange
  /** The first offset at or after the target time, or -1 if there is none. Undefined unless resetting to a time. */
  readonly fromTime: number | undefined
}

/**
 * Returns which of a group's topics a reset covers if it names none. Rewinding a retry topic too would deliver a
 * message once more for each time that it has ever failed.
 */
export function defaultTopics (group: string, topics: readonly string[], { kind }: Target): string[] {
  const retries = new Set(topics.map(topic => derivedName({ topic, group }, retrySuffix)))
  return topics.filter(topic => kind === 'latest' || kind === 'current' || !retries.has(topic))
}

/**
 * Computes the change for one partition. The new offset is clamped to the range from the log start offset to the end
 * offset.
 */
export function planReset (target: Target, { topic, partition, committed, range, fromTime }: ResetPartition): Change {
  const change = (wanted: number, note = ''): Change => {
    const after = Math.min(Math.max(wanted, range.start), range.end)
    return {
      topic,
      partition,
      before: committed,
      after,
      note: after === wanted ? note : `${wanted} is ${wanted < after ? 'before the start' : 'past the end'}`
    }
  }
  switch (target.kind) {
    case 'earliest':
      return change(range.start)
    case 'latest':
      return change(range.end)
    case 'offset':
      return change(target.offset)
    case 'time':
      return fromTime === undefined || fromTime < 0 ? change(range.end, 'no message since then') : change(fromTime)
    case 'current':
      return committed === null ? change(range.end, 'nothing was committed') : change(committed)
    case 'shift':
      return committed === null
        ? { topic, partition, before: null, after: null, note: 'nothing to shift: no offset is committed' }
        : change(committed + target.by)
  }
}

/**
 * Looks up what {@link planReset} needs to know about the partitions of one topic.
 * @param partitions  undefined means all; those that the topic lacks are left out
 * @throws BrokerError  LEADER_NOT_AVAILABLE
 */
export async function resetPartitionsOf (
  cluster: Cluster,
  topic: TopicInfo,
  partitions: readonly number[] | undefined,
  committed: readonly GroupOffset[],
  target: Target
): Promise<ResetPartition[]> {
  const chosen = partitions && new Set(partitions)
  const wanted = topic.partitions.filter(({ index }) => chosen?.has(index) ?? true)
  const leaderless = wanted.find(({ leader }) => leader < 0)
  if (leaderless !== undefined) {
    throw new BrokerError(ErrorCode.LEADER_NOT_AVAILABLE, `${topic.name}/${leaderless.index} has no leader`)
  }
  const indexes = wanted.map(({ index }) => index)
  const ranges = await cluster.offsets(topic, indexes)
  const fromTime = target.kind === 'time' ? await cluster.offsetsAt(topic, indexes, target.ms) : undefined
  const offsets = new Map(
    committed.filter(entry => entry.topic === topic.name).map(entry => [entry.partition, entry.offset])
  )
  return Array.from(ranges, ([partition, range]) => ({
    topic: topic.name,
    partition,
    committed: offsets.get(partition) ?? null,
    range,
    fromTime: fromTime?.get(partition)
  }))
}
