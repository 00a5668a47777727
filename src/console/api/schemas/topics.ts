/** The endpoints for topics and their settings. */
import * as v from 'valibot'
import {
  counting,
  doc,
  dryRun,
  flag,
  incomplete,
  int32,
  known,
  messageCount,
  page,
  paging,
  search,
  seen,
  setting,
  text,
  topicName,
  whole
} from './common.ts'
import { endpoint, type Shape } from './endpoint.ts'

export const ofTopic = { topic: topicName }
export const ofPartition = { topic: topicName, partition: int32() }

export const rate = doc(known, 'Per second, from the latest samples of the history.')

export const lagFields = {
  lag: doc(known, 'The number of offsets that are left to read.'),
  unread: messageCount('The messages that are left to read.'),
  lagSeconds: doc(known, 'The age of the oldest unread message. It needs Read on the topic.')
}
const isLagPartial = doc(
  v.boolean(),
  'Whether `lag` omits partitions, as they have no committed offset, leader or coordinator.'
)
const isAgeEstimated = v.optional(
  doc(v.boolean(), 'Set if `lagSeconds` is only a lower bound, because not every next message was read.')
)
export const lagTotals = { ...lagFields, isLagPartial, isAgeEstimated }

const archive = doc(
  v.nullable(v.object({
    archivedBytes: known,
    backlogBytes: doc(known, 'The size of the closed segments that wait for their upload.'),
    backlogMs: doc(known, 'How long the backlog has waited.'),
    failure: v.nullable(v.object({
      problem: doc(v.string(), '`unavailable`, `unverified`, `unshared`, `missing`, `local` or `copied`.'),
      message: v.string()
    }))
  })),
  'Null unless the topic is tiered. It needs Describe on the cluster.'
)

const topic = {
  name: v.string(),
  id: v.string(),
  kind: v.picklist(['plain', 'compacted', 'retries', 'dead-letters', 'internal']),
  replicas: doc(v.number(), 'The lowest number of replicas of any partition.'),
  leaderless: v.number(),
  underReplicated: v.number(),
  offsets: doc(
    known,
    'The number of offsets between the start and the end. It includes markers and gaps, so ' +
      'fewer messages may be readable.'
  ),
  stored: messageCount('The messages that a reader of committed messages gets.'),
  bytes: doc(known, 'The size of one replica on disk. It needs Describe on the cluster.'),
  totalBytes: doc(known, 'The size with the archive. A message that is in both places counts once.'),
  archive,
  inRate: rate,
  outRate: rate,
  groups: v.array(v.object({ group: v.string(), ...lagTotals })),
  lag: doc(known, 'The largest lag of a group.'),
  unread: messageCount('The most messages that a group has left to read.'),
  isLagPartial,
  lagSeconds: known,
  isAgeEstimated
}

export const topicSummary = v.object({ ...topic, partitions: v.number() })
export type TopicSummary = Shape<typeof topicSummary>

export const topicDetails = v.object({
  ...topic,
  partitions: v.array(v.object({
    partition: v.number(),
    leader: known,
    replicas: v.array(v.number()),
    inSync: v.array(v.number()),
    offline: v.array(v.number()),
    start: known,
    end: known,
    stableEnd: doc(known, 'Where read-committed consumers stop. An open transaction keeps it below `end`.'),
    stored: topic.stored,
    bytes: known,
    totalBytes: known,
    archive,
    slots: doc(known, 'The number of ordering slots that lead to this partition.')
  })),
  skew: doc(
    known,
    'The offsets of the fullest partition, divided by the mean of the others; with `count`, its messages.'
  ),
  settings: v.array(setting),
  incomplete
})
export type TopicDetails = Shape<typeof topicDetails>

/** The length limit keeps a value within Kafka's 32,767 bytes per string, at up to three bytes per character. */
export const settingValue = v.union([text(0, 10_000), v.number(), v.boolean()])

export const listTopics = endpoint({
  method: 'GET',
  path: '/topics',
  summary: 'List topics with their sizes, rates and lags',
  right: 'Describe on the topic',
  query: { search, internal: flag('Includes the internal topics.'), count: counting, ...paging() },
  response: page(topicSummary, { total: v.number() })
})

export const createTopic = endpoint({
  method: 'POST',
  path: '/topics',
  summary: 'Create a topic',
  description: 'In the response, a count that was left to the default is -1 if the caller may not look it up.',
  right: 'Create on the topic or the cluster',
  body: v.strictObject({
    name: topicName,
    partitions: v.optional(int32(1)),
    replicas: v.optional(whole(1, 2 ** 15 - 1)),
    settings: v.optional(doc(v.record(text(), settingValue), 'Such as {"retention.ms": "7d"}.'), {})
  }),
  response: v.object({ name: v.string(), id: v.string(), partitions: v.number(), replicas: v.number() })
})

export const getTopic = endpoint({
  method: 'GET',
  path: '/topics/:topic',
  summary: 'Describe a topic with its partitions, groups and settings',
  right: 'Describe on the topic; DescribeConfigs for its settings',
  params: ofTopic,
  query: { count: counting },
  response: topicDetails
})

const topicContents = v.object({
  id: v.string(),
  messages: topic.stored,
  written: doc(known, 'The sum of the known end offsets, which grows with each message.'),
  delayed: doc(known, 'Like `halves` and `schedules`, it is null without Read on the topic.'),
  halves: known,
  schedules: v.nullable(v.array(v.string())),
  groups: doc(v.array(v.string()), 'The groups that have offsets in the topic.'),
  incomplete
})
export type TopicContents = Shape<typeof topicContents>
const seenContents = seen('`GET /topics/{topic}/contents`')

