/** The schemas that many endpoints share. Times in responses are milliseconds since 1970. */
import * as v from 'valibot'
import { parseIsoMoment } from '../../../base/text/moment.ts'
import {
  missingUnit,
  parseByteRate,
  parseDurationWithUnit,
  type Quantity,
  timeMsMin
} from '../../../base/text/units.ts'
import type { Fields, Shape } from './endpoint.ts'

export const doc = <S extends v.GenericSchema>(schema: S, text: string) => v.pipe(schema, v.description(text))

export const whole = (min = 0, max = Number.MAX_SAFE_INTEGER) =>
  v.pipe(v.number(), v.integer(), v.minValue(min), v.maxValue(max))

export const int32 = (min = 0) => whole(min, 2 ** 31 - 1)

/** A schema for a string of bounded length. The default maximum suits text that must also fit into a URL. */
export const text = (lengthMin = 0, lengthMax = 1000) =>
  v.pipe(v.string(), v.minLength(lengthMin), v.maxLength(lengthMax))

export const boundedBytes = (bytesMax: number) =>
  v.pipe(
    v.string(),
    v.minLength(1),
    v.maxLength(bytesMax),
    v.check(value => new TextEncoder().encode(value).length <= bytesMax, `at most ${bytesMax} bytes are allowed`)
  )

export const topicName = v.pipe(
  v.string(),
  v.regex(/^[A-Za-z0-9._-]{1,249}$/, 'the name of a topic has 1 to 249 letters, digits, dots, dashes or underscores')
)

export const flag = (description: string) => v.optional(doc(v.boolean(), description), false)
export const dryRun = flag('Returns what would happen, and changes nothing.')

export const idempotencyHeader = {
  'Idempotency-Key': v.optional(v.pipe(
    v.string(),
    // The standard puts the key in quotes, and most clients do not.
    v.transform(key => key.replace(/^"(.*)"$/, '$1')),
    v.regex(/^[ -~]{1,255}$/, 'expected 1 to 255 ASCII characters')
  ))
}

/** The query parameter of every route that deletes or replaces something. `requireSeen` checks it. */
export const seen = (fields: string) =>
  v.optional(v.pipe(
    doc(v.string(), `A JSON object with what you have read of ${fields}. If that has changed, the code is CHANGED.`),
    v.parseJson(undefined, 'expected a JSON object'),
    v.record(v.string(), v.unknown(), 'expected a JSON object')
  ))

/** A number that is null if it is unknown, for example while a broker is down or without the right to read it. */
export const known = v.nullable(v.number())

export const counting = flag(
  'Also counts messages by reading them. After 8 MiB, further partitions wait for a later request.'
)

const counted = v.object({
  count: v.number(),
  accuracy: doc(
    v.picklist(['exact', 'estimate', 'at-most']),
    'An `estimate` comes from samples or an earlier count, or includes open transactions. With `at-most`, offsets ' +
      'were counted, because the messages are archived or not read yet, or the caller lacks Read on a compacted topic.'
  )
})
export type MessageCount = v.InferOutput<typeof counted>
export const messageCount = (description: string) =>
  v.optional(doc(v.nullable(counted), `${description} Present with the option \`count\`.`))

/** Accepts a number or a text, and gives the handler the number that `parse` makes of it. */
const parsed = (allowed: string, parse: (value: string | number) => number | undefined, quantity?: Quantity) =>
  v.pipe(
    doc(v.union([v.string(), v.number()]), `${allowed[0]!.toUpperCase()}${allowed.slice(1)}.`),
    v.check(
      value => quantity === undefined || missingUnit(value, quantity) === undefined,
      ({ input }) => missingUnit(input, quantity!)!
    ),
    v.transform(value => parse(value) ?? NaN),
    v.check(value => Number.isSafeInteger(value), `expected ${allowed}`)
  )

/** A schema for a duration such as `30s`. A string without a unit is rejected as ambiguous, except for 0. */
export const duration = (limit = '3650d', limitText = limit, quantity?: Quantity) => {
  const limitMs = parseDurationWithUnit(limit)!
  return parsed(
    `a duration with a unit, such as 30s, 30m or 1h; at most ${limitText}`,
    value => {
      const ms = parseDurationWithUnit(value)
      return ms !== undefined && ms <= limitMs ? ms : undefined
    },
    quantity
  )
}

export const byteRate = parsed('bytes per second, as a number or with a unit, such as 50MB', parseByteRate)

/** A schema for a message's delay. The topic's maximum delay is enforced by the partition leader, not here. */
export const messageDelay = duration(undefined, "the topic's ringmq.delay.max, by default 40d")

const momentMsMax = 8.64e15

/** Parses an ISO time. A time without a zone is rejected, because the caller may mean local time. */
function parseZonedMoment (text: string): number | undefined {
  const ms = parseIsoMoment(text)
  return ms !== undefined && /:.*[ZUG+-]/i.test(text) ? ms : undefined
}

