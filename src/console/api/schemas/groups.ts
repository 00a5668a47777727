/** The endpoints for consumer groups and share groups: their lag, offsets and settings. */
import * as v from 'valibot'
import {
  bytesIn,
  counting,
  doc,
  dryRun,
  duration,
  finding,
  flag,
  incomplete,
  int32,
  known,
  messageCount,
  moment,
  page,
  paging,
  payload,
  search,
  seen,
  setting,
  showing,
  text,
  topicName,
  whole
} from './common.ts'
import { endpoint, type Shape } from './endpoint.ts'
import { isolation, message } from './messages.ts'
import { lagFields, lagTotals, rate, settingValue } from './topics.ts'

const ofGroup = { group: text() }

const failures = v.object({
  hasFailingKeys: doc(v.nullable(v.boolean()), 'Whether an unfinished message of a share group has failed.'),
  retries: doc(v.number(), 'The failed messages that wait for a retry. With the mode `wait`, one for each partition.'),
  hasDeadLetters: v.boolean()
})
export type Failures = Shape<typeof failures>

const group = {
  name: v.string(),
  type: doc(v.string(), '`share`, or the protocol of a consumer group: `classic` or `consumer`.'),
  state: doc(v.string(), '`Empty` without members, `Stable`, or a step of a rebalance.'),
  coordinator: v.number(),
  ...lagTotals,
  inRate: rate,
  outRate: rate,
  failures: doc(failures, 'Retries and dead letters show only with Describe on their topics.'),
  topics: v.array(v.object({ topic: v.string(), ...lagTotals, inRate: rate, isRetryTopic: v.boolean() }))
}

export const groupSummary = v.object({ ...group, members: known })
export type GroupSummary = Shape<typeof groupSummary>

const blockedKey = v.object({
  topic: v.string(),
  partition: v.number(),
  offset: doc(v.number(), "The offset of the key's first unfinished message."),
  key: v.optional(doc(v.nullable(payload), 'Absent without Read on the topic, or if the message is gone.')),
  waiting: doc(v.number(), 'The later messages of the key, as far as the leader has looked ahead.'),
  attempts: v.number(),
  member: doc(v.nullable(v.string()), 'The id of the member that is working on the message.'),
  failingMs: doc(known, 'How long ago the message first failed; null if it has not.'),
  runningMs: doc(known, 'For at least how long a member has been working on the message; null if none is.'),
  lastError: doc(v.nullable(v.string()), "The last error of the SDK's handler; null without Read on the topic."),
  isWindowFull: doc(v.boolean(), 'Whether newer messages of all keys wait in this partition.'),
  reason: doc(v.string(), 'Why the message is not finished, in words.')
})

export const groupDetails = v.object({
  ...group,
  assignor: v.string(),
  members: v.array(v.object({
    id: v.string(),
    instanceId: v.nullable(v.string()),
    clientId: v.string(),
    host: v.string(),
    assignment: v.array(v.object({ topic: v.string(), partitions: v.array(v.number()) }))
  })),
  partitions: v.array(v.object({
    topic: v.string(),
    partition: v.number(),
    member: doc(
      v.nullable(v.string()),
      'The id of the member that reads the partition; in a share group, one of them.'
    ),
    leader: known,
    committed: doc(known, 'In a share group, the first offset that is not finished.'),
    start: known,
    end: known,
    stableEnd: doc(known, 'Where read-committed consumers stop. An open transaction keeps it below `end`.'),
    ...lagFields,
    delayedRetries: doc(known, 'The messages that wait here for their next attempt; null except in a retry topic.'),
    isArchived: v.optional(
      doc(v.boolean(), 'Whether the next message is only in the archive; its age is then unknown.')
    ),
    isStuck: doc(v.boolean(), 'Whether its member gets nowhere here, although the group reads other partitions.')
  })),
  expiries: doc(
    v.array(v.object({ topic: v.string(), expiresAtMs: v.number() })),
    'When the offsets expire in each topic that no member reads, the earliest first.'
  ),
  blockedKeys: doc(v.array(blockedKey), 'Up to 20 keys that hold up messages in a share group, failing ones first.'),
  omittedKeys: doc(v.number(), 'The number of further keys that hold up messages.'),
  parked: doc(
    v.array(v.object({ topic: v.string(), partition: v.number(), keys: v.number(), messages: v.number() })),
    'The partitions in which the later messages of some keys wait outside the window, so that other keys go on.'
  ),
  waits: doc(
    v.array(v.object({ topic: v.string(), partition: v.number(), reason: v.string() })),
    'The partitions in which the leader holds back all new messages of a share group.'
  ),
  findings: doc(v.array(finding), 'Why the group lags, the most likely cause first.'),
  incomplete
})
export type GroupDetails = Shape<typeof groupDetails>

const offsets = v.array(v.strictObject({ topic: topicName, partition: int32(), offset: whole() }))

const seenOffsets = seen('the `offsets` to delete, as a list of `[topic, partition, committed]`')

export const listGroups = endpoint({
  method: 'GET',
  path: '/groups',
  summary: 'List consumer groups and share groups with their lag',
  right: 'Describe on the group and its topics',
  query: { search, count: counting, ...paging() },
  response: page(groupSummary, { total: v.number() })
})

export const getGroup = endpoint({
  method: 'GET',
  path: '/groups/:group',
  summary: 'Describe a group, and explain its lag',
  right: 'Describe on the group and its topics',
  params: ofGroup,
  query: { count: counting },
  response: groupDetails
})

