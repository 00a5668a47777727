/**
 * Reads sizes on disk for commands that also work without them. What a broker does not tell in time is left out.
 * Make these a command's last requests, because later ones would wait behind one that has no response.
 */
import { systemClock } from '../base/clock.ts'
import { formatBytes } from '../base/text/units.ts'
import type { BrokerStatus } from '../client/admin/cluster-admin.ts'
import { storageOn } from '../client/admin/topic-storage.ts'
import type { Cluster, TopicInfo } from '../client/cluster/cluster.ts'
import { beforeDeadline } from '../client/deadlines.ts'
import { BrokerError } from '../client/errors/broker-error.ts'
import { RingMQError } from '../client/errors/error.ts'
import { Operation } from '../protocol/domain/acl.ts'
import { ErrorCode } from '../protocol/domain/error-code.ts'
import { leadingBroker } from '../protocol/domain/thread-node.ts'
import { describeBroker } from '../protocol/apis/describe-broker.ts'
import { describeCluster } from '../protocol/apis/describe-cluster.ts'

export const sizeLimits = { waitMsMax: 3000 }

export type Disks = ReadonlyMap<number, { readonly totalBytes: number, readonly freeBytes: number }>

export const sizeAsText = (bytes: number | null | undefined): string =>
  typeof bytes === 'number' ? formatBytes(bytes) : ''

async function attempt<T> ({ timeoutMs }: Cluster, read: () => Promise<T>): Promise<T | undefined> {
  const late = new BrokerError(ErrorCode.REQUEST_TIMED_OUT, 'the broker did not respond in time')
  try {
    return await beforeDeadline(read(), systemClock.monotonicMs() + Math.min(timeoutMs, sizeLimits.waitMsMax), late)
  } catch (error) {
    if (!(error instanceof RingMQError)) throw error
    return undefined
  }
}

/** Returns the sizes of partitions on their leaders' disks, by topic and index. */
export async function partitionSizes (
  cluster: Cluster,
  topics: readonly TopicInfo[]
): Promise<Map<string, Map<number, number>>> {
  const sizes = new Map(topics.map(({ name }) => [name, new Map<number, number>()]))
  // Ask for the right first, because a denied request would appear in the audit log.
  const { clusterAuthorizedOperations: allowed = 0 } = await attempt(cluster, async () => {
    return await (await cluster.any()).request(describeCluster, 0, { includeClusterAuthorizedOperations: true })
  }) ?? {}
  if ((allowed & 1 << Operation.Describe) === 0) return sizes
  const shares = topics.flatMap(({ name, partitions }) =>
    Array.from(
      Map.groupBy(partitions.filter(({ leader }) => leader >= 0), leadingBroker),
      ([broker, led]) => ({ broker, name, partitions: led.map(({ index }) => index) })
    )
  )
  await Promise.all(Array.from(Map.groupBy(shares, ({ broker }) => broker), async ([broker, led]) => {
    const found = await attempt(cluster, async () => await storageOn(cluster, broker, led))
    for (const [name, { partition, localBytes }] of found ?? []) sizes.get(name)?.set(partition, localBytes)
  }))
  return sizes
}

/** Returns the size of one replica of a topic, or null if that of a partition is unknown. */
export const topicSize = ({ partitions }: TopicInfo, sizes: ReadonlyMap<number, number>): number | null =>
  sizes.size < partitions.length ? null : sizes.values().reduce((sum, bytes) => sum + bytes, 0)

export async function disksOf (cluster: Cluster, brokers: readonly BrokerStatus[]): Promise<Disks> {
  const found = await Promise.all(
    brokers.filter(({ fenced }) => !fenced).map(async ({ nodeId }) => {
      const { totalBytes = -1, freeBytes = -1 } =
        await attempt(cluster, async () => await (await cluster.to(nodeId)).request(describeBroker, 0, {})) ?? {}
      return [nodeId, { totalBytes, freeBytes }] as const
    })
  )
  return new Map(found.filter(([, { totalBytes }]) => totalBytes >= 0))
}
