/**
 * A *pack* is a group of consecutive waiting messages whose bodies are compressed together. A single message is often
 * too short to compress well, and a whole batch is too much to decompress each time one message is due.
 *
 * ```
 *  pack      length u32 | compressed content | zeros, up to a multiple of the number of bodies
 *  content   length u32, body | length u32, body | …
 * ```
 * Each message is assigned an equal slice of the pack's bytes, so disk usage is counted the same way with or without
 * compression. The message's `pack` field says which slice it has.
 */
import { withUnpacked } from '../../protocol/record/codecs/unpack.ts'
import { type Codec, CompressionError } from '../../protocol/record/compression.ts'

/** The most bytes of message bodies that are compressed together. A larger body is compressed by itself. */
export const packContentBytesMax = 16 * 1024
export const packBodiesMax = 256
export const lengthBytes = 4

export interface PackShare {
  readonly codec: Codec
  /** How many message bodies were compressed together, and the index of this message's body among them. */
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

/** Extracts a body's decompressed size from a {@link packColumn} value. It is 0 for an uncompressed body. */
export const unpackedBytesOf = (column: number): number => Math.floor(column / shareValues)

/**
 * Decompresses a pack into its message bodies; some are missing if it is damaged. Checksums are not verified.
 * @param bodyBytes the size of any one of the bodies. A single large body may exceed the normal decompression limit
 */
export function unpack (pack: Uint8Array, codec: Codec, bodyBytes: number): Uint8Array[] {
  if (pack.length < lengthBytes) return []
  let content: Uint8Array
  try {
    const compressed = pack.subarray(lengthBytes, lengthBytes + viewOf(pack).getUint32(0))
    const bytesMax = Math.max(packContentBytesMax, lengthBytes + bodyBytes)
    content = withUnpacked(codec, compressed, bytesMax, borrowed => Buffer.from(borrowed))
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
