/**
 * Chooses the jobs to examine for one page of a search. The store is scanned backwards: jobs only ever move towards its
 * start, so the scan cannot miss a job that moves. A job's position differs between replicas, so a cursor includes the
 * leader's term, and the search restarts if the term has changed.
 */
import { searchBounds } from '../../../../protocol/domain/job-search.ts'
import { type PendingSlots, SlotState } from '../../../../storage/pending/slots.ts'

/** The most records that one search step scans, whichever tube they belong to. That takes about a millisecond. */
const slotsMax = 65_536
/** Limits the job bodies per search page, because searching blocks the thread and every body may be in the response. */
const bytesMax = 1 << 20

export interface Selection {
  readonly found: number[]
  readonly cursor?: string
}

/** @param isWanted decides whether to search an unfinished job, before the job's body is read */
export function searchStep (
  slots: PendingSlots,
  term: number,
  cursor: string,
  isWanted: (slot: number) => boolean
): Selection {
  const [, cursorTerm, cursorEnd] = /^(\d+)-(\d+)$/.exec(cursor) ?? []
  let end = Number(cursorTerm) === term ? Math.min(Number(cursorEnd), slots.end) : slots.end
  const start = Math.max(0, end - slotsMax)
  const found: number[] = []
  for (let bytes = 0; end > start && found.length < searchBounds.stepJobsMax && bytes < bytesMax;) {
    const state = slots.state(--end)
    if ((state !== SlotState.job && state !== SlotState.reserved && state !== SlotState.buried) || !isWanted(end)) {
      continue
    }
    found.push(end)
    bytes += slots.bodyBytes(end)
  }
  return end === 0 ? { found } : { found, cursor: `${term}-${end}` }
}
