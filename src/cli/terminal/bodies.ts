/**
 * Turns the input of `produce` and `jobs put` into the bodies that its user means. What an editor or a shell has added
 * is left out, and input that would become broken bodies is refused. With --raw, no byte is judged.
 */
import { isUtf8 } from 'node:buffer'
import { JsonText } from '../../base/text/json-text.ts'
import { decodeText, getBOMEncoding } from '../../base/text/text-encoding.ts'
import { usageError } from '../failure.ts'
import { type InputFlags, pause, readAll } from './input.ts'
import { type Line, LineSplitter } from './lines.ts'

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
  const splitter = new LineSplitter(options.bytesMax)
  if (options.raw === true) {
    for await (const chunk of input) yield splitter.lines(chunk)
    return yield splitter.last()
  }
  const { isParsed = false } = options
  /** Whether the input is JSON Lines, which its first visible line decides, unless that is a comment. */
  let isJson: boolean | undefined
  let comment: Line | undefined
  /** Lines whose meaning depends on whether another follows: blank ones, or a list that may be the whole input. */
  let held: Line[] = []
  for await (const chunk of asUtf8(input)) {
    // An input that stays open is a stream of lines, and the next may not come for hours.
    const lines = chunk === pause && isJson === true ? held.splice(0) : []
    const batch = splitter.lines(chunk)
    // One check of all lines that begin and end here is much faster than one of each.
    const areText = isText(chunk.subarray(chunk.indexOf(10) + 1, chunk.lastIndexOf(10)))
    for (const saved of batch) {
      const line = trimmed(saved)
      const { number } = line
      if ((!areText || saved === batch[0]) && !isText(saved.bytes)) {
        throw usageError(`line ${number} is not text in UTF-8; save it as UTF-8${isParsed ? '' : `, ${rawAdvice}`}`)
      }
      if (isBlank(line.bytes)) {
        if (isJson !== true && !isParsed && held.push(line) > heldLinesMax) lines.push(held.shift()!)
        continue
      }
      if (number <= openingLines || isJson === undefined || (isJson && !endsInBracket(line.bytes))) checkLine(line)
      const text = isJson === undefined ? line.bytes.toString().trim() : undefined
      if (text !== undefined && !isParsed && commentStart.test(text)) comment ??= line
      else if (text !== undefined) {
        isJson = isParsed || isJsonValue(text)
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

/** Converts UTF-16 with a byte-order mark, which the `>` of Windows PowerShell writes, and ends the last line. */
async function* asUtf8 (input: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let decoder: InstanceType<typeof TextDecoder> | undefined
  let start = Buffer.alloc(0)
  for await (let chunk of input) {
    if (decoder === undefined) chunk = start = Buffer.concat([start, chunk])
    // The mark has two bytes.
    if (decoder === undefined && start.length < 2) continue
    decoder ??= new TextDecoder(getBOMEncoding(chunk) ?? 'utf-8', { fatal: true })
    yield decoder.encoding === 'utf-8' || chunk === pause ? chunk : Buffer.from(decoder.decode(chunk, { stream: true }))
  }
  if (decoder === undefined) yield start
  decoder?.decode()
  yield Buffer.from('\n')
}

/** Leaves out the \r of Windows, and byte-order marks, which joined files have on later lines too. */
function trimmed (line: Line): Line {
  const { bytes, number } = line
  let start = 0
  let end = bytes.length
  while (bytes[start] === 0xef && bytes[start + 1] === 0xbb && bytes[start + 2] === 0xbf) start += 3
  while (bytes[end - 1] === 0x0d) end--
  return end - start === bytes.length ? line : { bytes: bytes.subarray(start, end), number }
}

/** Without its mark, ASCII in UTF-16 is valid UTF-8, but has NUL bytes. */
const isText = (bytes: Buffer): boolean => isUtf8(bytes) && !bytes.includes(0)

/** The first test spares most lines their decoding. */
const isBlank = (line: Buffer): boolean => !(line[0]! > 0x20 && line[0]! < 0x7f) && line.toString().trim() === ''

const endsInBracket = (line: Buffer): boolean => line[line.length - 1] === 0x7d || line[line.length - 1] === 0x5d

function isJsonValue (text: string): boolean {
  try {
    return JSON.parse(text) instanceof Object
  } catch {
    return false
  }
}

/** It also matches a fence of Markdown, which is easily copied along. */
const commentStart = /^(\/\/|#|```)/

/** It does not match a line of a log, such as "[INFO] started", "[12:00:00,123] started" or "{main} started". */
const jsonStart = /^(\{\s*(["'}]|\w+\s*:|$)|\[\s*([[\]{"]|$|(-?[\d.]+|true|false|null)\s*(,|\]$|$)))/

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
