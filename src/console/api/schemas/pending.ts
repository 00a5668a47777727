/** The endpoints for messages that consumers cannot read yet, because they are delayed or await a commit. */
import * as v from 'valibot'
import {
  doc,
  flag,
  incomplete,
  known,
  messageDelay,
  moment,
  page,
  paging,
  search,
  seen,
  showing,
  text,
  topicName
} from './common.ts'
import { endpoint, type Shape } from './endpoint.ts'
import { content } from './messages.ts'
import { ofTopic } from './topics.ts'

const messageId = v.pipe(
  v.string(),
  v.regex(/^[0-9a-f]{8}-[0-9]{1,9}-[0-9]{1,15}$/, 'expected the id of a message, such as 4f1c22ab-0-17')
)
const ofDelayed = {
  ...ofTopic,
  id: doc(text(1), 'The id of the message, or `name:` and its name.')
}

const asSeen = { seen: seen("the message's `dueMs`") }

const pending = {
  id: v.nullable(v.string()),
  delayName: v.nullable(v.string()),
  topic: v.nullable(v.string()),
  partition: known,
  state: doc(
    v.string(),
    '`waiting`, `held`, `delivered`, `cancelled`, `replaced`, `expired`, `ended`, ' +
      '`prepared`, `inDoubt` or `rolledBack`.'
  ),
  dueMs: doc(known, 'For a held message, when it expires.'),
  bytes: v.number(),
  deliveredOffset: known,
  priority: v.optional(v.number()),
  afterReleaseMs: v.optional(doc(v.number(), 'The delay of a held message, which counts from its release.')),
  cancels: v.optional(doc(v.string(), 'The name of the message that its delivery cancels.')),
  releases: v.optional(doc(v.string(), 'The name of the message that its delivery releases.')),
  awaitsTransaction: v.optional(
    doc(v.boolean(), 'A cancel, release or replacement names it, and waits for an open transaction.')
  ),
  foundIn: v.optional(doc(v.array(v.number()), 'The partitions that have a message with its name, if several do.'))
}
export const delayedMessage = v.object(pending)
export type DelayedMessage = Shape<typeof delayedMessage>

const listedMessage = v.object({ ...pending, key: v.optional(content.key), value: v.optional(content.value) })
export type ListedMessage = Shape<typeof listedMessage>

export const delayedTotals = v.object({
  topic: v.string(),
  pending: v.number(),
  pendingBytes: v.number(),
  delivered: doc(v.number(), 'Like `cancelled` and `failed`, counted since the election of the leaders.'),
  cancelled: v.number(),
  failed: v.number(),
  nextDueMs: known,
  lateMs: doc(v.number(), 'For how long the next message has been overdue.')
})
export type DelayedTotals = Shape<typeof delayedTotals>

export const countDelayed = endpoint({
  method: 'GET',
  path: '/delayed',
  summary: 'List the topics that have delayed messages',
  right: 'Read on the topic',
  query: { search, ...paging() },
  response: page(delayedTotals, { total: v.number() })
})

export const listDelayed = endpoint({
  method: 'GET',
  path: '/topics/:topic/delayed',
  summary: 'List waiting and held messages by their due time',
  right: 'Read on the topic',
  params: ofTopic,
  query: {
    since: v.optional(moment),
    until: v.optional(moment),
    name: v.optional(doc(text(1), 'Lists only the messages with this name. Each partition can have one.')),
    content: flag('Includes keys and values, as far as they fit into 8 MiB.'),
    ...showing,
    ...paging(100)
  },
  response: page(listedMessage, { totals: delayedTotals })
})

export const getDelayed = endpoint({
  method: 'GET',
  path: '/topics/:topic/delayed/:id',
  summary: 'Show the state, content and history of a delayed or half message',
  description:
    'In every route of a delayed message, `{id}` may also be `name:NAME`, which finds the message in any partition.',
  right: 'Read on the topic',
  params: ofDelayed,
  query: showing,
  response: v.object({
    ...pending,
    key: v.optional(content.key),
    value: v.optional(doc(content.value, 'Like `key` and `headers`, present until the message has ended.')),
    headers: v.optional(content.headers),
    contentError: v.optional(doc(v.string(), 'Why they are missing, such as `TOPIC_AUTHORIZATION_FAILED`.')),
    history: v.array(v.string())
  })
})

