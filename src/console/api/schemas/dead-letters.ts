/** The endpoints for dead letters, which are the messages that a consumer group has given up on. */
import * as v from 'valibot'
import {
  doc,
  dryRun,
  incomplete,
  int32,
  known,
  page,
  paging,
  search,
  seen,
  showing,
  text,
  topicName,
  whole
} from './common.ts'
import { endpoint, type Shape } from './endpoint.ts'
import { content } from './messages.ts'

const ofBox = { topic: topicName, group: text(1) }

export const errorGroup = v.object({
  pattern: doc(v.string(), 'The first line of the error, with `#` for each number and id.'),
  error: doc(v.string(), 'The newest error of this pattern.'),
  count: v.number(),
  firstMs: known,
  lastMs: known
})
export type ErrorGroup = Shape<typeof errorGroup>

const box = {
  topic: v.string(),
  group: v.string(),
  deadLetterTopic: v.string(),
  count: v.number(),
  lastMs: known,
  errors: doc(v.array(errorGroup), 'The most frequent first.')
}
export const deadLetterBox = v.object(box)
export type DeadLetterBox = Shape<typeof deadLetterBox>

export const deadLetter = v.object({
  id: v.string(),
  partition: doc(v.number(), 'Like `offset` and `timestamp`, that of the original message.'),
  offset: v.number(),
  timestamp: v.number(),
  ...content,
  attempts: v.number(),
  error: v.nullable(v.string()),
  firstFailureMs: known,
  lastFailureMs: known
})
export type DeadLetter = Shape<typeof deadLetter>

export const choosing = {
  ids: v.optional(v.array(v.pipe(v.string(), v.regex(/^[0-9]{1,9}-[0-9]{1,15}$/, 'expected an id such as 0-17')))),
  key: v.optional(doc(text(), 'The whole key, as it is stored or decoded.')),
  error: v.optional(doc(text(1), 'Text that the error contains.')),
  pattern: v.optional(doc(text(), 'The `pattern` of a group of errors.'))
}

export const listBoxes = endpoint({
  method: 'GET',
  path: '/dead-letters',
  summary: 'Count the dead letters of each topic and group, by error',
  right: 'Read and DescribeConfigs on the dead-letter topic',
  query: { search, ...paging(100) },
  response: page(deadLetterBox, { total: v.number() })
})

export const getBox = endpoint({
  method: 'GET',
  path: '/dead-letters/:topic/:group',
  summary: 'Count the dead letters of one topic and group, by error',
  right: 'Read and DescribeConfigs on the dead-letter topic',
  params: ofBox,
  response: v.object({ ...box, incomplete })
})

export const listLetters = endpoint({
  method: 'GET',
  path: '/dead-letters/:topic/:group/letters',
  summary: 'List dead letters',
  right: 'Read and DescribeConfigs on the dead-letter topic',
  params: ofBox,
  query: { ...choosing, ...showing, ...paging(100, 1000) },
  response: page(deadLetter, {})
})

const ends = v.array(v.strictObject({ partition: int32(), offset: whole() }))

export const settleLetters = endpoint({
  method: 'POST',
  path: '/dead-letters/:topic/:group/:action',
  summary: 'Redrive or drop dead letters, or preview that',
  description: 'Choose the letters with filters, or with `all`. Each letter is redriven once, and only to its group.',
  right: 'those of the role `redrive`',
  params: { ...ofBox, action: v.picklist(['redrive', 'drop']) },
  query: { seen: seen("the preview's `count`") },
  body: v.strictObject({
    ...choosing,
    all: v.optional(v.literal(true)),
    below: v.optional(doc(ends, 'The `below` of a preview. It leaves out the letters that have arrived since.')),
    dryRun
  }),
  response: v.object({ executed: v.boolean(), count: v.number(), below: v.optional(ends), incomplete })
})
