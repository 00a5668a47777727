/**
 * Decides which raw requests are repeated. On a busy machine, a broker that has just started or created a topic may not
 * serve a partition yet, and the controller or a coordinator may be missing at any time. A raw client has only one
 * connection, so it cannot follow a leader to another broker. At the time limit, the test gets the last error.
 */
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { metadata } from '../../src/protocol/apis/metadata.ts'
import type { RawClient } from '../support/raw-client.ts'
import { poll } from '../support/until.ts'

/** The threads of a broker learn of a new topic one by one. These topics exist, whatever a thread says. */
export const createdTopics = new Set<string>()
export const topicKey = (client: RawClient, topic: string): string => `${client.socket.remotePort}/${topic}`

/** Whether the error will pass, because this broker leads the partition or may be elected. */
export async function willPass (client: RawClient, topic: string, index: number, errorCode: number): Promise<boolean> {
  const isNew = errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && createdTopics.has(topicKey(client, topic))
  if (!isNew && errorCode !== ErrorCode.NOT_LEADER_OR_FOLLOWER) return false
  const { brokers, topics } = await client.call(metadata, 12, {
    topics: [{ name: topic }],
    allowAutoTopicCreation: false
  })
  if (topics[0]!.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return isNew
  const leaderId = topics[0]!.partitions.find(partition => partition.index === index)?.leaderId
  const { remoteAddress, remotePort } = client.socket
  return leaderId === -1 ||
    brokers.some(({ nodeId, host, port }) => nodeId === leaderId && host === remoteAddress && port === remotePort)
}

/** Repeats a read of one partition while its error will pass. */
export async function fromLeader<Result extends { errorCode: number }> (
  client: RawClient,
  topic: string,
  index: number,
  send: () => Promise<Result>
): Promise<Result> {
  return await poll(send, async ({ errorCode }) => !await willPass(client, topic, index, errorCode))
}

const coordinatorErrors: readonly number[] = [
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR
]

/** Repeats a request while its coordinator is missing or loading. Applying the request twice must be harmless. */
export async function fromCoordinator<Result extends { errorCode: number }> (
  send: () => Promise<Result>
): Promise<Result> {
  return await poll(send, ({ errorCode }) => !coordinatorErrors.includes(errorCode))
}

const requestCounts = new WeakMap<RawClient, Map<string, number>>()

/** Counts a request, and returns a function that tells whether it is still the connection's only one with this key. */
export function countRequest (client: RawClient, key: string): () => boolean {
  const counts = requestCounts.get(client) ?? new Map<string, number>()
  requestCounts.set(client, counts.set(key, (counts.get(key) ?? 0) + 1))
  return () => counts.get(key) === 1
}
