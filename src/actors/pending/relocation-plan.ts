/**
 * Chooses the kept files whose pending messages are carried next. Files go oldest first, so the choice is always a
 * run of the oldest ones: the run that holds the most dead bytes beyond its living ones.
 *
 * ```
 *  kept files  [ m . . . . . ] [ . . m . . . ] [ m m m . m m ]           m: pending; the rest is dead
 *              +---------- carried ----------+     stays
 * ```
 * For each byte that is carried at least one has died, so the log never grows by this alone.
 */
import type { Rows } from '../../pending/rows.ts'
import type { PendingLog } from './ports.ts'
import type { DiskSpace } from './disk-space.ts'

/** Dead bytes that may stay besides as many as there are living ones: so much, and at most so many segments. */
const slackBytesMax = 32 << 20
const slackSegmentsMax = 4
/** Small files count as a part of the slack, so that no more than this many stay for a few messages. */
const slackFilesMax = 8
/** On a disk that is short of room, a run is carried if it has one dead byte for so many living ones. */
const livingPerDeadMax = 32

export type RelocationSpace = Pick<DiskSpace, 'isShort' | 'floorBytes' | 'roundBytes'>

/**
 * @param entryBytes  what a carried message takes besides its body
 * @returns the exclusive end of each file in the run; empty: nothing is worth carrying, or there is no room for it
 */
export function planRelocation (log: PendingLog, rows: Rows, space: RelocationSpace, entryBytes: number): number[] {
  const baseSlack = Math.min(slackBytesMax, slackSegmentsMax * log.config.segmentBytesMax)
  const slack = space.isShort ? Math.min(baseSlack, space.floorBytes / 8) : baseSlack
  const livingWeight = space.isShort ? 1 + 1 / livingPerDeadMax : 2
  const { segments, logStartOffset } = log
  const { oldestSegment } = rows
  // The files that are about to go may make enough room.
  if (space.isShort && oldestSegment !== segments[0]!.base) return []
  const ends: number[] = []
  let [living, gain, bestGain, bestCount] = [0, 0, slack, 0]
  let affordableCount = 0
  for (const [index, { base, size }] of segments.entries()) {
    const end = segments[index + 1]?.base ?? Infinity
    if (end > logStartOffset) break
    // It goes without a carry.
    if (base < oldestSegment) continue
    const usage = rows.usageOf(base)
    const bytes = usage === undefined ? 0 : usage.bytes + usage.rows * entryBytes
    ends.push(end)
    living += bytes
    gain += Math.max(size, slack / slackFilesMax) - livingWeight * bytes
    if (gain > bestGain) [bestGain, bestCount] = [gain, ends.length]
    // No file goes before the whole run is carried, and until then its messages are on the disk twice.
    if (living <= space.roundBytes / (ends.length === 1 ? 1 : 4)) affordableCount = ends.length
  }
  return ends.slice(0, Math.min(bestCount, affordableCount))
}
