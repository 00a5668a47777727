/**
 * Topics in which the cluster keeps what it has to remember for its clients. The active controller makes each when it is first needed;
 * they are placed, moved and elected like all others, and no user can change them.
 */

export interface InternalTopic {
  readonly name: string
  /** What runs as its partitions, in place of ordinary ones. */
  readonly holds: 'groups' | 'jobs' | 'transactions'
  /** Fixed for ever when the topic is made: what belongs to which partition must not change. */
  readonly partitions: number
  /** Below this feature level of the cluster there is none. */
  readonly level: number
  /** Besides what all of them have. */
  readonly config?: Readonly<Record<string, string>>
}

/** Below this feature level there are no internal topics. */
export const internalTopicsLevel = 2

export const groupsTopic: InternalTopic = {
  name: '__consumer_offsets',
  holds: 'groups',
  partitions: 16,
  level: internalTopicsLevel
}
/** Priorities count over all jobs, so there is one partition. Of closed files only those stay that have jobs. */
export const jobsTopic: InternalTopic = {
  name: '__jobs',
  holds: 'jobs',
  partitions: 1,
  level: 4,
  config: { 'cleanup.policy': 'delete', 'retention.ms': '-1', 'retention.bytes': '0', 'ringmq.pending.max': '10000000' }
}
/** By the hash of the transactional id, as groups are. */
export const transactionsTopic: InternalTopic = {
  name: '__transactions',
  holds: 'transactions',
  partitions: 16,
  level: 5
}
export const internalTopics: readonly InternalTopic[] = [groupsTopic, jobsTopic, transactionsTopic]
/** Of each partition, as soon as there are so many brokers. */
export const internalReplicas = 3

/** Marks an internal topic. No topic has such a setting: users can neither set nor see it. */
const mark = 'ringmq.internal'

/** The settings that an internal topic is made with: whatever the broker's defaults are, nothing of it is deleted. */
export function internalConfig ({ holds, config }: InternalTopic): Readonly<Record<string, string>> {
  return { [mark]: holds, 'cleanup.policy': '', ...config }
}

/** Groups are still being written into it: nobody may use it before it has lost this setting. */
const closed = 'ringmq.closed'
export const closedConfig = (topic: InternalTopic): Readonly<Record<string, string>> => ({
  ...internalConfig(topic),
  [closed]: 'true'
})

type Configured = { readonly config: Readonly<Record<string, string>> }

/** What runs as the partitions of a topic; undefined for a user's. */
export const heldBy = ({ config }: Configured): string | undefined => config[mark]

export const isInternal = (topic: Configured): boolean => heldBy(topic) !== undefined

export const isClosed = ({ config }: Configured): boolean => config[closed] !== undefined

/** The internal topic of that name; undefined: users may have the name. */
export const internalTopic = (name: string): InternalTopic | undefined =>
  internalTopics.find(topic => topic.name === name)
