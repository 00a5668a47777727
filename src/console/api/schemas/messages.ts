/** The endpoints that produce, search, follow and export messages. */
import * as v from 'valibot'
import {
  base64,
  boundedBytes,
  bytes,
  bytesIn,
  doc,
  duration,
  type Gap,
  idempotencyHeader,
  incomplete,
  int32,
  known,
  messageDelay,
  moment,
  paging,
  payload,
  type Problem,
  showing,
  text,
  whole
} from './common.ts'
import { endpoint, type Shape } from './endpoint.ts'
import { ofPartition, ofTopic } from './topics.ts'

export const content = {
  key: v.nullable(payload),
  value: v.nullable(payload),
  headers: v.array(v.object({ name: v.string(), value: v.nullable(bytes) }))
}

export const message = v.object({ partition: v.number(), offset: v.number(), timestamp: v.number(), ...content })
export type Message = Shape<typeof message>

const sending = {
  partition: v.optional(int32()),
  timestamp: v.optional(moment),
  delay: v.optional(messageDelay),
  at: v.optional(moment),
  delayName: v.optional(doc(boundedBytes(255), 'A name by which to find a message with `delay` or `at`.')),
  replace: v.optional(doc(v.boolean(), 'Cancels the pending message with the same name, instead of failing.')),
  hold: v.optional(
    doc(messageDelay, 'Holds the message until its release, at most this long. `delay` counts from then.')
  ),
  cancelDelayed: v.optional(doc(boundedBytes(255), 'The name of a delayed message to cancel now, in any partition.')),
  cancelDelayedIn: v.optional(doc(text(1), 'The topic of that message, if it is another.')),
  cancel: v.optional(
    doc(boundedBytes(255), 'The name of a message of this topic to cancel when this one is delivered.')
  ),
  release: v.optional(doc(boundedBytes(255), 'Like `cancel`, but releases a held message.')),
  priority: v.optional(doc(int32(), 'Among due messages, the smallest goes first. The default is 1024.')),
  messageGroup: v.optional(doc(text(1), 'Messages of one group stay in order.'))
}

const subject = {
  subject: doc(text(1), 'The subject of the schema registry with which the JSON is encoded.'),
  version: v.optional(doc(int32(1), "The subject's version; the latest by default.")),
  messageType: v.optional(doc(text(1), 'A Protobuf message (by default the first), or a branch of an Avro union.'))
}
const bySubject = v.union([
  v.strictObject({ ...subject, json: v.unknown() }),
  v.strictObject({ ...subject, text: v.string() })
])
export type BySubject = v.InferOutput<typeof bySubject>
const payloadIn = v.union([bytesIn, bySubject], `${bytesIn.message}, or {"subject": "…", "json": …}`)

export const newMessage = v.strictObject({
  value: v.nullable(payloadIn),
  key: v.optional(v.nullable(payloadIn)),
  schemaIdIn: v.optional(doc(v.picklist(['prefix', 'header']), "Where a subject's id goes; `prefix` by default.")),
  headers: v.optional(
    v.union([
      v.array(v.strictObject({ name: text(), value: v.nullable(bytesIn) })),
      v.record(text(), v.nullable(bytesIn))
    ]),
    []
  ),
  ...sending
})
export type NewMessage = v.InferOutput<typeof newMessage>

export const sent = v.object({
  partition: v.number(),
  offset: doc(known, 'Null for a delayed message, which has no offset yet, and for a dropped duplicate.'),
  id: doc(v.nullable(v.string()), 'The id of a delayed message.'),
  matched: v.optional(doc(v.boolean(), 'Whether its cancellation, release or replacement has found a message.'))
})
export type Sent = Shape<typeof sent>

export const produce = endpoint({
  method: 'POST',
  path: '/topics/:topic/messages',
  summary: 'Send the body as one message',
  description: 'The body is stored byte for byte, whatever its type. The response follows the commit. ' +
    'The header `Idempotency-Key` needs a topic with `ringmq.dedup=id`.',
  right: 'Write on the topic',
  params: ofTopic,
  query: {
    key: v.optional(v.string()),
    header: v.optional(doc(v.array(v.string()), '`NAME:VALUE`, once for each header.'), []),
    ...sending
  },
  headers: idempotencyHeader,
  body: 'bytes',
  response: sent
})

export const produceBatch = endpoint({
  method: 'POST',
  path: '/topics/:topic/messages/batch',
  summary: 'Send several messages',
  description: 'A batch is not atomic. If some messages fail, the problem has the outcome of each in `results`. ' +
    'A key or value such as `{"subject": "orders-value", "json": …}` is encoded with that schema of the registry. ' +
    'If the first tombstone with such a key differs from the stored keys, `warning` says how.',
  right: 'Write on the topic',
  params: ofTopic,
  query: { create: v.optional(doc(v.boolean(), 'If false, a topic that does not exist is refused.'), true) },
  body: v.strictObject({ messages: v.pipe(v.array(newMessage), v.minLength(1), v.maxLength(10_000)) }),
  response: v.object({ results: v.array(sent), warning: v.optional(v.string()) })
})

const subjects = v.object({ key: v.nullable(v.string()), value: v.nullable(v.string()) })
export type Subjects = Shape<typeof subjects>

export const getSubjects = endpoint({
  method: 'GET',
  path: '/topics/:topic/subjects',
  summary: 'Find the subjects with which to encode messages',
  description: 'They are `TOPIC-key` and `TOPIC-value`. Each is null unless the schema registry has it.',
  right: 'Write on the topic',
  params: ofTopic,
  response: subjects
})

const conditions = (description: string) => v.optional(doc(v.pipe(v.array(text()), v.maxLength(16)), description), [])

