/** Finds out how much of a topic lies on the brokers' disks, and how much in the archive. */
import { leadingBroker } from '../../protocol/domain/thread-node.ts'
import { describeLogDirs } from '../../protocol/apis/describe-log-dirs.ts'
import type { Cluster, TopicInfo } from '../cluster/cluster.ts'
import { check } from '../errors/broker-error.ts'

/** The archive of a partition whose topic has `remote.storage.enable=true`. */
export interface PartitionArchive {
  /** The size of the archived messages. The newest of them are usually on the brokers' disks too. */
  readonly archivedBytes: number
  /** The size of the closed segments that wait for their upload. */
  readonly backlogBytes: number
  /** How long the backlog has waited. */
  readonly backlogMs: number
  /** Why the archive fails. `problem` is `unavailable`, `unverified`, `unshared`, `missing`, `local` or `copied`. */
  readonly failure: { readonly problem: string, readonly message: string } | null
}

/** A partition in the result of `admin.getTopicStorage`. */
export interface PartitionStorage {
  readonly partition: number
  /** The size of the log on its leader's disk. */
  readonly localBytes: number
  /** The size of the partition with its archive, to within a segment. A message that is in both counts once. */
  readonly totalBytes: number
  /** Null unless the topic is tiered. */
  readonly archive: PartitionArchive | null
}

/** Asks one broker about its replicas. It leaves out those that it has not opened. */
export async function storageOn (
  cluster: Cluster,
  broker: number,
  topics: Array<{ name: string, partitions: number[] }>
): Promise<Array<[topic: string, storage: PartitionStorage]>> {
  const connection = await cluster.to(broker)
  const { errorCode, results } = await connection.request(describeLogDirs, 4, { topics, withArchive: true })
  check(errorCode, null, { cluster: 'Describe', user: cluster.username })
  return results.flatMap(({ topics }) => topics).flatMap(({ name, partitions }) =>
    partitions.map(({ index: partition, partitionSize: localBytes, archive }): [string, PartitionStorage] => {
      if (archive === null) return [name, { partition, localBytes, totalBytes: localBytes, archive }]
      const { unarchivedBytes, ...shown } = archive
      // The sum leaves out the rest of a segment that is partly archived.
      const totalBytes = Math.max(localBytes, shown.archivedBytes + unarchivedBytes)
      return [name, { partition, localBytes, totalBytes, archive: shown }]
    })
  )
}

/** Asks the leaders of a topic, and leaves out the partitions that have none. */
export async function storageOf (cluster: Cluster, { name, partitions }: TopicInfo): Promise<PartitionStorage[]> {
  const byLeader = Map.groupBy(partitions.filter(({ leader }) => leader >= 0), leadingBroker)
  const found = await Promise.all(Array.from(byLeader, async ([broker, led]) => {
    return await storageOn(cluster, broker, [{ name, partitions: led.map(({ index }) => index) }])
  }))
  return found.flat().map(([, storage]) => storage).sort((a, b) => a.partition - b.partition)
}
