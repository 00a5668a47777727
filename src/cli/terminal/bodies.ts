/**
 * Turns the input of `produce` and `jobs put` into the bodies that its user means. What an editor or a shell has added
 * is left out, and input that would become broken bodies is refused. With --raw, no byte is judged.
 */
import { isUtf8 } from 'node:buffer'
import { JsonText } from '../../base/text/json-text.ts'
import { decodeText, getBOMEncoding } from '../../base/text/text-encoding.ts'
import { usageError } from '../failure.ts'
import { type InputFlags, readAll } from './input.ts'
import { LineSplitter } from './lines.ts'

export interface Line {
  readonly bytes: Buffer
  /** Its place in the input, from 1. */
  readonly number: number
}

export interface LineOptions extends InputFlags {
  readonly bytesMax: number
  /** Whether the caller parses each line as JSON, so that neither a blank line nor a list is ambiguous. */
  readonly isParsed?: boolean
}

/** A longer run of blank lines is passed on, wherever it stands. */
const heldLinesMax = 1000
/** Indented JSON may follow a comment or a program's banner. Further down, it is a part of a log. */
const openingLines = 10
const rawAdvice = 'or add --raw to store the bytes as they are'

/** Yields the lines of each chunk before it reads the next, because a user may be typing. @throws CliError */
export async function* readLines (input: AsyncIterable<Buffer>, options: LineOptions): AsyncGenerator<Line[]> {
  if (options.raw === true) return yield* split(input, options.bytesMax)
  const { isParsed = false } = options
  /** Whether the input is JSON Lines, which its first visible line decides, unless that is a comment. */
  let isJson: boolean | undefined
  let comment: Line | undefined
  /** Lines whose meaning depends on whether another follows: blank ones, or a list that may be the whole input. */
  let held: Line[] = []
  for await (const batch of split(asUtf8(input), options.bytesMax)) {
    const lines: Line[] = []
    for (const { number, bytes: saved } of batch) {
      const line = { number, bytes: trimmed(saved) }
      if (!isText(saved)) {
        throw usageError(`line ${number} is not text in UTF-8; save it as UTF-8${isParsed ? '' : `, ${rawAdvice}`}`)
      }
      if (isBlank(line.bytes)) {
        if (isJson !== true && !isParsed && held.push(line) > heldLinesMax) lines.push(held.shift()!)
        continue
      }
      if (number <= openingLines || isJson === undefined || (isJson && !isClosing(line.bytes.at(-1)))) checkLine(line)
      const text = isJson === undefined ? line.bytes.toString().trim() : undefined
      if (text !== undefined && !isParsed && commentStart.test(text)) comment ??= line
      else if (text !== undefined) {
        isJson = isParsed || (jsonStart.test(text) && isClosing(text.charCodeAt(text.length - 1)))
        if (isJson && comment) throw usageError(`line ${comment.number} is not JSON; remove it, ${rawAdvice}`)
        if (isJson) held = []
        if (isJson && !isParsed && text.startsWith('[')) {
          held.push(line)
          continue
        }
      }
      if (held.length > 0) lines.push(...held.splice(0))
      lines.push(line)
    }
    yield lines
  }
  if (isJson === true && held.length > 0) {
    throw usageError(`the input is one JSON list; add --whole to store it as one, or split it with: jq -c '.[]'`)
  }
}

/** Matches the beginning of JSON in any encoding, once it has lost its NUL bytes. Binary data has no such start. */
const savedJson = /^(\xef\xbb\xbf|\xff\xfe|\xfe\xff)?\s*[[{][\s[{]*"[^"]*"\s*[:,\]]/

/** Returns the input byte for byte, unless it is JSON that consumers could not parse. @throws CliError */
export async function readWhole (input: AsyncIterable<Buffer>, { bytesMax, raw }: LineOptions): Promise<Buffer> {
  const bytes = await readAll(input, bytesMax)
  if (raw === true || !savedJson.test(bytes.toString('latin1', 0, 400).replaceAll('\0', ''))) return bytes
  if (getBOMEncoding(bytes) === null && isText(bytes)) return bytes
  try {
    return Buffer.from(decodeText(bytes))
  } catch (error) {
    throw usageError(`the input is ${(error as Error).message}, ${rawAdvice}`)
  }
}

async function* split (input: AsyncIterable<Buffer>, bytesMax: number): AsyncGenerator<Line[]> {
  const splitter = new LineSplitter(bytesMax)
  let number = 0
  for await (const chunk of input) yield Array.from(splitter.lines(chunk), bytes => ({ bytes, number: ++number }))
  const bytes = splitter.last()
  if (bytes !== undefined) yield [{ bytes, number: ++number }]
}

/** Converts UTF-16 with a byte-order mark, which the `>` of Windows PowerShell writes. */
async function* asUtf8 (input: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let decoder: InstanceType<typeof TextDecoder> | undefined
  for await (const chunk of input) {
    decoder ??= new TextDecoder(getBOMEncoding(chunk) ?? 'utf-8', { fatal: true })
    yield decoder.encoding === 'utf-8' ? chunk : Buffer.from(decoder.decode(chunk, { stream: true }))
  }
  decoder?.decode()
}

/** Leaves out the \r of Windows, and byte-order marks, which joined files have on later lines too. */
function trimmed (line: Buffer): Buffer {
  let [start, end] = [0, line.length]
  while (line[start] === 0xef && line[start + 1] === 0xbb && line[start + 2] === 0xbf) start += 3
  while (line[end - 1] === 0x0d) end--
  return end - start === line.length ? line : line.subarray(start, end)
}

/** Without its mark, ASCII in UTF-16 is valid UTF-8, but has NUL bytes. */
const isText = (bytes: Buffer): boolean => isUtf8(bytes) && !bytes.includes(0)

/** The first test spares most lines their decoding. */
const isBlank = (line: Buffer): boolean =>
  !line.some(byte => byte > 0x20 && byte < 0x7f) && line.toString().trim() === ''

const isClosing = (character: number | undefined): boolean => character === 0x7d || character === 0x5d

/** It also matches a fence of Markdown, which is easily copied along. */
const commentStart = /^(\/\/|#|```)/

/** It does not match a line of a log, such as "[INFO] started" or "[12:00:00,123] started". */
const jsonStart = /^(\{|\[\s*([[\]{"]|$|(-?[\d.]+|true|false|null)\s*(,|\]$|$)))/

/** Refuses a line that holds several bodies, or only a part of one. */
function checkLine ({ bytes, number }: Line): void {
  const text = bytes.toString().trim()
  if (number === 1 && text.includes('\r')) {
    throw usageError(`the lines end with \\r alone; convert them with tr '\\r' '\\n', ${rawAdvice}`)
  }
  // A whole value ends at the added comma.
  if (jsonStart.test(text) && (text.endsWith(',') || new JsonText(`${text},`).end > text.length)) {
    throw usageError(
      `line ${number} is only a part of a JSON value; add --whole if the input is one value, put each value on one ` +
        `line with jq -c, or jq -c '.[]' for a list, or add --raw to store each line as it is`
    )
  }
}
