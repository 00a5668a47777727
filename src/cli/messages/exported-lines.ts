/** Brings an export of the console into the form that `produce --from-json` reads: JSON lines, the oldest first. */
import { pipeline } from 'node:stream'
import { parseIsoMoment } from '../../base/text/moment.ts'
import { usageError } from '../failure.ts'
import type { Line } from '../terminal/lines.ts'

/** The memory for the lines of a row, or of an export that has to be reversed. */
const heldBytesMax = 256 * 2 ** 20
const csvHead = 'partition,offset,timestamp,key,keyEncoding,value,valueEncoding,headers'

export const isCsvHead = (text: string): boolean => text.trimStart().startsWith(csvHead)

/** Turns each row into a JSON line. @throws CliError */
export async function* csvAsJson (input: AsyncIterable<Buffer>): AsyncGenerator<Line[]> {
  const { CsvError, parse } = await import('csv-parse')
  const options = {
    info: true,
    skip_empty_lines: true,
    max_record_size: heldBytesMax,
    record_delimiter: ['\r\n', '\n', '\r']
  }
  // An error of any stage ends the loop below.
  const rows = pipeline(decoded(input), parse(options), () => {})
  const lines: Line[] = []
  try {
    for await (const { record, info: { records, lines: number } } of rows) {
      if (records > 1) lines.push({ number, bytes: Buffer.from(rowAsJson(record, number)) })
      else if (!isCsvHead(record.join())) throw wrongRow(number, `the first row must begin with ${csvHead}`)
      if (rows.readableLength === 0) yield lines.splice(0)
    }
  } catch (error) {
    throw error instanceof CsvError ? wrongRow(rows.info.lines, error.message) : error
  }
}

/** The parser would replace bytes that are not UTF-8. */
async function* decoded (input: AsyncIterable<Buffer>): AsyncGenerator<string> {
  const decoder = new TextDecoder('utf-8', { fatal: true })
  try {
    for await (const chunk of input) yield decoder.decode(chunk, { stream: true })
    decoder.decode()
  } catch (error) {
    throw error instanceof TypeError ? usageError('the input is not UTF-8; save it as UTF-8') : error
  }
}

const wrongRow = (number: number, cause: string): Error =>
  usageError(`line ${number} is not a row of the console's export: ${cause}`)

function rowAsJson (cells: readonly string[], number: number): string {
  const [partition, offset, time = '', key, keyEncoding, value, valueEncoding, headers = ''] = cells
  const fieldOf = (name: string, cell = '', encoding = ''): object => {
    // The export puts an apostrophe before what a spreadsheet would run, and before an apostrophe.
    const text = cell.replace(/^'/, '')
    if (encoding === 'text' || encoding === 'base64') return { [encoding === 'text' ? name : `${name}Base64`]: text }
    if (encoding === 'null' && cell === '') return { [name]: null }
    throw wrongRow(number, `${name}Encoding must be text, base64, or null beside an empty cell`)
  }
  const fields = JSON.stringify({
    partition: Number(partition),
    offset: Number(offset),
    timestamp: time === '' ? undefined : parseIsoMoment(time) ?? time,
    ...fieldOf('key', key, keyEncoding),
    ...fieldOf('value', value, valueEncoding)
  })
  return `${fields.slice(0, -1)},"headers":${headers || '[]'}}`
}

/**
 * Reverses an export that has the newest message first, as the console's has by default. Otherwise the oldest value of
 * each key would win. The first two messages of one partition tell the order, and other input is not held up.
 */
export async function* oldestFirst (batches: AsyncIterable<Line[]>): AsyncGenerator<Line[]> {
  const offsets = new Map<number, number>()
  const held: Line[][] = []
  let [heldBytes, isReversed]: [number, boolean | undefined] = [0, undefined]
  for await (const batch of batches) {
    for (const { bytes } of batch) {
      if (isReversed !== undefined) break
      const place = placeOf(bytes)
      if (place === undefined) isReversed = false
      else if (offsets.has(place.partition)) isReversed = place.offset < offsets.get(place.partition)!
      else offsets.set(place.partition, place.offset)
    }
    held.push(batch)
    if (isReversed === false) yield* held.splice(0)
    else if ((heldBytes += batch.reduce((sum, { bytes }) => sum + bytes.length, 0)) > heldBytesMax) {
      throw usageError('the export is too large to reverse; export the messages with the oldest first')
    }
  }
  yield* isReversed === true ? held.reverse().map(batch => batch.reverse()) : held
}

/** The lines of `consume --json` have a topic too, and are in order. */
function placeOf (line: Buffer): { readonly partition: number, readonly offset: number } | undefined {
  try {
    const { topic, partition, offset } = JSON.parse(line.toString())
    return topic === undefined && partition >= 0 && offset >= 0 ? { partition, offset } : undefined
  } catch {
    return undefined // The line is refused when its turn comes.
  }
}
