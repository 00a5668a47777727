/**
 * Chooses the kept segments whose pending messages are relocated next. Segments are deleted oldest first, so the choice
 * is always a run of the oldest ones: the run whose dead bytes exceed its live bytes by the most.
 *
 * ```
 *  kept files  [ m . . . . . ] [ . . m . . . ] [ m m m . m m ]           m: pending; the rest is dead
 *              +--------- relocated ---------+     stays
 * ```
 * At least one byte has died for each relocated byte, so relocation alone never makes the log grow.
 */
import { type Rows, RowState } from '../../pending/rows.ts'
import type { PendingLog } from './ports.ts'
import type { DiskSpace } from './disk-space.ts'

/**
 * Old segments are worth emptying only if their dead bytes exceed their pending bytes by a margin, the *slack*. The
 * slack is the smaller of this many bytes and the size of `segmentsMax` full segments.
 */
export const slackLimits = { bytesMax: 32 << 20, segmentsMax: 4 } // lower in simulations
/**
 * Each segment counts as at least `1 / slackFilesMax` of the slack, however small it is. A few pending messages can
 * therefore keep only about this many small files from being deleted.
 */
const slackFilesMax = 4
/** When disk space is short, old segments are emptied even if that frees only one byte per this many copied bytes. */
const livePerDeadMax = 32

export type RelocationSpace = Pick<DiskSpace, 'isShort' | 'floorBytes' | 'roundBytes'>

/**
 * @param entryBytes  the size of a relocated message's entry, without its body
 * @param isCompacted  whether the log is compacted, which it can be only up to the oldest body
 * @returns the exclusive end of each file in the run; empty if no run is worth relocating or space is insufficient
 */
export function planRelocation (
  log: PendingLog,
  rows: Rows,
  space: RelocationSpace,
  entryBytes: number,
  isCompacted = false
): number[] {
  const baseSlack = Math.min(slackLimits.bytesMax, slackLimits.segmentsMax * log.config.segmentBytesMax)
  const slack = space.isShort ? Math.min(baseSlack, space.floorBytes / 8) : baseSlack
  const liveWeight = space.isShort ? 1 + 1 / livePerDeadMax : 2
  const { segments, logStartOffset } = log
  const { oldestSegment } = rows
  // A schedule never ends, so it would hold back compaction for ever once its topic's policy has changed.
  const movableEnd = isCompacted && rows.countIn(RowState.schedule) > 0 ? segments.at(-1)!.base : logStartOffset
  // The files that are about to be deleted may free enough space.
  if (space.isShort && oldestSegment !== segments[0]!.base) return []
  const ends: number[] = []
  let [liveBytes, gain, bestGain, bestCount] = [0, 0, slack, 0]
  let affordableCount = 0
  for (const [index, { base, size }] of segments.entries()) {
    const end = segments[index + 1]?.base ?? Infinity
    if (end > movableEnd) break
    // This file has no pending messages, and is deleted without a relocation.
    if (base < oldestSegment) continue
    const usage = rows.usageOf(base)
    const bytes = usage === undefined ? 0 : usage.bytes + usage.rows * entryBytes
    ends.push(end)
    liveBytes += bytes
    gain += Math.max(size, slack / slackFilesMax) - liveWeight * bytes
    if (gain > bestGain) [bestGain, bestCount] = [gain, ends.length]
    // No file is deleted before the whole run is relocated. Until then, its messages are on the disk twice.
    if (liveBytes <= space.roundBytes / (ends.length === 1 ? 1 : 4)) affordableCount = ends.length
  }
  return ends.slice(0, Math.min(bestCount, affordableCount))
}
