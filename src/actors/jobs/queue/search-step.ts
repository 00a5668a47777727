/**
 * Chooses the jobs that one step of a search examines. It walks the row numbers downwards, because the store moves rows
 * only to lower numbers, where the search still meets them. Each replica has its own numbers, so a cursor names its
 * leader's term, and the search starts again in another term.
 */
import { searchBounds } from '../../../domain/job-search.ts'
import { type Rows, RowState } from '../../../pending/rows.ts'

/** All tubes share the rows, and passing over this many takes about a millisecond. */
const rowsMax = 65_536
/** The bodies are matched in one turn, and may all be returned. */
const bytesMax = 1 << 20

export interface Selection {
  readonly found: number[]
  readonly cursor?: string
}

/** @param isWanted  decides about an unfinished job, without its body */
export function searchStep (rows: Rows, term: number, cursor: string, isWanted: (row: number) => boolean): Selection {
  const [, cursorTerm, cursorEnd] = /^(\d+)-(\d+)$/.exec(cursor) ?? []
  let end = Number(cursorTerm) === term ? Math.min(Number(cursorEnd), rows.end) : rows.end
  const start = Math.max(0, end - rowsMax)
  const found: number[] = []
  for (let bytes = 0; end > start && found.length < searchBounds.stepJobsMax && bytes < bytesMax;) {
    const state = rows.state(--end)
    if ((state !== RowState.job && state !== RowState.reserved && state !== RowState.buried) || !isWanted(end)) continue
    found.push(end)
    bytes += rows.bodyBytes(end)
  }
  return end === 0 ? { found } : { found, cursor: `${term}-${end}` }
}
