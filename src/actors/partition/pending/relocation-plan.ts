/**
 * Chooses old segments to free by copying (relocating) their pending messages to the log's end. Files are deleted
 * oldest first, so it picks the oldest N for which the space gained exceeds the bytes copied by the most.
 *
 * ```
 *  kept files  [ m . . . . . ] [ . . m . . . ] [ m m m . m m ]           m: pending; the rest is dead
 *              +--------- relocated ---------+     stays
 * ```
 * At least one byte is freed for each byte that is copied, so relocation alone never makes the log grow.
 */
import { type PendingSlots, SlotState } from '../../../storage/pending/slots.ts'
import type { PendingLog } from './io.ts'
import type { DiskSpace } from './disk-space.ts'

/**
 * Copying pending messages out of old segments pays off only if the space gained exceeds the bytes copied by a margin,
 * the *slack*. The slack is `bytesMax` or the size of `segmentsMax` full segments, whichever is less.
 */
export const slackLimits = { bytesMax: 32 << 20, segmentsMax: 4 } // lower in simulations
/**
 * When estimating the space gained by deleting a segment, even a tiny one counts as `1 / slackFilesMax` of the slack
 * defined above. So a few pending messages can keep only about this many small files from being deleted.
 */
const slackFilesMax = 4
/** When disk space is short, it is worth copying this many bytes out of old segments for each byte that is freed. */
const livePerDeadMax = 32

export type RelocationSpace = Pick<DiskSpace, 'isShort' | 'floorBytes' | 'roundBytes'>

/**
 * @param entryBytes  how many bytes each copied message adds to the log besides its body and texts
 * @param isCompacted whether the log is compacted; compaction stops at the oldest pending message
 * @returns the end offsets of the chosen segments; empty if copying would gain too little or the disk is too full
 */
export function planRelocation (
  log: PendingLog,
  slots: PendingSlots,
  space: RelocationSpace,
  entryBytes: number,
  isCompacted = false
): number[] {
  const baseSlack = Math.min(slackLimits.bytesMax, slackLimits.segmentsMax * log.config.segmentBytesMax)
  const slack = space.isShort ? Math.min(baseSlack, space.floorBytes / 8) : baseSlack
  const liveWeight = space.isShort ? 1 + 1 / livePerDeadMax : 2
  const { segments, logStartOffset } = log
  const { oldestSegment } = slots
  // Compaction cannot get past the oldest pending item, and a schedule stays pending forever. So in a compacted topic,
  // move the schedules out of all closed segments.
  const movableEnd = isCompacted && slots.countIn(SlotState.schedule) > 0 ? segments.at(-1)!.base : logStartOffset
  // If the oldest file has no pending messages, wait for its deletion, which may free enough space.
  if (space.isShort && oldestSegment !== segments[0]!.base) return []
  const ends: number[] = []
  let [liveBytes, gain, bestGain, bestCount] = [0, 0, slack, 0]
  let affordableCount = 0
  for (const [index, { base, size }] of segments.entries()) {
    const end = segments[index + 1]?.base ?? Infinity
    if (end > movableEnd) break
    // This file has no pending messages, so it can be deleted without copying anything.
    if (base < oldestSegment) continue
    const usage = slots.usageOf(base)
    const bytes = usage === undefined ? 0 : usage.bytes + usage.textBytes + usage.slots * entryBytes
    ends.push(end)
    liveBytes += bytes
    gain += Math.max(size, slack / slackFilesMax) - liveWeight * bytes
    if (gain > bestGain) [bestGain, bestCount] = [gain, ends.length]
    // All copies must fit in the free disk space, because the old files are deleted only after the last copy is made.
    if (liveBytes <= space.roundBytes / (ends.length === 1 ? 1 : 4)) affordableCount = ends.length
  }
  return ends.slice(0, Math.min(bestCount, affordableCount))
}