export const filtering = {
  contains: v.optional(
    doc(
      text(),
      'Text that the key, the value or a header contains, in this case, also if JSON escapes it. It is trimmed.'
    )
  ),
  key: v.optional(doc(text(), 'The whole key.')),
  keyBase64: v.optional(doc(base64, 'The whole key, if it is not text.')),
  header: conditions('`NAME:VALUE`, or `NAME` for any value.'),
  json: conditions('A path in the value, one of `= != ~ < <= > >=`, and a text or number: `items[0].price>=20`.')
}

export const isolation = v.optional(v.picklist(['read-committed', 'read-uncommitted']), 'read-committed')

export const selecting = {
  partition: v.optional(doc(v.array(int32()), 'The partitions to read; all by default.')),
  from: v.optional(doc(
    v.pipe(v.string(), v.regex(/^(earliest|latest|[0-9]{1,15})$/, 'expected earliest, latest or an offset')),
    'Where to begin in each partition: `earliest`, `latest` or an offset.'
  )),
  since: v.optional(moment),
  isolation,
  ...filtering,
  decode: v.optional(doc(v.boolean(), 'Whether keys and values that name a schema are decoded.'), true),
  ...showing
}

export const ranging = {
  ...selecting,
  until: v.optional(doc(moment, 'Excludes this time. Timestamps can be out of order, so later offsets are read too.')),
  order: v.optional(doc(v.picklist(['oldest', 'newest']), 'Which messages come first.'), 'oldest')
}

export const searchResult = v.object({
  items: v.array(message),
  cursor: doc(v.string(), 'Continues after this page. With `order=oldest` it later finds new messages too.'),
  done: doc(v.boolean(), 'Whether nothing is left to search. See `incomplete` for what was passed over.'),
  stoppedBy: v.picklist(['end', 'limit', 'time', 'bytes']),
  covered: doc(
    v.array(v.object({ partition: v.number(), start: v.number(), end: v.number() })),
    'The offsets that this request has searched; `end` is exclusive.'
  ),
  scanned: v.object({ offsets: v.number(), bytes: v.number(), ms: v.number() }),
  remaining: doc(v.number(), 'The number of offsets that are left to search.'),
  incomplete
})
export type SearchResult = Shape<typeof searchResult>

export const searchMessages = endpoint({
  method: 'GET',
  path: '/topics/:topic/messages',
  summary: 'Read or search messages',
  description: 'A message must pass all filters. A search stops after 5 s or 256 MiB; repeat it with the `cursor` ' +
    'until it is `done`. It is complete only if no page has an entry in `incomplete`, where `messages` counts those ' +
    'that it could not judge, and `OPEN_TRANSACTION` says where one hides the later offsets. ' +
    'With `wait`, a request that finds nothing waits for new messages.',
  right: 'Read on the topic',
  params: ofTopic,
  query: { ...ranging, ...paging(100), wait: v.optional(duration('60s'), 0) },
  response: searchResult
})

export const tailMessages = endpoint({
  method: 'GET',
  path: '/topics/:topic/messages/tail',
  summary: 'Follow new messages as server-sent events',
  description: 'The events are `ready`, `message`, `skipped` with a number of `offsets`, `heartbeat`, and `problem`, ' +
    'which ends the stream. The header Last-Event-ID, or `cursor`, continues after the event with that id.',
  right: 'Read on the topic',
  params: ofTopic,
  query: {
    ...selecting,
    cursor: v.optional(v.string()),
    rate: v.optional(doc(whole(1), 'After this many messages within a second, skips to the end of the topic.'))
  },
  response: ['text/event-stream']
})

export const exportMessages = endpoint({
  method: 'GET',
  path: '/topics/:topic/messages/export',
  summary: 'Download messages as NDJSON or CSV',
  description: 'A CSV cell that a spreadsheet would take for a formula gets an apostrophe in front. A download that ' +
    'cannot be completed is cut off, so that it never looks complete. With `undecoded=skip`, the header ' +
    '`RingMQ-Incomplete` is `UNDECODED_MESSAGE` if messages are left out, or `UNKNOWN` if the download begins before ' +
    'the search has ended. `RingMQ-Skipped` has their number, with a `+` if more may follow. ' +
    'In any export, `RingMQ-Incomplete` is `OPEN_TRANSACTION` if one hides the later offsets of a partition.',
  right: 'Read on the topic',
  params: ofTopic,
  query: {
    ...ranging,
    format: v.optional(v.picklist(['ndjson', 'csv']), 'ndjson'),
    limit: v.optional(whole(1)),
    undecoded: v.optional(doc(v.picklist(['fail', 'skip']), 'What to do if a filter cannot judge a message.'), 'fail'),
    summary: v.optional(doc(
      v.boolean(),
      'Adds a last line of JSON with `messages`, `done` and `incomplete`, or with the `problem` that ended the export.'
    ))
  },
  response: ['application/x-ndjson', 'text/csv']
})

/** The last line of an export with `summary`. */
export type ExportSummary =
  { readonly messages: number, readonly done: boolean, readonly incomplete: readonly Gap[] } |
  { readonly problem: Problem }

const ofMessage = { ...ofPartition, offset: whole(0, 1e15) }

export const getMessage = endpoint({
  method: 'GET',
  path: '/topics/:topic/partitions/:partition/messages/:offset',
  summary: 'Read one message',
  right: 'Read on the topic',
  params: ofMessage,
  query: { isolation, ...showing },
  response: message
})

export const downloadMessage = endpoint({
  method: 'GET',
  path: '/topics/:topic/partitions/:partition/messages/:offset/:part',
  summary: 'Download the raw key or value of a message',
  right: 'Read on the topic',
  params: { ...ofMessage, part: v.picklist(['key', 'value']) },
  query: { isolation },
  response: ['application/octet-stream']
})
