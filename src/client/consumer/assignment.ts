/**
 * Encodes the subscriptions and assignments that group members exchange, which are opaque to brokers. All versions
 * begin with the fields below. Any further fields are specific to the client that wrote them.
 *
 * ```
 *  subscription  version int16 | topics [name string] | user data bytes
 *  assignment    version int16 | topics [name string, partitions [int32]] | user data bytes
 * ```
 */
import { ProtocolError } from '../../protocol/protocol-error.ts'
import { Reader } from '../../protocol/reader.ts'
import { Writer } from '../../protocol/writer.ts'

/** The partitions of one topic that are assigned to a consumer. */
export interface AssignedTopic {
  readonly topic: string
  readonly partitions: readonly number[]
}

export interface AssignedPartition {
  readonly topic: string
  readonly partition: number
}

export function partitionsOf (topics: readonly AssignedTopic[]): AssignedPartition[] {
  return topics.flatMap(({ topic, partitions }) => partitions.map(partition => ({ topic, partition })))
}

/** The inverse of {@link partitionsOf}, sorted by name and number. */
export function topicsWith (partitions: readonly AssignedPartition[]): AssignedTopic[] {
  return Array.from(Map.groupBy(partitions, ({ topic }) => topic), ([topic, same]) => ({
    topic,
    partitions: same.map(({ partition }) => partition).sort((a, b) => a - b)
  })).sort((a, b) => a.topic < b.topic ? -1 : 1)
}

/**
 * Decodes an assignment into topics sorted by name. It returns an empty list for an empty assignment, and undefined if
 * the bytes are malformed.
 */
export function assignedTopics (bytes: Uint8Array): AssignedTopic[] | undefined {
  const topics = read(bytes, 6, reader => ({
    topic: reader.string(),
    partitions: Array.from({ length: reader.count(4) }, () => reader.int32()).sort((a, b) => a - b)
  }))
  return topics?.sort((a, b) => a.topic < b.topic ? -1 : 1)
}

/** Decodes the topics of a subscription, or returns undefined if the bytes are malformed. */
export const subscribedTopics = (bytes: Uint8Array): string[] | undefined => read(bytes, 2, reader => reader.string())

function read<T> (bytes: Uint8Array, topicBytesMin: number, readTopic: (reader: Reader) => T): T[] | undefined {
  if (bytes.length === 0) return []
  const reader = new Reader(bytes)
  try {
    reader.int16()
    return Array.from({ length: reader.count(topicBytesMin) }, () => readTopic(reader))
  } catch (error) {
    if (error instanceof ProtocolError) return undefined
    throw error
  }
}

export const subscriptionBytes = (topics: readonly string[]): Uint8Array =>
  write(topics, (writer, topic) => writer.string(topic))

export function assignmentBytes (topics: readonly AssignedTopic[]): Uint8Array {
  return write(topics, (writer, { topic, partitions }) => {
    writer.string(topic)
    writer.count(partitions.length)
    for (const partition of partitions) writer.int32(partition)
  })
}

function write<T> (topics: readonly T[], writeTopic: (writer: Writer, topic: T) => void): Uint8Array {
  const writer = new Writer()
  writer.int16(0)
  writer.count(topics.length)
  for (const topic of topics) writeTopic(writer, topic)
  writer.nullableByteString(null)
  return Buffer.concat(writer.finish())
}
