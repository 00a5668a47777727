/**
 * The optional columns of a store's rows. A value takes 8 bytes outside the JavaScript heap, and equal texts are stored
 * once. A column that no row has takes no memory.
 */
import { InternedTexts } from '../base/collections/interned-texts.ts'
import { PagedNumbers } from '../base/collections/paged-numbers.ts'
import {
  assignColumn,
  columnTags,
  isTextTag,
  type NumberColumn,
  type OptionalColumn,
  type OptionalColumns,
  type TextColumn
} from './optional-columns.ts'

interface Column {
  /** For a text column, the numbers of the texts. */
  readonly values: PagedNumbers
  readonly texts: InternedTexts | undefined
}

const lowestTag = (tags: number): number => 31 - Math.clz32(tags & -tags)

export class OptionalTable {
  /** For each row, one bit for the tag of each column that it has. */
  readonly #tags = new PagedNumbers()
  /** Indexed by tag. */
  readonly #columns: Array<Column | undefined> = []

  /** Whether the row has any optional column. */
  has (row: number): boolean {
    return this.#tags.get(row) !== 0
  }
  number (row: number, name: NumberColumn): number {
    return this.#columns[columnTags[name]]?.values.get(row) ?? 0
  }
  text (row: number, name: TextColumn): string {
    const column = this.#columns[columnTags[name]]
    return column?.texts!.text(column.values.get(row)) ?? ''
  }
  /** The number of different texts in a column. */
  textCount (name: TextColumn): number {
    return this.#columns[columnTags[name]]?.texts!.count ?? 0
  }
  /** The total UTF-8 length of the different texts in a column. */
  textBytes (name: TextColumn): number {
    return this.#columns[columnTags[name]]?.texts!.bytes ?? 0
  }

  /** Returns undefined if the row has no optional column. */
  of (row: number): OptionalColumns | undefined {
    if (!this.has(row)) return undefined
    const columns = {}
    this.forEach(row, (tag, value) => assignColumn(columns, tag, value))
    return columns
  }

  /** Visits the columns that the row has. */
  forEach (row: number, visit: (tag: number, value: number | string) => void): void {
    for (let tags = this.#tags.get(row); tags !== 0; tags &= tags - 1) {
      const { values, texts } = this.#columns[lowestTag(tags)]!
      visit(lowestTag(tags), texts?.text(values.get(row)) ?? values.get(row))
    }
  }

  /** Sets the given columns, and leaves the others. */
  change (row: number, columns: OptionalColumns): void {
    for (const name in columns) {
      const value = columns[name as OptionalColumn]
      if (value !== undefined) this.set(row, columnTags[name as OptionalColumn], value)
    }
  }

  set (row: number, tag: number, value: number | string): void {
    const { values, texts } = this.#columns[tag] ??= {
      values: new PagedNumbers(),
      texts: isTextTag(tag) ? new InternedTexts() : undefined
    }
    const number = texts?.add(value as string) ?? value as number
    texts?.remove(values.get(row))
    values.set(row, number)
    const tags = this.#tags.get(row)
    this.#tags.set(row, number === 0 ? tags & ~(1 << tag) : tags | 1 << tag)
  }

  remove (row: number): void {
    for (let tags = this.#tags.get(row); tags !== 0; tags &= tags - 1) {
      const tag = lowestTag(tags)
      this.set(row, tag, isTextTag(tag) ? '' : 0)
    }
  }
}
