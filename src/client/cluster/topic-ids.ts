/**
 * Ties a consumer's offsets to the topic that they were read from. A topic can be deleted and recreated at any time.
 * The new topic has the same name, a new id, and offsets that start at 0. So a member records the topic ids once per
 * generation, before it fetches the committed offsets.
 *
 * No message of the new topic is skipped, whenever the topic is recreated:
 *
 * - Before the ids are recorded: the generation reads the new topic, in which the group has no offsets. The coordinator
 *   may not know of the new topic yet, so the member fetches offsets only once the coordinator reports the same ids.
 * - Before a fetch: fetches carry the old id and are rejected. The member rejoins and records the new id.
 * - Before a commit, including a manual or late one: commits carry the old id and are rejected. The member drops these
 *   offsets.
 * - Before a commit to a broker that accepts only topic names: the member first checks the id, and drops these offsets.
 *   A short race remains, in which the commit can reach the new topic.
 * - Before a transaction commits offsets, which it does by topic name: the producer checks the id at the same broker
 *   afterwards, and aborts the transaction.
 * - After offsets are committed: they belong to the old topic, and are deleted with it.
 */
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { BrokerError } from '../errors/broker-error.ts'
import type { Cluster, TopicInfo } from './cluster.ts'
import type { Connection } from './connection.ts'
import { RingMQError } from '../errors/error.ts'

/** Topic ids by name, without dashes as in requests. Topics that do not exist are left out. */
export type TopicIds = ReadonlyMap<string, string>

export const idOf = ({ id }: TopicInfo): string => id.replaceAll('-', '')
export const idsOf = (topics: readonly TopicInfo[]): TopicIds => new Map(topics.map(topic => [topic.name, idOf(topic)]))
export const topicsOf = (parts: ReadonlyArray<{ readonly topic: string }>): string[] => [
  ...new Set(parts.map(({ topic }) => topic))
]

/**
 * Returns the topics in `names` that were deleted or recreated. A topic that the coordinator does not know is looked up
 * again at any broker, because it may be so new that the coordinator has not heard of it yet.
 * @throws BrokerError  a retriable error if the coordinator does not know a topic that another broker knows
 */
export async function deletedTopics (
  cluster: Cluster,
  coordinator: Connection,
  names: readonly string[],
  topicIds: TopicIds
): Promise<string[]> {
  const unknownTo = async (requested: readonly string[], connection?: Connection): Promise<string[]> => {
    const present = idsOf(await cluster.existingTopics(requested, connection))
    return requested.filter(name => present.get(name) !== topicIds.get(name))
  }
  const unknown = await unknownTo(names, coordinator)
  const deleted = unknown.length === 0 ? [] : await unknownTo(unknown)
  const disputed = unknown.find(name => !deleted.includes(name))
  if (disputed !== undefined) {
    throw new BrokerError(
      ErrorCode.UNKNOWN_TOPIC_ID,
      `the brokers do not agree yet whether topic ${disputed} was deleted or recreated`,
      true
    )
  }
  return deleted
}

/**
 * A transaction tried to commit offsets of a deleted topic. Retrying the same request is pointless, but the consumer
 * can continue without these offsets.
 */
export class InputDeletedError extends RingMQError {
  readonly topic: string

  constructor (topic: string, isReplaced: boolean) {
    super(
      isReplaced ? 'UNKNOWN_TOPIC_ID' : 'UNKNOWN_TOPIC_OR_PARTITION',
      `the transaction was aborted because topic ${topic} was deleted${
        isReplaced ? ' and recreated' : ''
      } while its messages were being processed`,
      { canRetry: true }
    )
    this.topic = topic
  }
}
