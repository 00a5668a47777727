/**
 * Works out which deletions have had their grace. No date decides that. The remover measures on its monotonic clock how
 * long a manifest has existed, and adds that time in the manifest's successor, from which any other broker can go on.
 */
import {
  type DeletionReason,
  type DeletionsManifest,
  merged,
  type RecordedDeletion
} from '../objects/archive-manifests.ts'
import type { RemovalFacts } from './requests.ts'

export const recordedDeletionsMax = 64

/**
 * @param held  the manifests in the store, the oldest first
 * @param end  nothing beyond it is removed, whatever the manifests say
 */
export function planRemoval (
  held: ReadonlyArray<{ readonly name: string, readonly manifest: DeletionsManifest }>,
  end: number,
  { ends, grace: { setMs, defaultMs }, returnedMs, wallMs, seen, log }: RemovalFacts
) {
  const newest = held.at(-1)
  const isSeen = seen !== undefined && seen.manifest === newest?.name
  const passedMs = isSeen ? Math.floor(seen.ms) : 0
  const removedEnd = Math.min(end, newest?.manifest.removedEnd ?? 0)
  const recorded = merged(held.flatMap(({ manifest }) => manifest.deletions))
  const known = recorded.filter(one => one.end <= end)
    .map(one => one.end > removedEnd ? { ...one, waitedMs: one.waitedMs + passedMs } : one)
  const added = (Object.entries(ends) as Array<[DeletionReason, number]>)
    .filter(([reason, end]) => end > 0 && !known.some(one => one.reason === reason && one.end >= end))
    .map(([reason, end]) => ({
      reason,
      end,
      atMs: Math.floor(wallMs),
      graceMs: Math.max(setMs, defaultMs ?? 0),
      waitedMs: 0
    }))
  const deletions = merged([...known, ...added])
  // A setting that has gone missing shortens no grace that has begun.
  const leftMs = ({ graceMs, waitedMs }: RecordedDeletion): number =>
    Math.max(setMs, defaultMs === undefined ? 0 : graceMs) - waitedMs
  const dueEnd = Math.max(removedEnd, deletions.findLast(one => leftMs(one) <= 0)?.end ?? 0)
  const erasedEnd = added.find(one => one.reason === 'request' && leftMs(one) <= 0)?.end ?? 0
  return {
    /** Whether the manifests know more than the log, as those of a later leader or of an undone history do. */
    isAhead: known.length < recorded.length,
    isDue: (at: number) => at <= erasedEnd || (at <= dueEnd && at > Math.min(removedEnd, log?.lateFrom ?? Infinity)),
    /** An operator may have put such an object back, so it gets a grace of its own. */
    isReturned: (at: number) => at <= removedEnd,
    withReturned: (count: number) => {
      const earlier = newest?.manifest.returned
      const waitedMs = earlier !== undefined && count <= earlier.count ? earlier.waitedMs + passedMs : 0
      const returned = count > 0 ? { count, waitedMs } : undefined
      const returnedLeftMs = count > 0 ? Math.max(setMs, returnedMs) - waitedMs : 0
      const waits = [...deletions.filter(one => one.end > dueEnd).map(leftMs), returnedLeftMs].filter(ms => ms > 0)
      const kept = thinned(deletions, dueEnd)
      const manifestOf = (removedEnd: number, returned: DeletionsManifest['returned']): DeletionsManifest | undefined =>
        kept.length > 0 ? { deletions: kept, removedEnd, returned } : undefined
      return {
        before: manifestOf(removedEnd, returned),
        after: manifestOf(dueEnd, returnedLeftMs > 0 ? returned : undefined),
        hasCounted: isSeen && count <= (earlier?.count ?? 0),
        mayRemoveReturned: returnedLeftMs <= 0,
        waitMs: waits.length > 0 ? Math.min(...waits) : undefined
      }
    }
  }
}

/** Drops deletions that a later one for the same reason covers. Their objects then wait for that one. */
function thinned (deletions: readonly RecordedDeletion[], dueEnd: number): RecordedDeletion[] {
  let kept = [...deletions]
  const nextOf = (one: RecordedDeletion) => kept.find(({ reason, end }) => reason === one.reason && end > one.end)
  const previousOf = (one: RecordedDeletion) =>
    kept.findLast(({ reason, end }) => reason === one.reason && end < one.end)
  kept = kept.filter(one => (nextOf(one)?.end ?? Infinity) > dueEnd)
  while (kept.length > recordedDeletionsMax) {
    const gaps = kept.map(one => (previousOf(one)?.waitedMs ?? Infinity) - (nextOf(one)?.waitedMs ?? -Infinity))
    kept.splice(gaps.indexOf(Math.min(...gaps)), 1)
  }
  return kept
}
