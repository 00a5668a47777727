/**
 * Finds a due message that is not being delivered. It scans the store instead of the queue of deliveries, so it also
 * notices a message that the timing wheel never reported, or whose body cannot be read.
 */
import { RowState, type Rows } from '../../pending/rows.ts'

/** A full scan of the store is spread over at most this many calls, each visiting at least `rowsPerCallMin` rows. */
const callsPerSearch = 30
const rowsPerCallMin = 64

export class OverdueWatch {
  #next = 0
  /** The overdue message and when it was found. Lateness counts from then, as a producer may set a past due time. */
  #found: { readonly row: number, readonly id: number, readonly atMs: number } | undefined

  /** Returns the time since an overdue, still undelivered message was found, or 0 if none. Call it once a second. */
  measure (rows: Rows, dateMs: number): number {
    const isDue = (row: number): boolean => rows.state(row) === RowState.waiting && rows.due(row) <= dateMs
    const found = this.#found
    if (found !== undefined && found.row < rows.end && isDue(found.row) && rows.id(found.row) === found.id) {
      return Math.max(0, dateMs - found.atMs)
    }
    this.#found = undefined
    const count = Math.min(rows.end, Math.max(rowsPerCallMin, Math.ceil(rows.end / callsPerSearch)))
    for (let visited = 0; visited < count && this.#found === undefined; visited++) {
      const row = this.#next = this.#next + 1 < rows.end ? this.#next + 1 : 0
      if (isDue(row)) this.#found = { row, id: rows.id(row), atMs: dateMs }
    }
    return 0
  }
}
