/**
 * Tells a log which visible batches a client's read has found outside its known spans. That read had to check them
 * anyway, so the log learns about old data without any I/O of its own.
 */
import { baseOffsetOf, batchBytesOf, nextOffsetOf } from '../../../protocol/record/record-batch.ts'
import { spanBytesMin, type Spans } from '../visible-spans.ts'
import type { ReadLease } from './read-buffers.ts'
import type { ReadPlan } from './read-plan.ts'
import { SegmentRange } from './segment-ranges.ts'

/** The plan's fields show whether the segment has been truncated or replaced since the read. */
export interface SeenSpans extends Pick<ReadPlan, 'fileId' | 'version'> {
  readonly spans: Spans
}

export type Lent = (ReadLease | SegmentRange) & { seen?: SeenSpans }
export type LendDone = (error: Error | undefined, lease: Lent | undefined, position?: number) => void

/** Returns a callback that sets the lease's `seen` first, or `done` itself if the read can find nothing new. */
export function notingSpans (plan: ReadPlan, done: LendDone): LendDone {
  const { spanEnd, fileId, version } = plan
  if (spanEnd === undefined || !plan.visibleOnly || plan.isCold === true || plan.bytes < spanBytesMin) return done
  return (error, lease, position) => {
    const spans = lease === undefined ? [] : spansOf(lease)
    const end = spans.at(-1) ?? 0
    if (end > spanEnd && end <= Math.min(plan.endOffset, plan.highWatermark)) lease!.seen = { fileId, version, spans }
    done(error, lease, position)
  }
}

/** A range renews no span, because nothing has checked it. */
function spansOf (lease: ReadLease | SegmentRange): Spans {
  return lease instanceof SegmentRange || lease.passed !== undefined ? [] : spansIn(lease.bytes)
}

/** The read has checked the offsets of these batches, so they skip exactly where it has left others out. */
function spansIn (bytes: Uint8Array): Spans {
  const spans: number[] = []
  for (let at = 0; at < bytes.length;) {
    const from = at
    const start = baseOffsetOf(bytes, at)
    let end = start
    for (; at < bytes.length && baseOffsetOf(bytes, at) === end; at += batchBytesOf(bytes, at)) {
      end = nextOffsetOf(bytes, at)
    }
    // A short read, as at the end of a segment, may join two long spans.
    if (at - from >= Math.min(spanBytesMin, bytes.length)) spans.push(start, end)
  }
  return spans
}
