/**
 * Finds a due message that is not being delivered. It scans the store instead of the queue of deliveries, so it also
 * notices a message that the timing wheel never reported, or whose body cannot be read.
 */
import { RowState, type Rows } from '../../../storage/pending/rows.ts'

/** Each call of `measure` scans a part of the store, large enough that a full scan takes at most this many calls. */
const callsPerSearch = 30
const rowsPerCallMin = 64

export class OverdueWatch {
  #next = 0
  /** An overdue message. Lateness counts from its discovery (`atMs`), because producers may set past due times. */
  #found: { readonly row: number, readonly id: number, readonly atMs: number } | undefined

  /** Returns how long a due message has been known to be stuck, or 0 if none is. Call it once a second. */
  measure (rows: Rows, dateMs: number, dueOf = (row: number): number => rows.due(row)): number {
    const isDue = (row: number): boolean => rows.state(row) === RowState.waiting && dueOf(row) <= dateMs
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
