/** Brings an export of the console into the form that `produce --from-json` reads: JSON lines, the oldest first. */
import { isUtf8 } from 'node:buffer'
import { parseIsoMoment } from '../../base/text/moment.ts'
import { usageError } from '../failure.ts'
import type { Line } from '../terminal/bodies.ts'

/** The memory for the lines of a row, or of an export that has to be reversed. */
const heldBytesMax = 256 * 2 ** 20
const csvHead = 'partition,offset,timestamp,key,keyEncoding,value,valueEncoding,headers'

export const isCsvHead = (text: string): boolean => text.trimStart().startsWith(csvHead)

/** Turns each row into a JSON line. The lines must be raw, because a cell may hold any character. @throws CliError */
export async function* csvAsJson (batches: AsyncIterable<Line[]>): AsyncGenerator<Line[]> {
  let columns: number | undefined
  let [row, quotes, number] = ['', 0, 0]
  const wrongRow = (cause: string): Error => usageError(`line ${number} is not a row of the console's export: ${cause}`)
  for await (const batch of batches) {
    const lines: Line[] = []
    for (const line of batch) {
      if (row === '') number = line.number
      if (!isUtf8(line.bytes)) throw wrongRow('it is not UTF-8')
      const text = line.bytes.toString()
      row += `${text}\n`
      quotes += text.split('"').length - 1
      if (row.length > heldBytesMax) throw wrongRow('it is too long')
      if (quotes % 2 === 1) continue
      const cells = cellsOf(row.trim())
      row = ''
      if (cells.join() === '') continue
      if (columns === undefined) {
        if (text.trim().includes('\r')) throw wrongRow('the rows end with \\r alone')
        if (!isCsvHead(cells.join())) throw wrongRow(`the first row must begin with ${csvHead}`)
        columns = cells.length
      } else if (cells.length !== columns) throw wrongRow(`it has ${cells.length} cells instead of ${columns}`)
      else lines.push({ number, bytes: Buffer.from(rowAsJson(cells, wrongRow)) })
    }
    yield lines
  }
  if (row !== '') throw wrongRow('a quote is not closed')
}

function cellsOf (row: string): string[] {
  const cells = ['']
  const parts = row.split('"')
  for (const [index, part] of parts.entries()) {
    // Every second part is quoted, and nothing between two of them stands for a quote.
    const isQuote = part === '' && index > 0 && index < parts.length - 1
    const [first, ...others] = index % 2 === 1 ? [part] : isQuote ? ['"'] : part.split(',')
    cells[cells.length - 1] += first!
    for (const cell of others) cells.push(cell)
  }
  return cells
}

function rowAsJson (cells: readonly string[], wrongRow: (cause: string) => Error): string {
  const [partition, offset, time = '', key, keyEncoding, value, valueEncoding, headers = ''] = cells
  const fieldOf = (name: string, cell = '', encoding = ''): object => {
    // The export puts an apostrophe before what a spreadsheet would run, and before an apostrophe.
    const text = cell.replace(/^'/, '')
    if (encoding === 'text' || encoding === 'base64') return { [encoding === 'text' ? name : `${name}Base64`]: text }
    if (encoding === 'null' && cell === '') return { [name]: null }
    throw wrongRow(`${name}Encoding must be text, base64, or null beside an empty cell`)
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
