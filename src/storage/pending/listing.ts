/** Lists pending messages in orders that have no index. Each listing scans them all, at about 60 ms per million. */
import { RowState, type Rows } from './rows.ts'

/** Whether a message in this state is waiting for its due time or for a client to release it. */
export const isDelayed = (state: number): boolean => state === RowState.waiting || state === RowState.held

export interface DueRange {
  /** The inclusive start. Rows that are due exactly at this time match only if their id is above `afterOffset`. */
  readonly fromMs: number
  readonly afterOffset: number
  /** The exclusive end, or -1 for no limit. */
  readonly untilMs: number
}

/** Returns the first `limit` delayed messages, ordered by due time and then id. Held messages sort by expiry time. */
export function firstDue (
  rows: Rows,
  { fromMs, afterOffset, untilMs }: DueRange,
  limit: number,
  dueOf: (row: number) => number
): number[] {
  const until = untilMs === -1 ? Infinity : untilMs
  const first = new First(limit, (a, b) => (dueOf(a) - dueOf(b) || rows.id(a) - rows.id(b)) < 0)
  for (let row = 0; row < rows.end; row++) {
    const due = dueOf(row)
    if (
      !isDelayed(rows.state(row)) || due < fromMs || due >= until ||
      (due === fromMs && rows.id(row) <= afterOffset)
    ) continue
    first.add(row)
  }
  return first.rows
}

/** Returns the earliest due time of any delayed message, or -1 if there is none. */
export function nextDue (rows: Rows, dueOf: (row: number) => number): number {
  let next = Infinity
  for (let row = 0; row < rows.end; row++) {
    if (rows.state(row) === RowState.waiting) next = Math.min(next, dueOf(row))
  }
  return next === Infinity ? -1 : next
}

/** Lists messages that await their producer's commit: the first `limit` with an id above `afterOffset`, in id order. */
export function firstHalves (
  rows: Rows,
  { afterOffset, inDoubtOnly }: { readonly afterOffset: number, readonly inDoubtOnly: boolean },
  limit: number
): number[] {
  const first = new First(limit, (a, b) => rows.id(a) < rows.id(b))
  for (let row = 0; row < rows.end; row++) {
    const state = rows.state(row)
    const isWanted = state === RowState.inDoubt || (state === RowState.prepared && !inDoubtOnly)
    if (isWanted && rows.id(row) > afterOffset) first.add(row)
  }
  return first.rows
}

/**
 * Keeps the `limit` items that sort first among all that are added. It sorts and drops the excess only when it holds
 * twice that many, so adding an item usually costs one comparison.
 */
class First {
  readonly #limit: number
  readonly #isBefore: (a: number, b: number) => boolean
  #rows: number[] = []
  #last = -1

  constructor (limit: number, isBefore: (a: number, b: number) => boolean) {
    this.#limit = limit
    this.#isBefore = isBefore
  }

  get rows (): number[] {
    this.#cut()
    return this.#rows
  }

  add (row: number): void {
    if (this.#limit === 0 || (this.#last !== -1 && !this.#isBefore(row, this.#last))) return
    if (this.#rows.push(row) < 2 * this.#limit) return
    this.#cut()
    this.#last = this.#rows.at(-1)!
  }

  #cut (): void {
    this.#rows = this.#rows.sort((a, b) => this.#isBefore(a, b) ? -1 : 1).slice(0, this.#limit)
  }
}