export const getContents = endpoint({
  method: 'GET',
  path: '/topics/:topic/contents',
  summary: 'List what the deletion of a topic would delete',
  right: 'Describe on the topic',
  params: ofTopic,
  response: topicContents
})

export const deleteTopic = endpoint({
  method: 'DELETE',
  path: '/topics/:topic',
  summary: 'Delete a topic with all its messages, schedules and committed offsets',
  right: 'Delete on the topic',
  params: ofTopic,
  query: { seen: seenContents }
})

export const alterTopic = endpoint({
  method: 'PATCH',
  path: '/topics/:topic/settings',
  summary: 'Change settings of a topic; null restores a default',
  right: 'AlterConfigs on the topic',
  params: ofTopic,
  query: { seen: seen("the topic's `id` and its settings, by their names") },
  body: v.record(text(), v.nullable(settingValue))
})

const retentionLoss = v.object({
  topic: v.string(),
  offsets: doc(known, 'The most offsets that retention would delete now, or null if unknown. For a size, an estimate.'),
  stored: doc(known, 'All offsets of the topic.'),
  compacts: doc(v.boolean(), 'Whether compaction would begin.')
})
export type RetentionLoss = Shape<typeof retentionLoss>

export const listRetentionLosses = endpoint({
  method: 'GET',
  path: '/retention-losses',
  summary: 'Preview what another retention would delete',
  right: 'Describe and DescribeConfigs on the topic',
  query: {
    topic: v.optional(doc(topicName, 'Without it, the settings are taken as defaults of the cluster.')),
    'retention.ms': v.optional(text()),
    'retention.bytes': v.optional(text()),
    'cleanup.policy': v.optional(text())
  },
  response: v.object({ items: v.array(retentionLoss), incomplete })
})

export const getTopicDefaults = endpoint({
  method: 'GET',
  path: '/cluster/defaults',
  summary: 'List the settings that topics have unless they set their own',
  right: 'DescribeConfigs on the cluster',
  response: v.object({ settings: v.array(setting) })
})

export const alterTopicDefaults = endpoint({
  method: 'PATCH',
  path: '/cluster/defaults',
  summary: 'Change cluster-wide defaults of topics; null removes one',
  description: "They apply at once to all topics without a value of their own, and outrank the brokers' configuration.",
  right: 'AlterConfigs on the cluster',
  query: { seen: seen('the defaults, by their names') },
  body: v.record(text(), v.nullable(settingValue))
})

export const addPartitions = endpoint({
  method: 'POST',
  path: '/topics/:topic/partitions',
  summary: 'Add partitions to a topic',
  description: 'Most keys then select other partitions. Without `force`, that is refused for a compacted or ' +
    'deduplicating topic with messages, and while messages with keys are unread. That check needs Read and ' +
    'DescribeConfigs on the topic, and Describe on its groups. If delayed messages with names are waiting, ' +
    'the topic gets the setting `ringmq.delay.key.partitions`, which keeps those names in their partitions.',
  right: 'Alter on the topic',
  params: ofTopic,
  query: { seen: seen("the topic's `id` and its number of `partitions`") },
  body: v.strictObject({
    total: doc(int32(1), 'The new number of partitions, including the existing ones.'),
    force: flag('Accepts that moved keys break their order, compaction or deduplication.')
  })
})

export const truncateTopic = endpoint({
  method: 'POST',
  path: '/topics/:topic/truncate',
  summary: 'Delete the oldest messages of a topic, or all',
  right: 'Delete on the topic',
  params: ofTopic,
  query: { seen: seen("the topic's `id`") },
  body: v.strictObject({
    below: doc(
      v.union([v.literal('end'), whole(), v.array(v.strictObject({ partition: int32(), offset: whole() }))]),
      'The first offset to keep, one for each listed partition, or `end` to keep nothing. An offset beyond the end ' +
        'of a partition is refused.'
    ),
    partitions: v.optional(v.array(int32())),
    count: counting,
    dryRun
  }),
  response: v.object({
    executed: v.boolean(),
    id: doc(v.string(), "The topic's id."),
    changes: v.array(
      v.object({
        partition: v.number(),
        before: v.number(),
        after: v.number(),
        deleted: messageCount('The messages between them.')
      })
    ),
    warning: v.optional(doc(v.string(), 'Present if a preview could not check that the topic allows the deletion.'))
  })
})

export const releaseSlots = endpoint({
  method: 'POST',
  path: '/topics/:topic/release-slots',
  summary: 'Free the ordering slots of a topic that all groups have read',
  right: 'Alter and Read on the topic, Delete and DescribeConfigs for its messages; ' +
    'Describe on the cluster and on all groups',
  params: ofTopic,
  query: { seen: seenContents },
  body: v.strictObject({
    deleteMessages: doc(v.optional(v.boolean()), 'Delete the messages, which a later group would read out of order.'),
    oldProducersStopped: doc(
      v.optional(v.boolean()),
      'Confirm that no ordered producer of an earlier version or another library is running.'
    )
  }),
  response: v.object({
    freed: v.number(),
    kept: doc(v.number(), 'The slots that keep their partitions, because producers used them during the release.')
  })
})

export const placeMessageGroup = endpoint({
  method: 'GET',
  path: '/topics/:topic/message-groups/:messageGroup',
  summary: 'Find the slot and partition of a message group',
  right: 'Describe on the topic',
  params: { ...ofTopic, messageGroup: text(1) },
  response: v.object({ messageGroup: v.string(), slot: v.number(), partition: known })
})
