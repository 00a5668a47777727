/** Formats tables and counts for all commands. */
import stringWidth from 'string-width'
import { printable } from '../../base/text/printable.ts'

/** A table that escapes unprintable characters, so that user input stays within its cell. */
export class Table {
  readonly #rows: string[][]

  constructor (head: string[]) {
    this.#rows = [head]
  }

  push (row: ReadonlyArray<string | number>): void {
    this.#rows.push(row.map(cell => printable(String(cell))))
  }

  toString (): string {
    const widths: number[] = []
    for (const row of this.#rows) {
      for (const [column, cell] of row.entries()) widths[column] = Math.max(widths[column] ?? 0, widthOf(cell))
    }
    const rule = (joint: string): string => widths.map(width => '─'.repeat(width + 2)).join(joint)
    const [head, ...body] = this.#rows.map(row =>
      `│ ${widths.map((width, column) => padded(row[column] ?? '', width)).join(' │ ')} │`
    )
    return [`┌${rule('┬')}┐`, head, ...body.length > 0 ? [`├${rule('┼')}┤`] : [], ...body, `└${rule('┴')}┘`].join('\n')
  }
}

/**
 * Formats rows as a table. `columns` maps the heading of each column to the function that returns its cell.
 * @param rare  the headings of the columns that are left out if all their cells are 0 or empty
 */
export function tableText<Row> (
  rows: readonly Row[],
  columns: Readonly<Record<string, (row: Row) => string | number>>,
  rare: readonly string[] = []
): string {
  const shown = Object.entries(columns).filter(([heading, cellOf]) => !rare.includes(heading) || rows.some(cellOf))
  const table = new Table(shown.map(([heading]) => heading))
  for (const row of rows) table.push(shown.map(([, cellOf]) => cellOf(row)))
  return table.toString()
}

const padded = (text: string, width: number): string => text + ' '.repeat(width - widthOf(text))

/** Most cells are ASCII, and are spared the library's search for emoji and wide characters. */
const widthOf = (text: string): number => /^[ -~]*$/.test(text) ? text.length : stringWidth(text)

export const plural = (count: number, noun: string, nouns = `${noun}s`): string =>
  `${count} ${count === 1 ? noun : nouns}`
