/** Lowers the sizes and waits of tiered storage, so that a few seconds hold many uploads, retries and evictions. */
import { clearingLimits } from '../../../src/actors/controller/active/archive-clearing.ts'
import { extentLimits } from '../../../src/actors/partition/archive/backlog.ts'
import { checkLimits } from '../../../src/actors/partition/archive/checks.ts'
import { coldLimits } from '../../../src/actors/partition/archive/cold-cache.ts'
import { archiveSpaceLimits } from '../../../src/actors/partition/archive/free-space.ts'
import { retryBackoff } from '../../../src/actors/partition/archive/job-slot.ts'
import { removalTiming } from '../../../src/actors/partition/archive/removals.ts'
import { graceBackoff } from '../../../src/actors/common/grace-timer.ts'
import { storeLimits } from '../../../src/storage/tiering/guarded-store.ts'
import { archiveLimits } from '../../../src/storage/tiering/archive-io.ts'
import { markerLimits } from '../../../src/storage/tiering/markers.ts'
import { adjust, undoAll } from '../undo.ts'
import type { ArchiveShape } from './archive-shape.ts'

export const secondClearingMs = 4000
/** The number of chunks that fit into a broker's cache. */
export const cacheSlots = 2

/** @returns a function that restores the product's values */
export function tuneArchive (shape: ArchiveShape | undefined): () => void {
  if (shape === undefined) return () => {}
  const { chunkBytes, uploadBytes, extendsExtents, requestMs } = shape
  return undoAll(
    adjust(archiveLimits, { chunkBytes, uploadBytes, jobMs: 1000, removedObjects: 5 }),
    adjust(extentLimits, extendsExtents ? { extents: 2, spans: 2, uploadedSegments: 3 } : {}),
    adjust(archiveSpaceLimits, { floorBytes: 4096 }),
    adjust(retryBackoff, { pauseMsMin: 200, pauseMsMax: 1000 }),
    adjust(checkLimits.retry, { firstMs: 200, msMax: 4000 }),
    adjust(removalTiming, { returnedMs: secondClearingMs }),
    adjust(graceBackoff, { pauseMsMin: 800 }),
    adjust(storeLimits, { requestMs }),
    adjust(markerLimits, { pauseMs: 100 }),
    adjust(clearingLimits, { secondAfterMs: secondClearingMs, retryMs: 1000 }),
    adjust(coldLimits, { stayMs: 400, turnMs: 1000, idleMs: 2000, tickMs: 100, freeBytesMin: 5000, searchMs: 800 }),
    adjust(coldLimits, { deletionMs: 600 }),
    adjust(coldLimits.retry, { firstMs: 100, msMax: 300 })
  )
}