export const moment = parsed(
  'a time with Z or an offset, such as 2026-12-31T18:00:00Z, or milliseconds since 1970',
  value => {
    // Restore the + of a time zone offset, which arrives as a space if it was not escaped in the URL's query.
    const ms = /^\d+$/.test(String(value))
      ? Number(value)
      : parseZonedMoment(String(value).replace(/(T[\d:.]+) (?=\d\d:?\d\d$)/, '$1+'))
    return ms !== undefined && (ms === 0 || ms >= timeMsMin) && ms <= momentMsMax ? ms : undefined
  }
)

export const base64 = v.pipe(
  v.string(),
  v.regex(/^[A-Za-z0-9+/_-]*={0,2}$/, 'expected base64'),
  // A decoder would drop a last digit that makes no byte.
  v.check(digits => digits.replace(/=+$/, '').length % 4 !== 1, 'expected base64, but its end is missing')
)

/** Bytes in a request. A plain string stands for `{ text }`. */
export const bytesIn = v.union(
  [v.string(), v.strictObject({ text: v.string() }), v.strictObject({ base64 }), v.strictObject({ json: v.unknown() })],
  'expected a string, {"text": "…"}, {"json": …} or {"base64": "…"}'
)
export type BytesIn = v.InferOutput<typeof bytesIn>

/** Bytes in a response. Exactly one of `text`, `json` and `base64` is present. */
export const bytes = v.object({
  text: v.optional(v.string()),
  json: v.optional(v.unknown()),
  base64: v.optional(v.string()),
  size: doc(v.number(), 'The number of bytes that are stored.'),
  truncated: v.optional(doc(v.literal(true), 'Present if only the beginning is included.'))
})
export type Bytes = Shape<typeof bytes>

/** The key or value of a message. The further fields are present only if it names a schema. */
export const payload = v.object({
  ...bytes.entries,
  decoded: v.optional(doc(bytes, 'The content as JSON with exact numbers: in `text`, or with `as=json` in `json`.')),
  schema: v.optional(v.object({
    id: v.optional(doc(v.union([v.number(), v.string()]), 'Its id or GUID in the schema registry.')),
    format: v.optional(v.picklist(['avro', 'protobuf', 'json'])),
    name: v.optional(doc(v.string(), 'The name of the record or message.'))
  })),
  rest: v.optional(doc(v.string(), "What follows `decoded`: a key's window, or other bytes in hexadecimal.")),
  decodeWarning: v.optional(doc(v.string(), 'Why `decoded` lacks a part.')),
  decodeError: v.optional(doc(v.string(), 'Why there is no `decoded`.'))
})
export type Payload = Shape<typeof payload>

/** The query parameters that choose how a response shows bytes. */
export const showing = {
  as: v.optional(
    doc(
      v.picklist(['text', 'json', 'base64']),
      'The preferred form of bytes. What is not JSON falls back to text, and what is not UTF-8 to base64.'
    ),
    'text'
  ),
  truncate: v.optional(doc(whole(1), 'Includes at most this many bytes of each key, value and header.'))
}

export const gap = v.object({
  code: v.string(),
  detail: v.string(),
  messages: v.optional(doc(v.number(), 'How many messages a search has passed without judging them.'))
})
export type Gap = Shape<typeof gap>
export const incomplete = doc(v.array(gap), 'What is missing from this response, and why. Empty if nothing is.')

export const finding = v.object({
  code: v.string(),
  detail: doc(v.string(), 'The cause and the remedy, in words.')
})
export type Finding = Shape<typeof finding>

export const paging = (limit = 1000, limitMax = 10_000) => ({
  limit: v.optional(whole(1, limitMax), limit),
  cursor: v.optional(doc(v.string(), 'The `cursor` of the previous page.'))
})

export const search = v.optional(doc(text(), 'Lists only names that contain this text, in any case.'))

export const page = <Item extends v.GenericSchema, More extends Fields>(item: Item, more: More) =>
  v.object({
    items: v.array(item),
    cursor: doc(v.nullable(v.string()), 'Continues the list; null on its last page.'),
    incomplete,
    ...more
  })

export const setting = v.object({
  name: v.string(),
  value: v.nullable(v.string()),
  source: doc(
    v.string(),
    'Where the value comes from: `topic`, `group`, `cluster`, `broker`, `default`, or a flag, variable or file.'
  ),
  default: v.nullable(v.string()),
  description: v.string()
})
export type Setting = Shape<typeof setting>

/** An error as RFC 9457 defines it. */
export const problem = v.object({
  type: v.string(),
  title: v.string(),
  status: v.number(),
  detail: v.string(),
  code: v.optional(doc(v.string(), "Kafka's name for the error, or a code of the SDK.")),
  canRetry: v.optional(v.boolean()),
  missingRight: v.optional(v.object({ operation: v.string(), resourceType: v.string(), resourceName: v.string() })),
  results: v.optional(doc(v.array(v.unknown()), 'For a batch that failed in part, the outcome of each message.'))
})
export type Problem = Shape<typeof problem>
