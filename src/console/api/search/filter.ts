/** The filters of a search. They are data, never code or regular expressions, so their cost is linear. */
import { bufferOf } from '../../../base/buffers.ts'
import { holdsInAnySpelling } from '../../../base/text/json-escapes.ts'
import type { ReceivedMessage } from '../../../client/reader/fetched-messages.ts'
import { repaired } from '../../schemas/repaired-json.ts'
import type { Decoding } from '../../schemas/schema.ts'
import { TypedKey, type Verdict } from '../../schemas/typed-key.ts'
import type { Part } from '../../schemas/wire.ts'
import { canParse, jsonIn, shortBytesMax } from '../bytes.ts'
import { Condition } from './condition.ts'

export interface FilterQuery {
  readonly since?: number | undefined
  readonly until?: number | undefined
  readonly contains?: string | undefined
  readonly key?: string | undefined
  readonly decode?: boolean | undefined
  readonly keyBase64?: string | undefined
  readonly header?: readonly string[]
  readonly json?: readonly string[]
}

export interface Filter {
  /** Returns false if `matches` holds for no message in a batch. This is far cheaper than reading the messages. */
  mayMatch(records: Buffer): boolean
  matches(message: ReceivedMessage): Verdict
  /** How a message whose bytes do not match may still match by its decoded key or value. */
  readonly decoded?: Partial<Record<Part, (decoding: Decoding) => Verdict>>
  readonly key?: TypedKey
}

export const tooLarge = 'it is too large to search as JSON'

/** Returns the filters that a message must all pass, the cheapest first. @throws Refusal */
export const filtersOf = (
  { since, until, contains, key, keyBase64, header = [], json = [], decode = true }: FilterQuery
): Filter[] => [
  ...(since ?? until) === undefined ? [] : [within(since, until)],
  ...keyBase64 === undefined ? [] : [withKey(Buffer.from(keyBase64, 'base64'))],
  ...header.map(withHeader),
  ...key === undefined ? [] : [decode ? withTypedKey(key) : withKey(Buffer.from(key))],
  ...contains === undefined ? [] : [containing(contains.trim() || contains)],
  ...json.map(withJson)
]

/** Producers choose the timestamps, so any offset can have any time. */
const within = (since = -Infinity, until = Infinity): Filter => ({
  mayMatch: () => true,
  matches: ({ timestamp }) => timestamp >= since && timestamp < until
})

const backslash = 0x5c

function containing (text: string): Filter {
  const needle = Buffer.from(text)
  const isInText = (content: string): boolean => holdsInAnySpelling(content, spelled => spelled.includes(text))
  /** Long bytes are read in pieces, to spare the heap. They overlap by the longest spelling of the text. */
  const isEscapedIn = (bytes: Buffer): boolean => {
    for (let at = 0; at < bytes.length; at += shortBytesMax) {
      if (isInText(bytes.toString('utf8', at, at + shortBytesMax + 6 * text.length))) return true
    }
    return false
  }
  const has = (bytes: Uint8Array | null): boolean =>
    bytes !== null && (bufferOf(bytes).includes(needle) || (bytes.includes(backslash) && isEscapedIn(bufferOf(bytes))))
  // A string in another encoding still has its ASCII letters.
  const lost = needle.length === text.length ? 'loss' : 'flaw'
  const isIn = ({ reading, rest, error }: Decoding): Verdict =>
    reading === undefined
      ? error ?? false
      : isInText(reading.json) || rest?.includes(text) || reading[lost] || false
  return {
    mayMatch: records => records.includes(needle) || records.includes(backslash),
    decoded: { key: isIn, value: isIn },
    matches: ({ key, value, headers }) =>
      has(value) || has(key) || headers.some(({ key, value }) => key.includes(text) || has(value))
  }
}

const withKey = (wanted: Buffer): Filter => ({
  mayMatch: records => records.includes(wanted),
  matches: ({ key }) => key !== null && wanted.equals(key)
})

function withTypedKey (text: string): Filter {
  const key = new TypedKey(text)
  return {
    key,
    mayMatch: records => key.mayBeIn(records),
    matches: message => key.hasBytes(message.key) || key.hasPlainForm(message.key),
    decoded: { key: decoding => key.judge(decoding) }
  }
}

/** Splits `NAME:VALUE`. The value is undefined if there is no colon. */
export function splitHeader (text: string): [name: string, value: string | undefined] {
  const colon = text.indexOf(':')
  return colon < 0 ? [text, undefined] : [text.slice(0, colon), text.slice(colon + 1)]
}

/** Spaces around the name and the value do not count, because people write `trace-id: abc`. */
function withHeader (text: string): Filter {
  const [name, wanted] = splitHeader(text).map(part => part?.trim())
  const isWanted = (value: Uint8Array | null): boolean =>
    value !== null && value.length <= shortBytesMax && String(bufferOf(value)).trim() === wanted
  return {
    mayMatch: records => records.includes(wanted ?? name!),
    matches: ({ headers }) =>
      headers.some(({ key, value }) => key.trim() === name && (wanted === undefined || isWanted(value)))
  }
}

function withJson (text: string): Filter {
  const [plain, typed] = [new Condition(text, false), new Condition(text, true)]
  const mayMatch = plain.prefilter()
  return {
    mayMatch,
    matches ({ value }) {
      // A schema's prefix begins with a byte that JSON cannot have, and a failed parse is slow.
      if (value === null || !(value[0]! >= 0x09) || !mayMatch(bufferOf(value))) return false
      if (!canParse(value)) return tooLarge
      const json = bufferOf(value).toString()
      const parsed = jsonIn(json, { mayBeDeep: true }) ??
        (/NaN|Infinity/.test(json) ? jsonIn(repaired(json), { mayBeDeep: true }) : undefined)
      return parsed === undefined ? /^[\s[]*{\s*"/.test(json) && 'it is not valid JSON' : plain.judge(parsed.json)
    },
    decoded: {
      value ({ reading, error, doubt }) {
        if (reading === undefined) return error ?? doubt ?? false
        if (reading.value !== undefined) return typed.judge(reading.value)
        const parsed = jsonIn(reading.json, { mayBeDeep: true })
        return parsed === undefined ? 'it is nested too deeply' : typed.judge(parsed.json, reading.flaw)
      }
    }
  }
}
