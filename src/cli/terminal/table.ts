/** Formats tables and counts for all commands. */
import CliTable from 'cli-table3'
import { printable } from '../../base/text/printable.ts'

/** A table that escapes unprintable characters, so that user input stays within its cell. */
export class Table {
  readonly #table: InstanceType<typeof CliTable>

  constructor (head: string[]) {
    this.#table = new CliTable({ head, style: { head: [], border: [], compact: true } })
  }

  push (row: ReadonlyArray<string | number>): void {
    this.#table.push(row.map(cell => printable(String(cell))))
  }

  toString (): string {
    return this.#table.toString()
  }
}

export const plural = (count: number, noun: string, nouns = `${noun}s`): string =>
  `${count} ${count === 1 ? noun : nouns}`
