/**
 * The topics in which the cluster stores state for its clients. The active controller creates each one on first use.
 * Their placement, reassignment and elections work as for any other topic, but users cannot change them.
 */

export interface InternalTopic {
  readonly name: string
  /** The kind of state that the topic stores, which selects the special implementation that runs its partitions. */
  readonly holds: 'groups' | 'jobs' | 'transactions'
  /** The partition count never changes after creation, because the mapping of keys to partitions must stay the same. */
  readonly partitions: number
  /** Topic settings in addition to those of all internal topics. */
  readonly config?: Readonly<Record<string, string>>
}

export const groupsTopic: InternalTopic = {
  name: '__consumer_offsets',
  holds: 'groups',
  partitions: 16
}
/**
 * The job queue has one partition, because priorities apply across all jobs. A closed segment is kept only while it
 * contains jobs.
 */
export const jobsTopic: InternalTopic = {
  name: '__jobs',
  holds: 'jobs',
  partitions: 1,
  config: { 'cleanup.policy': 'delete', 'retention.ms': '-1', 'retention.bytes': '0', 'ringmq.pending.max': '10000000' }
}
/** The internal topic for transaction state. Like group ids, transactional ids map to partitions by their hash. */
export const transactionsTopic: InternalTopic = {
  name: '__transactions',
  holds: 'transactions',
  partitions: 16
}
export const internalTopics: readonly InternalTopic[] = [groupsTopic, jobsTopic, transactionsTopic]
/** The replication factor of internal topics, once the cluster has that many brokers. */
export const internalReplicas = 3

/** The setting that marks an internal topic. It is not a public topic setting: users can neither set nor see it. */
const mark = 'ringmq.internal'

/**
 * Returns the settings that an internal topic is created with. They keep the broker's retention defaults from deleting
 * its records.
 */
export function internalConfig ({ holds, config }: InternalTopic): Readonly<Record<string, string>> {
  return { [mark]: holds, 'cleanup.policy': '', ...config }
}

type Configured = { readonly config: Readonly<Record<string, string>> }

/** Returns the kind of state in an internal topic (groups, jobs or transactions), or undefined for a user topic. */
export const heldBy = ({ config }: Configured): string | undefined => config[mark]

export const isInternal = (topic: Configured): boolean => heldBy(topic) !== undefined

/** Whether consumer groups were being moved from a broker's memory into this topic, as the upgrades of 0.1 did. */
export const isClosed = ({ config }: Configured): boolean => config['ringmq.closed'] !== undefined

/** Returns the internal topic with this name, or undefined if the name is free for users. */
export const internalTopic = (name: string): InternalTopic | undefined =>
  internalTopics.find(topic => topic.name === name)
