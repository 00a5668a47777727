/**
 * Keeps a log's longest {@link VisibleSpans} in the spare bytes of its checkpoint, so that they cost no file and no
 * write of their own.
 *
 * ```
 * 0 fingerprint of the segments u32 | 4 start and end of each span, as the varint of its distance from the last bound …
 * ```
 * Committed batches become hidden only if their file is replaced, as compaction does. The fingerprint reveals that,
 * whichever program has replaced the file, and wherever it was interrupted.
 */
import { crc32cOfRange } from '../../../base/encoding/crc32c.ts'
import type { Segment } from '../segments/segment.ts'
import { type Spans, VisibleSpans } from '../visible-spans.ts'
import { type CheckpointState, spansBytesMax } from './checkpoint.ts'

/** Fewer are saved if they are very long. A span takes at most 16 bytes, so there is always room for 20. */
export const savedSpansMax = 80

type Extent = Pick<CheckpointState, 'logStartOffset' | 'durable'>

const encoded = new Uint8Array(4 + 16 * savedSpansMax)
const encodedView = new DataView(encoded.buffer)
const identity = new Float64Array(4)
const identityBytes = new Uint8Array(identity.buffer)
const identityView = new DataView(identity.buffer)

export function encodeSpans (spans: VisibleSpans, segments: readonly Segment[], extent: Extent): Uint8Array {
  encodedView.setUint32(0, fingerprintOf(segments, extent))
  let kept = spans.longest(savedSpansMax)
  for (let countMax = savedSpansMax - 10;; countMax -= 10) {
    const length = writeBounds(kept)
    if (length <= spansBytesMax) return encoded.slice(0, length)
    kept = new VisibleSpans(kept).longest(countMax)
  }
}

/**
 * Returns the checkpoint's spans, as far as they still describe these segments.
 * @param trustedEnd  the end of the batches that were committed and are known to have survived
 */
export function decodeSpans (state: CheckpointState, segments: readonly Segment[], trustedEnd: number): Spans {
  const { spans: bytes, logStartOffset, durable } = state
  if (bytes === undefined) return []
  if (new DataView(bytes.buffer, bytes.byteOffset).getUint32(0) !== fingerprintOf(segments, state)) return []
  const spans = new VisibleSpans(readBounds(bytes))
  spans.forget(0, logStartOffset)
  spans.forget(
    Math.min(trustedEnd, segments.find(({ base }) => base > durable.segmentBase)?.base ?? Infinity),
    Infinity
  )
  return spans.longest()
}

/** Identifies the files that must outlast a checkpoint: those from the log start to the synced end. */
function fingerprintOf (segments: readonly Segment[], { logStartOffset, durable }: Extent): number {
  let crc = 0
  segments.forEach(({ base, fileId, size }, index) => {
    if (base > durable.segmentBase || (segments[index + 1]?.base ?? Infinity) <= logStartOffset) return
    identity[0] = base
    identity[1] = fileId
    // The last of them may still grow.
    identity[2] = base < durable.segmentBase ? size : 0
    identity[3] = crc
    crc = crc32cOfRange(identityBytes, 0, identityBytes.length, identityView)
  })
  return crc
}

/** Returns the number of bytes that `encoded` then has. */
function writeBounds (spans: Spans): number {
  let at = 4
  let last = 0
  for (const bound of spans) {
    let rest = bound - last
    for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) encoded[at++] = 0x80 + rest % 0x80
    encoded[at++] = rest
    last = bound
  }
  return at
}

function readBounds (bytes: Uint8Array): Spans {
  const bounds: number[] = []
  let bound = 0
  let unit = 1
  for (const byte of bytes.subarray(4)) {
    bound += unit * (byte % 0x80)
    unit = byte < 0x80 ? 1 : unit * 0x80
    if (byte < 0x80) bounds.push(bound)
  }
  return bounds
}
