/** Implements `admin.resetOffsets`. */
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { topicsOf } from '../cluster/topic-ids.ts'
import { BrokerError } from '../errors/broker-error.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import type { Place } from '../reader/find-offsets.ts'
import type { ReadFrom } from '../reader/reader.ts'
import { byPartition, GroupAdmin, memberErrors } from './group-admin.ts'
import { defaultTopics, planReset, resetPartitionsOf, type Target } from './offset-reset.ts'

/** Options of `admin.resetOffsets`. */
export interface ResetOffsetsOptions {
  /** Where the group continues. An offset outside a partition is moved to that partition's start or end. */
  readonly to: ReadFrom
  /**
   * The topic to reset; by default all topics in which the group has offsets. Its retry topics are then included only
   * with `to: 'latest'`, which does not skip retries that are not due yet.
   */
  readonly topic?: string | undefined
  /** The partitions of `topic` to reset; all by default. */
  readonly partitions?: readonly number[] | undefined
  /** If true, a group that does not exist yet is created as a share group, and a consumer group is refused. */
  readonly share?: boolean | undefined
  /** If true, the call only returns the changes that it would make, and the group may have members. */
  readonly dryRun?: boolean | undefined
}

/** How `admin.resetOffsets` has changed a group's offset in one partition. */
export interface OffsetChange {
  readonly topic: string
  readonly partition: number
  /** The offset that was committed, or null if the group had none. */
  readonly before: number | null
  /** The offset of the next message that the group reads. */
  readonly after: number
}

export async function resetGroup (
  cluster: Cluster,
  group: string,
  to: number | Place,
  { topic, partitions, share, dryRun }: Omit<ResetOffsetsOptions, 'to'>
): Promise<OffsetChange[]> {
  const admin = new GroupAdmin(cluster)
  const found = await admin.kindOf(group)
  if (share === true && found === 'consumer') {
    throw new RingMQError('INCONSISTENT_GROUP_PROTOCOL', `group ${group} is a consumer group, not a share group`)
  }
  const type = share === true ? 'share' : found
  const committed = await admin.offsets(group, found)
  const target = targetOf(to)
  const names = topic === undefined
    ? (await cluster.existingTopics(defaultTopics(group, topicsOf(committed), target))).map(({ name }) => name)
    : [topic]
  if (names.length === 0) throw new RingMQError('NOT_FOUND', `group ${group} has no committed offsets; name a topic`)
  const planned = await Promise.all(names.map(name =>
    cluster.askLeaders(name, async info => {
      const { length } = info.partitions
      const missing = partitions?.find(index => index >= length)
      if (missing !== undefined) throw invalidArgument('partitions', missing, `0 to ${length - 1} in topic ${name}`)
      return await resetPartitionsOf(cluster, info, partitions, committed, target)
    })
  ))
  const changes = planned.flat().map(one => planReset(target, one)).sort(byPartition)
    .map(({ topic, partition, before, after }) => ({ topic, partition, before, after: after! }))
  if (dryRun === true) return changes
  try {
    await admin.commit(group, changes.map(change => ({ ...change, offset: change.after })), type)
  } catch (error) {
    if (!(error instanceof BrokerError && memberErrors.includes(error.code))) throw error
    throw new BrokerError(ErrorCode.NON_EMPTY_GROUP, `group ${group} has members; close its consumers first`)
  }
  return changes
}

function targetOf (to: number | Place): Target {
  if (typeof to === 'number') return { kind: 'offset', offset: to }
  return typeof to === 'string' ? { kind: to } : { kind: 'time', ms: to.time }
}
