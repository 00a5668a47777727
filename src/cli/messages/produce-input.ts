/** Turns the flags of `produce` and each line of its input into a message. */
import { JsonText, parseKeeping } from '../../base/text/json-text.ts'
import { HeaderBlock } from '../../client/producer/header-block.ts'
import { idHeader } from '../../client/producer/message-ids.ts'
import { isDelayHeader } from '../../protocol/domain/delay-headers.ts'
import type { RecordHeader } from '../../protocol/record/records.ts'
import type { ClientFlags } from '../client-session.ts'
import { usageError } from '../failure.ts'
import { checkIdempotencyKey } from '../jobs/job-arguments.ts'
import { parseHeader } from '../terminal/headers.ts'
import type { InputFlags } from '../terminal/input.ts'
import { printNote } from '../terminal/output.ts'
import { dayOf, parseMoment, reject } from '../terminal/times.ts'
import { isCsvHead } from './exported-lines.ts'
import type { SchemaFlags } from './schema-flags.ts'
import { parseIsoMoment } from '../../base/text/moment.ts'

export interface ProduceFlags extends ClientFlags, SchemaFlags, InputFlags {
  readonly header?: readonly string[]
  readonly timestamp?: string
  readonly fromJson?: boolean
  readonly fromCsv?: boolean
  readonly idempotencyKey?: string
  readonly delay?: string
  readonly messageGroup?: string
  readonly keyHash?: string
}

/** All parts of a message except its value. */
export interface Envelope {
  readonly key: Uint8Array | null
  readonly timestamp: number | undefined
  readonly headers: readonly RecordHeader[]
  /** The same headers, encoded once for all messages that share them. */
  readonly block: HeaderBlock
}

/** Says which line of the input is being parsed. Both count from 1, and differ after a blank line. */
export interface Position {
  readonly line: number
  readonly message: number
}

/** Turns a line of the input into a value and its envelope. @throws CliError */
export type ParseLine = (line: Uint8Array, at: Position, flags: Envelope) => [Uint8Array | null, Envelope]

/** The fields that `consume --json` prints. The last three say where a message was read, and are ignored. */
const jsonFields = ['key', 'keyBase64', 'value', 'valueBase64', 'headers', 'timestamp', 'topic', 'partition', 'offset']
/** The fields that `--decode` adds. They are ignored too, so that a copy has the original bytes. */
const decodedField = /^(key|value)(Decoded|Rest|Schema|DecodeError|DecodeWarning)$/
/** As milliseconds, this is in 1973. As seconds, it is beyond any likely date. */
const secondsMax = 1e11

/** @throws CliError */
export function envelopeOf (
  { key, header = [], timestamp, idempotencyKey, messageGroup }: ProduceFlags
): Envelope {
  const headers = header.map(parseHeader)
  if (idempotencyKey !== undefined) {
    if (headers.some(([name]) => name === idHeader)) throw usageError(`--idempotency-key sets the header ${idHeader}`)
    headers.push([idHeader, checkIdempotencyKey('--idempotency-key', idempotencyKey)])
    // Duplicates are detected per partition. Without a key or message group, a resend could go to another partition.
    if (messageGroup === undefined) key ??= idempotencyKey
  }
  return {
    key: key === undefined ? null : Buffer.from(key),
    timestamp: timestamp === undefined ? undefined : parseTimestamp(timestamp),
    ...encoded(headers.map(([key, value]) => ({ key, value: Buffer.from(value) })))
  }
}

function parseTimestamp (text: string): number {
  const allowed = 'a time from 1970 on, such as 2026-12-31T18:00:00Z'
  const ms = parseMoment('--timestamp', text, allowed)
  return ms >= 0 ? ms : reject('--timestamp', text, allowed)
}

export function jsonLineParser (): ParseLine {
  let isNoted = false
  const onDecoded = (): void => {
    if (isNoted) return
    isNoted = true
    printNote(
      'note: the original bytes are sent, and not their decoded form; send an edited value with --subject'
    )
  }
  return (line, at, flags) => parseJsonLine(line, at.line, flags, onDecoded)
}

/**
 * Parses a line of `consume --json` or of the console's export. Flags override the key and timestamp, and add headers.
 * @throws CliError
 */
