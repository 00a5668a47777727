/**
 * Reads the log start offset and the high watermark of many partitions from their leaders. Local leaders get actor
 * messages, and other brokers get ListOffsets requests on their client port.
 */
import { setImmediate } from 'node:timers/promises'
import { noActor, type BrokerImage, type PartitionImage, type TopicImage } from '../../actors/controller/messages.ts'
import { type ListedOffset, offsetQuery } from '../../actors/partition/messages.ts'
import { ErrorCode } from '../../base/domain/error-code.ts'
import { Connection } from '../../client/cluster/connection.ts'
import { ConnectionError } from '../../client/errors/connection-error.ts'
import type { Gateway } from '../gateway/gateway.ts'
import { listOffsets } from '../../protocol/apis/list-offsets.ts'

export interface PartitionRange {
  readonly start: number
  readonly end: number
}
export interface WantedPartition {
  readonly topic: TopicImage
  readonly index: number
}

const imageOf = ({ topic, index }: WantedPartition): PartitionImage => topic.partitions[index]!

/** Offsets by partition. A partition is missing if its leader returned no offset. */
type Offsets = Map<PartitionImage, number>
type ReadOffsets = (partitions: readonly WantedPartition[], timestamp: number) => Promise<Offsets>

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
      const some = partitions.slice(at, at + chunk)
      const [starts, ends] = await Promise.all([
        readOffsets(some, offsetQuery.earliest),
        readOffsets(some, offsetQuery.latest)
      ])
      for (const [image, start] of starts) {
        const end = ends.get(image)
        if (end !== undefined) ranges.set(image, { start, end })
      }
      await setImmediate()
    }
  }
  await Promise.all([...Map.groupBy(wanted, partition => imageOf(partition).leader)].map(async ([leader, led]) => {
    const broker = metadata.broker(leader)
    if (leader === metadata.cluster.self) {
      await read(led, async (partitions, timestamp) => await readLocal(gateway, partitions, timestamp))
    } else if (broker?.fenced === false) await readRemote(broker, async readOffsets => await read(led, readOffsets))
  }))
  return ranges
}

async function readLocal (
  gateway: Gateway,
  partitions: readonly WantedPartition[],
  timestamp: number
): Promise<Offsets> {
  const offsets: Offsets = new Map()
  const present = partitions.map(imageOf).filter(({ actor }) => actor !== noActor)
  await Promise.all(present.map(async image => {
    const reply = await gateway.callAsync(
      image.actor,
      { kind: 'list-offset', timestamp, leaderEpoch: -1 },
      silenceMsMax
    )
    // The reply is 'undeliverable' if the partition has moved.
    const { errorCode, offset } = reply as Partial<ListedOffset>
    if (errorCode === ErrorCode.NONE) offsets.set(image, offset!)
  }))
  return offsets
}

/** Runs `read` with a connection to the broker. A connection error ends the read without throwing. */
async function readRemote (
  { nodeId, host, port }: BrokerImage,
  read: (readOffsets: ReadOffsets) => Promise<void>
): Promise<void> {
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
