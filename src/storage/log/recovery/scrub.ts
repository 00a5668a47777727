/**
 * Rereads closed segments in small steps, to detect silent disk corruption while other replicas still have good copies.
 * The owner runs one scan per step, on any thread and at any pace, and passes the result back.
 */
import type { Offset } from '../../../base/ids.ts'
import type { Log } from '../log.ts'
import { standInBytes } from '../repair/lost-segments.ts'
import type { LogDamage } from './recovery.ts'
import type { ScanRequest, ScanResult } from './scan.ts'
import { type Segment, segmentPath } from '../segments/segment.ts'

const stepBytes = 8 << 20

/** How far a pass has got. `fileId` tells whether the position is still valid for the segment. */
export interface ScrubProgress {
  readonly base: Offset
  readonly position: number
  readonly offset: Offset
  readonly fileId: number | undefined
}

export class Scrubber {
  /** The segment, position and offset of the next batch to check. Earlier segments have been checked in this pass. */
  #base = -1 as Offset
  #position = 0
  #offset = 0 as Offset
  /**
   * The segment of the last scan request. The base offset alone does not identify it, because compaction may replace it
   * by another segment with the same base.
   */
  #segment: Segment | undefined
  /** The offset at which that segment must end. */
  #end = 0
  /** Where the closed segments ended when the pass began. A log may grow faster than it is checked. */
  #passEnd: number | undefined

  /** Whether compaction has replaced the segment of the last scan request, so that the result must be ignored. */
  get isStale (): boolean {
    return this.#segment?.isReplaced === true
  }

  get progress (): ScrubProgress {
    return { base: this.#base, position: this.#position, offset: this.#offset, fileId: this.#segment?.fileId }
  }

  /** Continues a pass in a log that has been reopened. */
  resume (log: Log, { base, position, offset, fileId }: ScrubProgress): void {
    this.#segment = log.segments.find(segment => segment.base === base && segment.fileId === fileId)
    this.#base = base
    this.#position = position
    this.#offset = offset
  }

  /** Continues with the segment that lies this many bytes into the log. */
  seek (log: Log, bytes: number): void {
    this.#segment = this.#passEnd = undefined
    this.#base = log.segments.find(({ size }) => (bytes -= size) < 0)?.base ?? -1 as Offset
  }

  /**
   * Returns the next range to scan, or undefined once all closed segments are checked. The following call starts over.
   */
  next (log: Log): ScanRequest | undefined {
    const segment = log.segments.find(one => one.base >= this.#base)
    const passEnd = this.#passEnd = Math.min(this.#passEnd ?? Infinity, log.closedEnd)
    if (segment === undefined || segment.base >= passEnd) {
      this.#base = -1 as Offset
      this.#passEnd = undefined
      return undefined
    }
    if (segment.base !== this.#base || segment !== this.#segment) {
      this.#segment = segment
      this.#base = this.#offset = segment.base
      this.#position = 0
    }
    this.#end = log.segments[log.segments.indexOf(segment) + 1]!.base
    return {
      path: segmentPath(log.directory, segment.base, 'log'),
      fromPosition: this.#position,
      fromOffset: this.#offset,
      refusesGaps: true,
      terms: log.terms,
      toPosition: segment.size,
      stopPosition: this.#position + stepBytes,
      indexIntervalBytes: Infinity,
      proofDistance: Infinity
    }
  }

  /**
   * Handles the result of the scan that {@link next} requested, and returns the damage, if any.
   * @param result  undefined if the file is missing or unreadable
   */
  done (request: ScanRequest, result: ScanResult | undefined): LogDamage | undefined {
    if (this.isStale) return undefined
    const segmentBase = this.#base
    const { endPosition: position = request.fromPosition, endOffset: offset = request.fromOffset } = result ?? {}
    if (position >= request.stopPosition! && position < request.toPosition) {
      this.#position = position
      this.#offset = offset
      return undefined
    }
    this.#base = this.#base + 1 as Offset
    this.#position = 0
    if (offset >= this.#end) return undefined
    const isMissing = result === undefined || request.toPosition === standInBytes
    const reason = isMissing ? 'the file is missing or cannot be read' : 'a closed segment contains invalid bytes'
    return { segmentBase, position, offset, reason }
  }
}
