/**
 * Tells a last batch that the disk has changed from one whose write a kill has interrupted. A killed process leaves the
 * beginning of its write, and then zeros or the end of the file. But a whole batch may end in zeros too: a record
 * without headers in one, and the broker's own entries in several.
 */
import { crc32c } from '../../../base/encoding/crc32c.ts'
import { baseOffsetOf, batchBytesOf, batchHeaderBytes, crcOf } from '../../../protocol/record/record-batch.ts'

const checkedFrom = 21
/** With more zeros, a torn write would too often look like one changed byte by chance. */
const zerosMax = 64
const polynomial = 0x82f63b78

/** Whether the invalid bytes at the end of a file are one batch that was written whole. It should begin at `offset`. */
export function isWholeBatch (tail: Uint8Array, offset: number): boolean {
  const used = tail.findLastIndex(byte => byte !== 0) + 1
  if (used < batchHeaderBytes) return false
  const [size, endMax] = [batchBytesOf(tail, 0), Math.min(tail.length, used + zerosMax)]
  // If the checksum is right, the change is in a field that it does not cover, such as the length.
  for (let end = used, crc = crc32c(tail.subarray(checkedFrom, used)); end <= endMax; end++) {
    if (crc === crcOf(tail, 0)) return true
    crc = crc32c(Uint8Array.of(0), crc)
  }
  if (baseOffsetOf(tail, 0) !== offset || size < used || size > endMax) return false
  const changed = changedByteOf(tail.subarray(0, size))
  // If several bytes differ, they cannot all be a single zero that was never written.
  return changed === undefined ? size - used <= 1 : changed < used
}

/** Returns the position of the one byte whose change explains a wrong checksum. It runs the CRC backwards. */
function changedByteOf (batch: Uint8Array): number | undefined {
  let difference = (crc32c(batch.subarray(checkedFrom)) ^ crcOf(batch, 0)) >>> 0
  if ([0, 8, 16, 24].some(shift => (difference & ~(255 << shift)) === 0)) return checkedFrom - 1
  for (let at = batch.length - 1; at >= checkedFrom; at--) {
    for (let bit = 0; bit < 8; bit++) {
      difference = (difference >>> 31 === 1 ? (difference ^ polynomial) << 1 | 1 : difference << 1) >>> 0
    }
    if (difference < 256) return at
  }
  return undefined
}
