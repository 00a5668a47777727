/**
 * Reads the log start offset and the high watermark of many partitions from their leaders, by actor messages. If the
 * cluster's feature level is too low to send those messages between brokers, other brokers get Kafka ListOffsets
 * requests on their client port instead.
 */
import type { BrokerImage, PartitionImage, TopicImage } from '../../actors/controller/messages.ts'
import { type ListedOffset, offsetQuery } from '../../actors/partition/messages.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { levelFor } from '../../protocol/domain/versions.ts'
import { nextTurn } from '../../base/host/real-timers.ts'
import type { Gateway } from './gateway.ts'
import { addressTo, leaderOf } from './partition-leaders.ts'
import { listOffsets } from '../../protocol/apis/list-offsets.ts'
import type { Undeliverable } from '../../runtime/actor.ts'

export interface PartitionRange {
  readonly start: number
  readonly end: number
}
export interface WantedPartition {
  readonly topic: TopicImage
  readonly index: number
}

/** @param finished  the number of offsets above `committed` and the log start that a share group has finished */
export const lagIn = ({ start, end }: PartitionRange, committed: number, finished: number): number =>
  Math.max(0, end - Math.max(committed, start) - finished)

const imageOf = ({ topic, index }: WantedPartition): PartitionImage => topic.partitions[index]!

/** Offsets by partition. A partition is missing if its leader returned no offset. */
type Offsets = Map<PartitionImage, number>
/** Reads offsets from one broker. Resolves to undefined if it times out, so that the caller stops querying it. */
type ReadOffsets = (partitions: readonly WantedPartition[], timestamp: number) => Promise<Offsets | undefined>

/** The most partitions in one query to a broker. The limit lets its threads serve clients between queries. */
const chunk = 250
/** The longest wait for a leader. */
const silenceMsMax = 1000

/** Returns the ranges of all partitions whose leader responds. */
export async function partitionRanges (
  gateway: Gateway,
  wanted: readonly WantedPartition[]
): Promise<Map<PartitionImage, PartitionRange>> {
  const { metadata } = gateway
  const ranges = new Map<PartitionImage, PartitionRange>()
  const read = async (partitions: readonly WantedPartition[], readOffsets: ReadOffsets): Promise<void> => {
    for (let at = 0; at < partitions.length; at += chunk) {
      if (at > 0) await nextTurn()
      const some = partitions.slice(at, at + chunk)
      const [starts, ends] = await Promise.all([
        readOffsets(some, offsetQuery.earliest),
        readOffsets(some, offsetQuery.latest)
      ])
      if (starts === undefined || ends === undefined) return
      for (const [image, start] of starts) {
        const end = ends.get(image)
        if (end !== undefined) ranges.set(image, { start, end })
      }
    }
  }
  await Promise.all([...Map.groupBy(wanted, partition => imageOf(partition).leader)].map(async ([leader, led]) => {
    const broker = metadata.broker(leader)
    const isLocal = leader === metadata.cluster.self
    if (!isLocal && broker?.fenced !== false) return
    if (isLocal || metadata.cluster.featureLevel >= levelFor.security) {
      await read(led, async (partitions, timestamp) => await askLeaders(gateway, partitions, timestamp))
    } else await readAsClient(broker!, async readOffsets => await read(led, readOffsets))
  }))
  return ranges
}

async function askLeaders (
  gateway: Gateway,
  partitions: readonly WantedPartition[],
  timestamp: number
): Promise<Offsets | undefined> {
  const offsets: Offsets = new Map()
  // `visibleOnly` excludes delayed messages at the log's end. They cannot be read yet, so they must not count as lag.
  const query = { kind: 'list-offset', timestamp, leaderEpoch: -1, visibleOnly: true } as const
  const expired = await Promise.all(partitions.map(async partition => {
    const leader = leaderOf(gateway.metadata, partition.topic, partition.index)
    if (leader === undefined) return false
    const { target, request } = addressTo(leader, gateway.links, query, silenceMsMax)
    // The reply is 'undeliverable' if the partition has moved.
    const reply = await gateway.callAsync(target, request, silenceMsMax)
    const { errorCode, offset, reason } = reply as Partial<Omit<ListedOffset, 'kind'> & Omit<Undeliverable, 'kind'>>
    if (errorCode === ErrorCode.NONE) offsets.set(imageOf(partition), offset!)
    return reason === 'expired'
  }))
  return expired.every(Boolean) ? undefined : offsets
}

/** Runs `read` with a connection to the broker. A connection error ends the read without throwing. */
async function readAsClient (
  { nodeId, host, port }: BrokerImage,
  read: (readOffsets: ReadOffsets) => Promise<void>
): Promise<void> {
  const [{ Connection }, { ConnectionError }] = await Promise.all([
    import('../../client/cluster/connection.ts'),
    import('../../client/errors/connection-error.ts')
  ])
  const connection = new Connection({ host, port }, { silenceMs: silenceMsMax, node: nodeId })
  try {
    await read(async (partitions, timestamp) => {
      const offsets: Offsets = new Map()
      const byTopic = Map.groupBy(partitions, ({ topic }) => topic)
      const topics = Array.from(byTopic, ([{ name }, same]) => ({
        name,
        partitions: same.map(({ index }) => ({ index, timestamp }))
      }))
      const images = new Map(Array.from(byTopic.keys(), ({ name, partitions }) => [name, partitions]))
      for (const { name, partitions } of (await connection.request(listOffsets, 6, { topics })).topics) {
        for (const { index, errorCode, offset } of partitions) {
          if (errorCode === ErrorCode.NONE) offsets.set(images.get(name)![index]!, offset)
        }
      }
      return offsets
    })
  } catch (error) {
    if (!(error instanceof ConnectionError)) throw error
  } finally {
    connection.close()
  }
}