function parseJsonLine (
  line: Uint8Array,
  number: number,
  flags: Envelope,
  onDecoded: () => void
): ReturnType<ParseLine> {
  try {
    const text = new TextDecoder('utf-8', { fatal: true }).decode(line)
    if (isCsvHead(text)) throw new Error('for an export in CSV, use --from-csv')
    const json = text.includes('"json":') ? parseKeeping(text, path => path.at(-1) === 'json') : JSON.parse(text)
    if (Array.isArray(json)) throw new Error("it is a list; split it with: jq -c '.[]'")
    if ((json?.valueDecoded ?? json?.keyDecoded ?? json?.value?.decoded ?? json?.key?.decoded) !== undefined) {
      onDecoded()
    }
    // A missing value is an error rather than null, because null would write a tombstone and delete the key.
    if (json?.value === undefined && json?.valueBase64 === undefined) {
      throw new Error('it has no value; without --from-json, each line is sent as it is')
    }
    const unknown = Object.keys(json).find(name => !jsonFields.includes(name) && !decodedField.test(name))
    if (unknown !== undefined) throw new Error(`there is no field ${unknown}`)
    const { timestamp: given = -1, headers = [] } = json
    const isText = typeof given === 'string'
    const timestamp = isText ? parseIsoMoment(given) : given
    if (!Number.isSafeInteger(timestamp) || (isText && timestamp < 0)) {
      throw new Error('timestamp must be milliseconds since 1970, or a time such as 2026-12-31T18:00:00Z')
    }
    // A line with an offset is a copy of a stored message, whose time may be any, and whose delay headers must not act.
    const isCopy = json.offset !== undefined
    if (!isCopy && !isText && timestamp > 0 && timestamp < secondsMax) {
      throw new Error(
        `timestamp counts milliseconds, so ${timestamp} would be ${dayOf(timestamp)}; write the time as text`
      )
    }
    if (!Array.isArray(headers) || headers.some(header => typeof header?.name !== 'string')) {
      throw new Error('headers must be a list such as [{"name": "source", "value": "web"}]')
    }
    const kept = headers.filter(({ name }) => !isCopy || !isDelayHeader(name))
      .map(header => ({ key: header.name, value: bytesIn(header, 'value', isCopy) }))
    return [bytesIn(json, 'value', isCopy), {
      key: flags.key ?? bytesIn(json, 'key', isCopy),
      timestamp: flags.timestamp ?? (timestamp < 0 ? undefined : timestamp),
      ...encoded([...kept, ...flags.headers])
    }]
  } catch (error) {
    throw usageError(`line ${number} is not a message in JSON: ${(error as Error).message}`)
  }
}

function bytesIn (json: Record<string, unknown>, name: string, isCopy: boolean): Buffer | null {
  const { [name]: text = null, [`${name}Base64`]: base64 } = json
  if (isCopy && typeof text === 'object' && text !== null && 'size' in text) return exportedBytes(text, name)
  if (base64 !== undefined) {
    const bytes = Buffer.from(String(base64), 'base64')
    if (bytes.toString('base64') !== base64) throw new Error(`${name}Base64 is not base64`)
    return bytes
  }
  if (text !== null && typeof text !== 'string') throw new Error(`${name} must be a text or null; put JSON in a text`)
  return text === null ? null : Buffer.from(text)
}

/** Reads a key or value as the HTTP API shows it. */
function exportedBytes ({ text, base64, json, size, truncated }: Record<string, unknown>, name: string): Buffer | null {
  if (truncated === true) throw new Error(`its ${name} is cut off; export the messages without truncate`)
  if (json instanceof JsonText) {
    if (Buffer.byteLength(json.text) === size) return Buffer.from(json.text)
    throw new Error(`its ${name} has lost its white space; export the messages without as=json`)
  }
  if ((text ?? base64) === undefined) throw new Error(`${name} must be a text or null; put JSON in a text`)
  return bytesIn({ [name]: text, [`${name}Base64`]: base64 }, name, false)
}

export function encoded (headers: readonly RecordHeader[]): Pick<Envelope, 'headers' | 'block'> {
  const block = new HeaderBlock()
  for (const { key, value } of headers) block.add(key, value)
  return { headers, block }
}
