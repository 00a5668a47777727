/**
 * Tracks the responses of a share session that its client has not fully acknowledged. A client that fetches ahead works
 * through those first, so the locks of the next response must last longer.
 */
import { lockDurationsMax, type OffsetRanges } from '../../../../actors/partition/share/messages.ts'
import { AcknowledgeType } from '../../../../protocol/group-fields.ts'
import type { DeliveredRecords, ShareSession } from '../../share-session.ts'

export function noteResponse ({ openResponses }: ShareSession, parts: DeliveredRecords[], now: number): void {
  if (parts.length > 0 && openResponses.push({ sentAt: now, parts }) > lockDurationsMax) openResponses.shift()
}

/** Where the offsets of two responses interleave, an acknowledgement counts for the older one. */
export function noteAcknowledged ({ openResponses }: ShareSession, key: string, ranges: OffsetRanges): void {
  const open: DeliveredRecords[] = []
  for (const { parts } of openResponses) for (const part of parts) if (part.key === key) open.push(part)
  for (let at = 0; at < ranges.length; at += 3) {
    if (ranges[at + 2] === AcknowledgeType.renew) continue
    const first = ranges[at]!
    const last = ranges[at + 1]!
    let left = last - first + 1
    for (const part of open) {
      const overlap = Math.min(last, part.lastOffset) - Math.max(first, part.firstOffset) + 1
      const count = Math.max(0, Math.min(left, overlap, part.openCount))
      part.openCount -= count
      left -= count
    }
  }
}

/** Clients drop acknowledgements when a leader changes, so a response also ends once its locks must have expired. */
export function countOpenResponses (session: ShareSession, now: number): number {
  const oldest = now - lockDurationsMax * session.lockMs
  session.openResponses = session.openResponses.filter(({ sentAt, parts }) =>
    sentAt > oldest && parts.some(({ openCount }) => openCount > 0)
  )
  return session.openResponses.length
}
