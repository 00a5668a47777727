/**
 * Chooses the jobs to examine for one page of a search. It scans row numbers downwards: the store only moves rows to
 * lower numbers, so the scan misses no moved job. Row numbers differ between replicas, so a cursor includes the
 * leader's term, and the search restarts if the term has changed.
 */
import { searchBounds } from '../../../domain/job-search.ts'
import { type Rows, RowState } from '../../../pending/rows.ts'

/** The most rows that one search step scans, including those of other tubes. This many take about a millisecond. */
const rowsMax = 65_536
/** The limit on body bytes per search page. All are searched without yielding, and all may end up in the response. */
const bytesMax = 1 << 20

export interface Selection {
  readonly found: number[]
  readonly cursor?: string
}

/** @param isWanted whether the unfinished job in this row is a candidate, judged before its body is read */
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
