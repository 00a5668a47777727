/** The rows that say which offsets of a partition are in the archive. They are derived from entries of its log. */
import { assert } from '../../../base/assert.ts'
import type { ArchiveRow } from '../../../protocol/domain/archive.ts'

interface Entry {
  /** The entry's own offset. */
  readonly at: number
  readonly generation: number
  readonly row: ArchiveRow
}

/** The rows of one generation. They are contiguous, and the first may begin below the partition's start. */
export interface ArchiveRows {
  readonly generation: number
  readonly rows: readonly ArchiveRow[]
  /** The end of the last row. It stays when that row expires, so that a replay of its entry cannot bring it back. */
  readonly end: number
  /** The offset of the last entry that found no row before its own, or -1 if an import or salvage made the rows. */
  readonly begunAt: number
}

export type ArchiveSnapshot = readonly [committed: ArchiveRows, uncommitted: readonly Entry[]]

const noRows = (generation: number): ArchiveRows => ({ generation, rows: [], end: 0, begunAt: -1 })

export class ArchiveList {
  /** Only these rows allow local files to be deleted. */
  committed: ArchiveRows
  /** A leader writes an entry only when the previous one is committed, so only a replay leaves many here. */
  #uncommitted: Entry[]
  #known: ArchiveRows | undefined

  constructor ([committed, uncommitted]: ArchiveSnapshot = [noRows(0), []]) {
    this.committed = committed
    this.#uncommitted = [...uncommitted]
  }

  /**
   * The rows that reads use. They include the uncommitted ones, because a restart may forget a commit after which files
   * were deleted. Reading them is safe, since only committed batches are uploaded.
   */
  get known (): ArchiveRows {
    if (this.isSettled) return this.committed
    this.#known ??= this.#uncommitted.reduce(withEntry, this.committed)
    return this.#known
  }

  get isSettled (): boolean {
    return this.#uncommitted.length === 0
  }

  get hasRows (): boolean {
    return this.known.rows.length > 0
  }

  /** Returns the first archived offset, or Infinity unless the rows reach the log's `visibleStart`. */
  startBefore (visibleStart: number): number {
    const { rows, end } = this.known
    return rows.length > 0 && end >= visibleStart ? rows[0]!.start : Infinity
  }

  add (at: number, generation: number, row: ArchiveRow): void {
    this.#uncommitted.push({ at, generation, row })
    this.#known = undefined
  }

  /**
   * Applies the entries below `end`, and drops the rows that end at or below the committed `start`.
   * @param generation  that of the topic's settings, which ends all earlier ones
   */
  commit (end: number, start: number, generation: number): void {
    let next = this.committed.generation < generation ? noRows(generation) : this.committed
    while ((this.#uncommitted[0]?.at ?? end) < end) next = withEntry(next, this.#uncommitted.shift()!)
    if ((next.rows[0]?.end ?? Infinity) <= start) next = { ...next, rows: next.rows.filter(row => row.end > start) }
    if (next !== this.committed) this.#known = undefined
    this.committed = next
  }

  truncate (end: number): void {
    this.#uncommitted = this.#uncommitted.filter(({ at }) => at < end)
    this.#known = undefined
  }

  /** Includes the committed rows even if their entries lie beyond `below`, because the files before it may be gone. */
  snapshot (below: number): ArchiveSnapshot {
    return [this.committed, this.#uncommitted.filter(({ at }) => at < below)]
  }

  checkInvariants (logEnd: number): void {
    const { rows, end } = this.known
    assert(rows.every((row, i) => row.start < row.end && row.end === (rows[i + 1]?.start ?? end)), 'rows have no hole')
    assert(this.#uncommitted.every(({ at, row }) => row.end <= at && at < logEnd), 'an entry follows its batches')
  }
}

function withEntry (list: ArchiveRows, { at, generation, row }: Entry): ArchiveRows {
  if (generation < list.generation || (generation === list.generation && row.end <= list.end)) return list
  // A leader leaves out offsets only if the start has passed them. A row that begins earlier replaces the last one.
  const follows = generation === list.generation && row.start <= list.end && list.rows.length > 0
  const kept = follows ? list.rows.filter(({ start }) => start < row.start) : []
  return { generation, rows: [...kept, row], end: row.end, begunAt: follows ? list.begunAt : at }
}
