/** What clients should see of a partition, by plain rules over its batches as they were first committed. */
import { type Entry, entryAt, type GroupView, indexAt } from './group-view.ts'

export const isVisible = ({ control, marker }: Entry): boolean => !control || marker !== undefined

/** Returns the offset after the last message or marker below `end`. */
export function visibleEndOf ({ committed }: GroupView, end: number): number {
  return Math.min(end, committed.findLast(entry => entry.base < end && isVisible(entry))?.end ?? 0)
}

export const followsVisible = (group: GroupView, offset: number): boolean => visibleEndOf(group, offset) === offset

/** Returns the visible batches that have an offset in `[from, end)`. */
export function visibleIn ({ committed }: GroupView, from: number, end: number): Entry[] {
  if (from >= end) return []
  return committed.slice(indexAt(committed, from), indexAt(committed, end - 1) + 1).filter(isVisible)
}

/** Returns the last stable offset of a replica that has settled the log up to `end`. */
export function stableEndOf ({ committed }: GroupView, end: number): number {
  const open = new Map<number, number>()
  for (const { base, producerId, isTransactional, marker } of committed) {
    if (base >= end) break
    if (marker !== undefined) open.delete(producerId)
    else if (isTransactional === true && !open.has(producerId)) open.set(producerId, base)
  }
  return Math.min(end, ...open.values())
}

/** Whether the offset belongs to an aborted transaction or its marker. */
export function isAbortedAt ({ committed }: GroupView, offset: number): boolean {
  const entry = entryAt(committed, offset)
  if (entry?.isTransactional !== true) return false
  const last = committed.find(({ base, marker }) => base >= entry.base && marker?.producerId === entry.producerId)
  return last?.marker!.isCommit === false
}