export const cancelDelayed = endpoint({
  method: 'DELETE',
  path: '/topics/:topic/delayed/:id',
  summary: 'Cancel a delayed message',
  right: 'Write on the topic',
  params: ofDelayed,
  query: asSeen,
  response: delayedMessage
})

export const releaseDelayed = endpoint({
  method: 'POST',
  path: '/topics/:topic/delayed/:id/release',
  summary: 'Release a held message',
  right: 'Write on the topic',
  params: ofDelayed,
  query: asSeen,
  response: delayedMessage
})

export const rescheduleDelayed = endpoint({
  method: 'PATCH',
  path: '/topics/:topic/delayed/:id',
  summary: 'Give a delayed message another due time',
  description: 'A time that passed more than a minute ago is refused. A `delay` of 0 delivers the message now.',
  right: 'Write on the topic',
  params: ofDelayed,
  query: asSeen,
  body: v.union(
    [v.strictObject({ at: moment }), v.strictObject({ delay: messageDelay })],
    'expected {"at": "2026-12-31T18:00:00Z"} or {"delay": "30m"}'
  ),
  response: delayedMessage
})

export const halfMessage = v.object({
  id: v.string(),
  topic: v.string(),
  partition: v.number(),
  group: v.string(),
  transactionId: v.string(),
  state: v.picklist(['prepared', 'inDoubt']),
  dueMs: doc(v.number(), 'The time of the next check, or when the message came into doubt.'),
  checks: v.number(),
  bytes: v.number()
})
export type HalfMessage = Shape<typeof halfMessage>

const halves = { inDoubt: flag('Lists only the messages that an operator must decide.'), ...paging(100) }

export const listAllHalves = endpoint({
  method: 'GET',
  path: '/half',
  summary: 'List the undecided half messages of all topics',
  right: 'Read on the topic',
  query: halves,
  response: page(halfMessage, {})
})

export const listHalves = endpoint({
  method: 'GET',
  path: '/topics/:topic/half',
  summary: 'List the undecided half messages of a topic',
  right: 'Read on the topic',
  params: ofTopic,
  query: halves,
  response: page(halfMessage, {})
})

export const decideHalf = endpoint({
  method: 'POST',
  path: '/topics/:topic/half/:id/:decision',
  summary: 'Commit or roll back a half message',
  right: 'Write on the topic',
  params: { ...ofTopic, id: messageId, decision: v.picklist(['commit', 'rollback']) },
  response: delayedMessage
})

const ofTransaction = { id: text(1) }

const transactionFields = {
  id: v.string(),
  state: doc(v.string(), '`Ongoing`, `PrepareCommit` or `PrepareAbort` while a transaction is open.'),
  isHanging: doc(v.boolean(), 'Whether it has been open for longer than its timeout, or than five minutes.'),
  producerId: v.number(),
  producerEpoch: v.number(),
  timeoutMs: v.number(),
  startedMs: known,
  coordinator: v.number(),
  topics: v.array(v.object({ topic: v.string(), partitions: v.array(v.number()) }))
}
export const transaction = v.object(transactionFields)
export type Transaction = Shape<typeof transaction>

export const listTransactions = endpoint({
  method: 'GET',
  path: '/transactions',
  summary: 'List open transactions',
  right: 'Describe on the transactional id',
  query: { all: flag('Includes ids without an open transaction.'), topic: v.optional(topicName), search, ...paging() },
  response: page(transaction, { total: v.number() })
})

export const getTransaction = endpoint({
  method: 'GET',
  path: '/transactions/:id',
  summary: 'Describe a transaction, and where it holds back consumers',
  right: 'Describe on the transactional id; Read on its topics',
  params: ofTransaction,
  response: v.object({
    ...transactionFields,
    held: v.array(
      v.object({ topic: v.string(), partition: v.number(), firstOffset: known, stableEnd: known, end: known })
    ),
    incomplete
  })
})

export const abortTransaction = endpoint({
  method: 'POST',
  path: '/transactions/:id/abort',
  summary: 'Abort an open transaction',
  right: 'Write on the transactional id',
  params: ofTransaction,
  query: { seen: seen('the transaction, such as `startedMs` and `producerEpoch`') },
  response: transaction
})
