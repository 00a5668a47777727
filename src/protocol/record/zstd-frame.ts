/** Follows the headers of a zstd frame and of its blocks (RFC 8878), without decoding them. */

/** The most frames that are decoded one by one in a batch. Producers write only a few. */
export const zstdFramesMax = 1024
const blockBytesMax = 128 * 1024

export interface ZstdFrame {
  readonly start: number
  readonly end: number
  /** How much earlier content a decoder must keep. */
  readonly windowBytes: number
  /** The size of the content, if the header states it. */
  readonly statedBytes: number | undefined
  /** The most content that the frame can have if it is valid. */
  readonly contentBytesMax: number
}

export const isZstdFrame = (bytes: Uint8Array, at: number): boolean => littleEndian(bytes, at, 4) === 0xfd2fb528

/** Returns undefined if the frame is cut off. */
export function zstdFrameAt (bytes: Uint8Array, start: number): ZstdFrame | undefined {
  const descriptor = bytes[start + 4] ?? 0
  const window = bytes[start + 5] ?? 0
  const singleSegment = descriptor >> 5 & 1
  const dictionaryBytes = 1 << (descriptor & 3) >> 1
  const sizeAt = start + 6 - singleSegment + dictionaryBytes
  const sizeBytes = descriptor >> 6 === 0 ? singleSegment : 1 << (descriptor >> 6)
  const checksumBytes = descriptor & 4
  const statedBytes = sizeBytes === 0 ? undefined : littleEndian(bytes, sizeAt, sizeBytes) + (sizeBytes === 2 ? 256 : 0)
  const windowBytes = singleSegment === 1 ? statedBytes! : (1 << (window >> 3) >>> 0) * 128 * (8 + (window & 7))
  for (let at = sizeAt + sizeBytes, blocks = 1; at + 3 <= bytes.length; blocks++) {
    const block = littleEndian(bytes, at, 3)
    const repeatsOneByte = (block >> 1 & 3) === 1
    const isLast = (block & 1) === 1
    at += 3 + (repeatsOneByte ? 1 : block >> 3)
    if (!isLast) continue
    const end = at + checksumBytes
    const contentBytesMax = statedBytes ?? blocks * Math.min(blockBytesMax, windowBytes)
    return end > bytes.length ? undefined : { start, end, windowBytes, statedBytes, contentBytesMax }
  }
  return undefined
}

function littleEndian (bytes: Uint8Array, at: number, count: number): number {
  let value = 0
  for (let i = count - 1; i >= 0; i--) value = value * 256 + (bytes[at + i] ?? 0)
  return value
}
