/**
 * Keeps a consumer's offsets with the topic that they were read from. A topic can be deleted and created again at any time: the new one has
 * the same name, another id, and offsets that begin at 0. So each generation of a member notes the ids once, before it asks for offsets.
 *
 * | the topic is replaced | why none of its messages is skipped |
 * |---|---|
 * | before the ids are noted | the generation reads the new topic, in which the group has no offsets |
 * | before the ids are noted, and the coordinator has not heard of it | the member asks for offsets only when the coordinator knows the same ids |
 * | before a fetch | fetches name the id, and are refused. The member joins again, and notes the new id |
 * | before a commit, also a manual or a late one | commits name the id, and are refused. The member leaves these offsets out |
 * | before a commit to a broker that takes only names | the member first asks for the id, and leaves these offsets out. A short window stays: see docs/guides/sdk.md |
 * | before a transaction stores offsets, which has only names | the same broker is asked for the id afterwards, and the transaction is aborted |
 * | after offsets are stored | they belong to the old topic, and are deleted with it |
 */
import { ErrorCode } from '../../base/domain/error-code.ts'
import { BrokerError } from '../errors/broker-error.ts'
import type { Cluster, TopicInfo } from './cluster.ts'
import type { Connection } from './connection.ts'
import { RingMQError } from '../errors/error.ts'

/** By name, as requests have them: without dashes. A topic that does not exist is left out. */
export type TopicIds = ReadonlyMap<string, string>

export const idOf = ({ id }: TopicInfo): string => id.replaceAll('-', '')
export const idsOf = (topics: readonly TopicInfo[]): TopicIds => new Map(topics.map(topic => [topic.name, idOf(topic)]))
export const topicsOf = (parts: ReadonlyArray<{ readonly topic: string }>): string[] => [
  ...new Set(parts.map(({ topic }) => topic))
]

/**
 * Returns those of the topics that are deleted, or made anew. One broker's word is not enough: it may not have heard of a new topic yet.
 * @throws BrokerError  which can be retried: the coordinator does not know a topic that another broker has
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
      `the brokers do not agree yet whether topic ${disputed} was deleted or made anew`,
      true
    )
  }
  return deleted
}

/** Offsets of a deleted topic cannot be part of a transaction. The same request is of no use, but the consumer can read on without them. */
export class InputDeletedError extends RingMQError {
  constructor (topic: string, isReplaced: boolean) {
    super(
      isReplaced ? 'UNKNOWN_TOPIC_ID' : 'UNKNOWN_TOPIC_OR_PARTITION',
      `the transaction was aborted, as topic ${topic} was deleted${
        isReplaced ? ' and made anew' : ''
      } during the work on its messages`,
      { canRetry: true }
    )
  }
}
