/** Works out from a replica's log and extents what waits for an upload, and what has expired. */
import type { ArchiveRequests, UploadedSegment } from '../../../storage/tiering/requests.ts'
import type { Offset } from '../../../base/ids.ts'
import { expiryMsOf } from '../../../base/timing/dates.ts'
import type { ArchiveExtent } from '../../../protocol/domain/archive.ts'
import { noneAborted } from '../../../storage/log/aborted-range.ts'
import { appendedMs, type Expired } from '../../../storage/log/segments/retention.ts'
import type { ArchiveDependencies } from './dependencies.ts'

/**
 * An upload extends the last extent while that holds less than `1 / extents` of the archive, so the list grows far
 * slower than the archive. An extent expires as a whole, so it spans about `1 / spans` of the retention at most.
 */
export const extentLimits = { extents: 1000, spans: 100, uploadedSegments: 256 } // lower in simulations

export const bytesOf = (extents: readonly ArchiveExtent[]): number => extents.reduce((sum, { bytes }) => sum + bytes, 0)

/** Returns the partition's start as it will be when the deletions in progress have ended. */
export function nextStart ({ replica: { log }, state: { archive, starts } }: ArchiveDependencies): number {
  if (archive?.hasExtents === true) return starts.last
  return Math.max(starts.last, log.knownVisibleEnd(log.wantedStartOffset) ?? log.visibleEnd(log.wantedStartOffset))
}

const uploadStart = (dependencies: ArchiveDependencies): Offset =>
  Math.max(nextStart(dependencies), dependencies.state.archive?.known.end ?? 0) as Offset

/** Yields the closed segments that may hold messages which are not archived. */
function* waitingSegments (dependencies: ArchiveDependencies) {
  const { log } = dependencies.replica
  const { segments, closedEnd } = log
  const first = log.skipHidden(uploadStart(dependencies))
  for (let i = Math.max(0, segments.findLastIndex(({ base }) => base <= first)); segments[i]!.base < closedEnd; i++) {
    const [{ base, size }, { base: end, firstMs: closedMs }] = [segments[i]!, segments[i + 1]!]
    const bytes = Math.ceil(size * (end - Math.max(base, first)) / (end - base))
    yield { base, end, size, closedMs, bytes, appendedMs: appendedMs(segments[i]!) }
  }
}

/** Returns their size, which is an estimate if a part of the oldest is archived, and the date when that was closed. */
export function backlogOf (dependencies: ArchiveDependencies): { readonly bytes: number, readonly closedMs: number } {
  const waiting = [...waitingSegments(dependencies)]
  return { bytes: waiting.reduce((sum, { bytes }) => sum + bytes, 0), closedMs: waiting[0]?.closedMs ?? Infinity }
}

/** Only segments below the last stable offset are uploaded, because an index must know how transactions ended. */
export function planUpload (
  dependencies: ArchiveDependencies,
  folder: string,
  now: number
): ArchiveRequests['upload'] | undefined {
  const { replica, offsets, state: { archive, transactions } } = dependencies
  const stableEnd = transactions?.lastStableOffset(offsets.readableEnd) ?? offsets.readableEnd
  const start = uploadStart(dependencies)
  const { retentionMs, retentionBytes } = dependencies.limits()
  let roomBytes = retentionBytes < 0 ? Infinity : retentionBytes / extentLimits.spans
  const segments: UploadedSegment[] = []
  for (const { base, end, size, appendedMs } of waitingSegments(dependencies).take(extentLimits.uploadedSegments)) {
    if (end > stableEnd || roomBytes < 0) break
    roomBytes -= size
    const first = Math.max(base, start, replica.log.logStartOffset)
    segments.push({
      base,
      end,
      size,
      appendedMs,
      aborted: transactions ? transactions.abortedIn(first, end, Infinity).ranges : noneAborted
    })
  }
  if (segments.length === 0) return undefined
  const extents = archive?.committed.rows ?? []
  const last = extents.at(-1)
  return {
    folder,
    directory: replica.log.directory,
    segments,
    terms: [...replica.log.terms],
    start,
    extended: last?.end === start && last.bytes * extentLimits.extents < bytesOf(extents) ? last : undefined,
    spanMs: retentionMs < 0 ? Infinity : retentionMs / extentLimits.spans,
    wallMs: dependencies.wallMs(now)
  }
}

/** Returns the local bytes that `retention.bytes` counts. It omits a partly archived segment, so none counts twice. */
export function unarchivedBytes ({ replica, state, pending }: ArchiveDependencies): number {
  const end = state.archive?.known.end ?? 0
  const bytes = replica.log.readableSegments.reduce((sum, { base, size }) => base >= end ? sum + size : sum, 0)
  return Math.max(0, bytes - pending.hiddenBytes)
}

/** Returns the extents that exceed the topic's retention, as far as they end at or below `endMax`. */
export function expiredExtents (
  dependencies: ArchiveDependencies,
  now: number,
  endMax = Infinity
): Expired & { readonly end: number } {
  const { archive, starts } = dependencies.state
  const extents = archive?.known.rows.filter(({ end }) => end > starts.last) ?? []
  const { retentionMs, retentionBytes } = dependencies.limits()
  // A timestamp beyond an estimated date may be true, whereas the time of its file is not.
  const wallMs = dependencies.isDateEstimated?.() === true ? Infinity : dependencies.wallMs(now)
  const oldestMs = expiryMsOf(dependencies, now, retentionMs) - retentionMs
  const totalBytes = bytesOf(extents) + unarchivedBytes(dependencies)
  const expired = { end: starts.last, segments: 0, bytes: 0, tooOld: 0 }
  for (const { end, bytes, maxTimestamp, newestMs } of extents) {
    // A timestamp seemed to lie in the future if the uploader's clock was behind, so it counts once it is in the past.
    const isOld = retentionMs >= 0 && Math.max(newestMs, maxTimestamp <= wallMs ? maxTimestamp : -1) < oldestMs
    const isTooMuch = retentionBytes >= 0 && totalBytes - expired.bytes - bytes >= retentionBytes
    if (end > Math.min(endMax, dependencies.unread.start) || (!isOld && !isTooMuch)) break
    expired.end = end
    expired.segments++
    expired.bytes += bytes
    if (isOld) expired.tooOld++
  }
  return { ...expired, records: expired.end - starts.last }
}

/** In doubt it is the age. */
export const reasonOf = ({ segments, tooOld }: Expired): 'age' | 'size' => segments > 0 && tooOld === 0 ? 'size' : 'age'