export const deleteGroup = endpoint({
  method: 'DELETE',
  path: '/groups/:group',
  summary: 'Delete a group that has no members',
  right: 'Delete on the group',
  params: ofGroup,
  query: { seen: seenOffsets }
})

export const getGroupSettings = endpoint({
  method: 'GET',
  path: '/groups/:group/settings',
  summary: 'List the settings of a group',
  right: 'DescribeConfigs on the group',
  params: ofGroup,
  response: v.object({ settings: v.array(setting) })
})

export const alterGroup = endpoint({
  method: 'PATCH',
  path: '/groups/:group/settings',
  summary: 'Change settings of a group; null restores a default',
  description: 'The group need not exist yet, and its settings outlive it.',
  right: 'AlterConfigs on the group',
  params: ofGroup,
  query: { seen: seen('the settings, by their names') },
  body: v.record(text(), v.nullable(settingValue))
})

export const readAsGroup = endpoint({
  method: 'POST',
  path: '/groups/:group/read',
  summary: 'Read from the committed offsets of a group',
  description: 'The request joins no group, and is refused while the group has members. Send `offsets` to ' +
    '`PUT /groups/{group}/offsets` once the messages are processed. Competing workers should use jobs.',
  right: 'Read on the group and the topic',
  params: ofGroup,
  body: v.strictObject({
    topic: topicName,
    limit: v.optional(whole(1, 10_000), 100),
    wait: v.optional(duration('60s'), 0),
    commit: flag('Commits before the response is sent, so that a lost response loses its messages.'),
    isolation,
    ...showing
  }),
  response: v.object({ items: v.array(message), offsets, incomplete })
})

export const commitOffsets = endpoint({
  method: 'PUT',
  path: '/groups/:group/offsets',
  summary: 'Commit offsets for a group that has no members',
  right: 'Read on the group and the topics',
  params: ofGroup,
  body: v.strictObject({
    offsets,
    items: v.optional(doc(v.unknown(), 'Allowed, like `incomplete`, so that the response of a read can be sent back.')),
    incomplete: v.optional(v.unknown())
  })
})

export const deleteOffsets = endpoint({
  method: 'DELETE',
  path: '/groups/:group/offsets/:topic',
  summary: "Delete a group's offsets of one topic",
  right: 'Delete on the group, and Read on the topic',
  params: { ...ofGroup, topic: topicName },
  query: { seen: seenOffsets }
})

export const retryNow = endpoint({
  method: 'POST',
  path: '/groups/:group/retry',
  summary: 'Try the failed or postponed messages of a share group now',
  description: 'Name a `key` of an ordered group, one message by `topic`, `partition` and `offset`, or `all`.',
  right: 'Read on the group and the topics',
  params: ofGroup,
  body: v.strictObject({
    key: v.optional(bytesIn),
    all: flag('Ends all waits, or those in `topic`.'),
    topic: v.optional(topicName),
    partition: v.optional(int32()),
    offset: v.optional(whole())
  }),
  response: v.object({ retried: doc(v.number(), 'The number of messages whose wait has ended.') })
})

export const skipMessage = endpoint({
  method: 'POST',
  path: '/groups/:group/skip',
  summary: 'Skip the message that blocks a key in a share group',
  description: 'The message first becomes a dead letter. Creating a missing dead-letter topic needs the role ' +
    '`retrying-consumer`. If the message is finished or not the first of its key, nothing changes, and the status ' +
    'is 409.',
  right: 'Read on the group and the topic, and Write on the dead-letter topic',
  params: ofGroup,
  body: v.strictObject({
    topic: topicName,
    partition: int32(),
    offset: whole(),
    deadLetter: v.optional(doc(v.boolean(), 'If false, no dead letter is stored.'), true),
    dryRun: flag('Returns where the dead letter would be stored, and changes nothing.')
  }),
  response: v.object({
    topic: v.string(),
    partition: v.number(),
    offset: v.number(),
    deadLetterTopic: doc(v.nullable(v.string()), 'Null if the message has no dead letter.')
  })
})

export const resetOffsets = endpoint({
  method: 'POST',
  path: '/groups/:group/reset',
  summary: 'Reset the offsets of a group, or preview that',
  description: 'Only the preview works while the group has members. A share group gets all messages from the new ' +
    'offsets on, even those that it had finished.',
  right: 'Read on the group and the topics',
  params: ofGroup,
  query: { seen: seen('the `committed` offsets, as a list of each `before` in `changes`') },
  body: v.strictObject({
    to: v.union([
      v.picklist(['earliest', 'latest']),
      v.strictObject({ offset: whole() }),
      v.strictObject({ time: moment }),
      v.strictObject({ ago: duration() }),
      v.strictObject({ shift: whole(-1e15, 1e15) }),
      v.strictObject({ offsets })
    ], 'expected "earliest", "latest", {"offset": 17}, {"time": "2026-12-31T18:00Z"}, {"ago": "1h"} or {"shift": -10}'),
    topic: v.optional(
      doc(topicName, 'By default, all topics in which the group has offsets; its retry topics only with `latest`.')
    ),
    partitions: v.optional(v.array(int32())),
    share: flag('Creates a share group, if the group does not exist yet.'),
    count: counting,
    dryRun
  }),
  response: v.object({
    executed: v.boolean(),
    members: doc(v.number(), 'The number of members, which must stop before the reset.'),
    changes: v.array(v.object({
      topic: v.string(),
      partition: v.number(),
      before: known,
      after: known,
      end: v.number(),
      passed: messageCount('The messages between `before` and `after`, which the group skips or reads again.'),
      unread: messageCount('The messages from `after` on.'),
      note: v.string()
    }))
  })
})
