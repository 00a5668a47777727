/**
 * Decodes the frames around blocks of LZ4 and snappy, whose layouts `../compression.ts` describes. Each function
 * returns false for whatever is unusual or invalid, and leaves the verdict to the library.
 */
import { xxhash32 } from '../../../base/encoding/xxhash32.ts'
import { addWork, expectAtMost, isXerial, lz4Magic, partWork, viewOf, xerialHeaderBytes } from '../compression.ts'
import type { Workspace } from './workspace.ts'

const lz4Flag = { contentChecksum: 0x04, contentSize: 0x08, blockChecksums: 0x10 }
const optionalFlags = lz4Flag.contentChecksum | lz4Flag.contentSize | lz4Flag.blockChecksums
/** Version 1 with independent blocks and no dictionary, which is all that Kafka accepts. */
const requiredFlags = 0x60

export function decodeLz4 (frame: Uint8Array, into: Workspace, bytesMax: number): boolean {
  const view = viewOf(frame)
  const flags = frame[4] ?? 0
  const hasSize = (flags & lz4Flag.contentSize) !== 0
  const hasChecksum = (flags & lz4Flag.contentChecksum) !== 0
  const blockChecksumBytes = (flags & lz4Flag.blockChecksums) !== 0 ? 4 : 0
  const blocksAt = hasSize ? 15 : 7
  const blocksEnd = frame.length - (hasChecksum ? 8 : 4)
  if (
    blocksEnd < blocksAt || view.getInt32(0, true) !== lz4Magic || (flags & ~optionalFlags) !== requiredFlags ||
    (frame[5]! & 0xcf) !== 0x40 || frame[blocksAt - 1] !== (xxhash32(view, 4, blocksAt - 1) >> 8 & 0xff)
  ) return false
  const blockBytesMax = 256 << 2 * (frame[5]! >> 4)
  for (let at = blocksAt; at < blocksEnd;) {
    if (at > blocksAt) addWork(partWork.reused)
    const word = view.getInt32(at, true)
    const start = at + 4
    const end = start + (word & 0x7fffffff)
    at = end + blockChecksumBytes
    if (at > blocksEnd || end - start > blockBytesMax) return false
    if (blockChecksumBytes > 0 && view.getInt32(end, true) !== xxhash32(view, start, end)) return false
    const before = into.end
    appendLz4Block(frame.subarray(start, end), word < 0, into, Math.min(blockBytesMax, bytesMax - before))
    // The block has failed or is empty. The library takes an empty one for the end.
    if (into.end === before) return false
  }
  return view.getInt32(blocksEnd) === 0 && (!hasSize || Number(view.getBigUint64(6, true)) === into.end) &&
    (!hasChecksum || view.getInt32(blocksEnd + 4, true) === xxhash32(viewOf(into.memory), 0, into.end))
}

function appendLz4Block (block: Uint8Array, isStored: boolean, into: Workspace, bytesMax: number): void {
  if (isStored) {
    if (block.length <= bytesMax) into.append(block)
    return
  }
  // Clients in Go announce blocks of 4 MiB however little they send, so the present area is tried first.
  const free = into.freeBeside(block)
  if (free <= 0 || free >= bytesMax || !into.decode('lz4', block, free)) into.decode('lz4', block, bytesMax)
}

export function decodeSnappy (bytes: Uint8Array, into: Workspace, bytesMax: number): boolean {
  if (!isXerial(bytes)) return decodeSnappyBlock(bytes, 0, bytes.length, into, bytesMax)
  const view = viewOf(bytes)
  let at = xerialHeaderBytes
  while (at + 4 <= bytes.length) {
    if (at > xerialHeaderBytes) addWork(partWork.reused)
    const end = at + 4 + view.getUint32(at)
    if (end > bytes.length || !decodeSnappyBlock(bytes, at + 4, end, into, bytesMax)) return false
    at = end
  }
  return at === bytes.length
}

/** A block begins with the size of its content, as a varint. */
function decodeSnappyBlock (bytes: Uint8Array, at: number, end: number, into: Workspace, bytesMax: number): boolean {
  let size = 0
  for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) {
    if (at === end || shift > 21) return false
    byte = bytes[at++]!
    size |= (byte & 0x7f) << shift
  }
  if (size === 0) return at === end
  const total = into.end + size
  expectAtMost(bytesMax, total)
  return into.decode('snappy', bytes.subarray(at, end), size) && into.end === total
}
