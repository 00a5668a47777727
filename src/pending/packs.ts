/**
 * A *pack* holds the bodies of consecutive waiting messages in compressed form. Messages are often too short to
 * compress well alone, and a whole batch would be too much to decompress for one message that is due.
 *
 * ```
 *  pack      length u32 | compressed content | zeros, up to a multiple of the number of bodies
 *  content   length u32, body | length u32, body | …
 * ```
 * Each row's place is an equal share of its pack, so the disk space of the live messages is counted as for other
 * bodies. The row's `pack` column says where the share lies in the pack.
 */
import { type Codec, CompressionError, decompress } from '../record/compression.ts'

/** A pack ends before its content exceeds this size, unless it has only one body. */
export const packContentBytesMax = 16 * 1024
export const packBodiesMax = 256
export const lengthBytes = 4

export interface PackShare {
  readonly codec: Codec
  /** The number of bodies in the pack, and the index of this one. */
  readonly count: number
  readonly index: number
}

const shareValues = 2 ** 19

export const packColumn = ({ codec, count, index }: PackShare, bodyBytes: number): number =>
  bodyBytes * shareValues + (codec << 16 | count - 1 << 8 | index)

export function shareOf (column: number): PackShare {
  const bits = column % shareValues
  return { codec: bits >> 16 as Codec, count: (bits >> 8 & 0xff) + 1, index: bits & 0xff }
}

/** Returns the decompressed size of the row's body, or 0 if it is not in a pack. */
export const unpackedBytesOf = (column: number): number => Math.floor(column / shareValues)

/**
 * Returns the bodies of a pack, or fewer if it is damaged. Their checksums are not verified.
 * @param bodyBytes  the size of any one of them
 */
export function unpack (pack: Uint8Array, codec: Codec, bodyBytes: number): Uint8Array[] {
  if (pack.length < lengthBytes) return []
  let content: Uint8Array
  try {
    const compressed = pack.subarray(lengthBytes, lengthBytes + viewOf(pack).getUint32(0))
    content = decompress(codec, compressed, Math.max(packContentBytesMax, lengthBytes + bodyBytes))
  } catch (error) {
    if (error instanceof CompressionError) return []
    throw error
  }
  const view = viewOf(content)
  const bodies: Uint8Array[] = []
  for (let at = lengthBytes; at <= content.length; at += bodies.at(-1)!.length + lengthBytes) {
    bodies.push(content.subarray(at, at + view.getUint32(at - lengthBytes)))
  }
  return bodies
}

const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
