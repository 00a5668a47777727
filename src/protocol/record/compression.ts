/**
 * The compression codecs of record batches, by their number in the batch's attributes. This module wraps lz4-napi,
 * snappy and node:zlib.
 *
 * Decompression never exceeds the caller's size limit: if a library has no such limit, the size is computed before
 * calling it. All functions are synchronous and take time proportional to the data. They return new buffers, which the
 * broker avoids through `codecs/unpack.ts`.
 */
import type * as Lz4 from 'lz4-napi'
import type * as Zlib from 'node:zlib'
import type * as Snappy from 'snappy'
import { loadPackage } from '../../base/load-package.ts'
import { bufferOf } from '../../base/buffers.ts'
import { isZstdFrame, zstdFrameAt, zstdFramesMax } from './zstd-frame.ts'

let lz4: typeof Lz4 | undefined
let snappy: typeof Snappy | undefined
/**
 * The native codecs are loaded on first use: most brokers start without them, and a bundled client does not contain
 * them.
 */
const loadLz4 = (): typeof Lz4 => (lz4 ??= loadPackage<typeof Lz4>('lz4-napi'))
const loadSnappy = (): typeof Snappy => (snappy ??= loadPackage<typeof Snappy>('snappy'))
/** Loads node:zlib on first use, because a static import would cost each thread about half a MiB. */
export const zlib = (): typeof Zlib => process.getBuiltinModule('node:zlib')

export const Codec = {
  none: 0,
  gzip: 1,
  snappy: 2,
  lz4: 3,
  zstd: 4
} as const
export type Codec = typeof Codec[keyof typeof Codec]

/** The bytes are invalid for their codec, or decompress to more than is allowed. Their producer is at fault. */
export class CompressionError extends Error {
  override name = 'CompressionError'
}

/** The decompressed size exceeds the limit. The bytes may still be valid. */
export class UnpackedSizeError extends CompressionError {}

/**
 * Returns the compressed bytes: a gzip stream, a raw snappy block, an LZ4 frame with independent blocks, or a zstd
 * frame. With `none` it returns the input itself.
 */
export function compress (codec: Codec, bytes: Uint8Array): Uint8Array {
  switch (codec) {
    case Codec.none:
      return bytes
    case Codec.gzip:
      return zlib().gzipSync(bytes)
    case Codec.snappy:
      return loadSnappy().compressSync(bytes)
    case Codec.lz4:
      return loadLz4().compressFrameSync(bufferOf(bytes))
    case Codec.zstd:
      return zlib().zstdCompressSync(bytes)
  }
}

/** Decompression of ordinary data costs at most this many bytes of work for each byte of input. */
export const usualGrowthMax = 32
/** The work for each frame or block after the first. It is less for a decoder that reuses its context and buffer. */
export const partWork = { zstd: 32 * 1024, snappy: 4 * 1024, reused: 1024 }
let work = 0
let workMax = Infinity
let excess = 0

/** Returns how much work this thread's decompression has taken beyond that for ordinary data, in bytes of output. */
export const excessWork = (): number => excess

/** Counts work of the current decompression that its output does not show. */
export function addWork (bytes: number): void {
  expectAtMost(workMax, work += bytes)
}

/** Within `run`, a decompression that adds more work than this fails as if its output were too large. */
export function withWorkMax<Result> (bytes: number, run: () => Result): Result {
  workMax = bytes
  try {
    return run()
  } finally {
    workMax = Infinity
  }
}

/** Returns undefined for input that it does not handle. */
type Decoder = (codec: number, bytes: Uint8Array, bytesMax: number) => Uint8Array | undefined

/**
 * Returns the decompressed bytes, or the input itself for `none`.
 *
 * @param codec     the number in the batch's attributes, which need not be valid
 * @param bytesMax  the maximum decompressed size
 * @param preferred  is tried before the libraries
 * @throws UnpackedSizeError  the result would exceed `bytesMax`
 * @throws CompressionError  the codec is unknown or the input is malformed
 * @throws Error  any other failure, such as a lack of memory. It says nothing about the input, and a retry may succeed.
 */
export function decompress (codec: number, bytes: Uint8Array, bytesMax: number, preferred?: Decoder): Uint8Array {
  let content: Uint8Array | undefined
  work = 0
  try {
    content = preferred?.(codec, bytes, bytesMax) ?? callLibrary(codec, bytes, bytesMax)
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException
    if (code === 'ERR_BUFFER_TOO_LARGE') throw new UnpackedSizeError(`codec ${codec}: ${message}`)
    throw isFormatError(code, message) ? new CompressionError(`codec ${codec}: ${message}`) : error
  } finally {
    // An attempt that failed may have come as far as the limit.
    excess += Math.max(0, work + (content?.length ?? bytesMax) - usualGrowthMax * bytes.length)
  }
  if (content === undefined) throw new CompressionError(`codec ${codec} is unknown`)
  expectAtMost(bytesMax, content.length)
  return content
}

function callLibrary (codec: number, bytes: Uint8Array, bytesMax: number): Uint8Array | undefined {
  // zlib requires a limit of at least 1.
  const maxOutputLength = Math.max(1, bytesMax)
  switch (codec) {
    case Codec.none:
      return bytes
    case Codec.gzip:
      return zlib().gunzipSync(bytes, { maxOutputLength, chunkSize: gzipChunkBytes(bytes, bytesMax) })
    case Codec.snappy:
      return unsnap(bytes, bytesMax)
    case Codec.lz4:
      return unlz4(bytes, bytesMax)
    case Codec.zstd:
      return unzstd(bytes, maxOutputLength)
    default:
      return undefined
  }
}

/** Whether a library's error blames the input, so that every further attempt would fail too. */
function isFormatError (code: string, message: string): boolean {
  // lz4-napi and snappy use one error code, so the message decides. LZ4's format errors look like `BlockTooBig`.
  return code === 'GenericFailure'
    ? /^(snappy: |[A-Z][a-z]+[A-Z]|failed to fill whole buffer)/.test(message)
    : /^(Z_DATA_ERROR|Z_BUF_ERROR|Z_NEED_DICT|ZSTD_error_(?!memory_allocation))/.test(code)
}

/** Gives a large stream one chunk of the size that its trailer states, because joining chunks doubles the memory. */
function gzipChunkBytes (bytes: Uint8Array, bytesMax: number): number | undefined {
  if (bytes.length < 1024) return undefined
  const stated = Math.min(bytesMax, wordAt(viewOf(bytes), bytes.length - 4, true), bytes.length * gzipRatioMax)
  return stated > 2 ** 20 ? stated + 1 : undefined
}

const gzipRatioMax = 1032

/** Decompresses zstd frame by frame: a producer may write several, and Node 22 silently stops after the first. */
function unzstd (bytes: Uint8Array, bytesMax: number): Uint8Array {
  const parts: Buffer[] = []
  let [at, left] = [0, bytesMax]
  do {
    if (parts.length === zstdFramesMax) {
      throw new CompressionError(`the data has more than ${zstdFramesMax} zstd frames`)
    }
    if (parts.length > 0) addWork(partWork.zstd)
    if (isCutOff(bytes, at)) throw new CompressionError('a zstd frame is cut off')
    const options = { maxOutputLength: Math.max(1, left), info: true }
    const { buffer, engine } = zlib().zstdDecompressSync(bytes.subarray(at), options) as unknown as {
      buffer: Buffer
      engine: Zlib.Zlib
    }
    parts.push(buffer)
    left -= buffer.length
    at = afterSkippable(bytes, at + engine.bytesWritten)
  } while (isZstdFrame(bytes, at))
  return parts.length === 1 ? parts[0]! : Buffer.concat(parts)
}

/** Passes over skippable frames, which zstd and LZ4 define alike: one of 16 magic numbers, a size, and any bytes. */
function afterSkippable (bytes: Uint8Array, at: number): number {
  while (at + 8 <= bytes.length && viewOf(bytes).getUint32(at, true) >>> 4 === 0x184d2a5) {
    at += 8 + viewOf(bytes).getUint32(at + 4, true)
    if (at > bytes.length) throw new CompressionError('a skippable frame is cut off')
  }
  return at
}

/** Node 22 decodes an incomplete frame without an error. */
const isCutOff = (bytes: Uint8Array, at: number): boolean =>
  at + 4 >= bytes.length || (isZstdFrame(bytes, at) && zstdFrameAt(bytes, at) === undefined)

/**
 * The magic bytes of a snappy-java stream. Two int32 versions follow, and then blocks, each prefixed by an int32
 * length.
 */
const xerialMagic = Uint8Array.of(0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0)
export const xerialHeaderBytes = 16
export const isXerial = (bytes: Uint8Array): boolean => xerialMagic.every((byte, i) => bytes[i] === byte)

function unsnap (bytes: Uint8Array, bytesMax: number): Uint8Array {
  if (!isXerial(bytes)) return unsnapBlock(bytes, bytesMax)
  const view = viewOf(bytes)
  const parts: Uint8Array[] = []
  let left = bytesMax
  for (let at = xerialHeaderBytes; at < bytes.length;) {
    const end = at + 4 + wordAt(view, at, false)
    if (end > bytes.length) throw new CompressionError('a snappy block is longer than its stream')
    if (parts.length > 0) addWork(partWork.snappy)
    const part = unsnapBlock(bytes.subarray(at + 4, end), left)
    parts.push(part)
    left -= part.length
    at = end
  }
  return Buffer.concat(parts)
}

/** Decompresses a raw snappy block after checking the size in its leading varint, which the library enforces. */
function unsnapBlock (block: Uint8Array, bytesMax: number): Uint8Array {
  let size = 0
  for (let i = 0, scale = 1; i < 5; i++, scale *= 0x80) {
    const byte = block[i] ?? 0
    size += (byte & 0x7f) * scale
    if (byte < 0x80) break
  }
  expectAtMost(bytesMax, size)
  return loadSnappy().uncompressSync(block, { asBuffer: true }) as Buffer
}

export const lz4Magic = 0x184d2204

/**
 * The library silently stops at the end of a frame, or at an empty block. Later content is rejected rather than read,
 * because Kafka's Java client could not read a second frame that a broker had accepted.
 */
function unlz4 (frames: Uint8Array, bytesMax: number): Uint8Array {
  let [at, total] = [0, 0]
  do {
    const { end, contentBytes } = measureLz4Frame(frames.subarray(at), bytesMax - total)
    expectAtMost(bytesMax, total += contentBytes)
    at = afterSkippable(frames, at + end)
    if (at < frames.length) addWork(partWork.reused)
  } while (at + 4 <= frames.length && wordAt(viewOf(frames), at, true) === lz4Magic)
  const content = loadLz4().decompressFrameSync(bufferOf(frames))
  if (content.length < total) throw new CompressionError('the LZ4 data goes on after its first frame or an empty block')
  return content
}

/**
 * Returns the end and the decompressed size of an LZ4 frame. It stops early once the size exceeds `bytesMax`.
 *
 * ```
 *  frame: magic | flags, block size | content size? | dictionary id? | header checksum
 *         | (size, block, checksum?) ... | 0 | checksum?
 *  block: (token: literals << 4 | matches, more literals?, literals, distance, more matches?) ...
 *         the last sequence stops after its literals
 * ```
 * A match can expand three bytes into hundreds, and the library has no size limit, so the lengths are summed first.
 */
function measureLz4Frame (frame: Uint8Array, bytesMax: number): { end: number, contentBytes: number } {
  const view = viewOf(frame)
  if (wordAt(view, 0, true) !== lz4Magic) throw new CompressionError('not an LZ4 frame')
  const flags = frame[4] ?? 0
  const hasBlockChecksum = (flags & 0x10) !== 0
  let at = 7 + ((flags & 0x08) !== 0 ? 8 : 0) + ((flags & 0x01) !== 0 ? 4 : 0)
  let total = 0
  while (total <= bytesMax) {
    const word = wordAt(view, at, true)
    if (word === 0) break
    const end = at + 4 + (word & 0x7fffffff)
    if (end > frame.length) throw new CompressionError('an LZ4 block is longer than its frame')
    total += (word & 0x80000000) !== 0 ? end - at - 4 : lz4BlockBytes(frame, at + 4, end, bytesMax)
    at = end + (hasBlockChecksum ? 4 : 0)
  }
  return { end: at + ((flags & 0x04) !== 0 ? 8 : 4), contentBytes: total }
}

function lz4BlockBytes (frame: Uint8Array, start: number, end: number, bytesMax: number): number {
  let total = 0
  let at = start
  while (at < end && total <= bytesMax) {
    const token = frame[at++]!
    let literals = token >> 4
    if (literals === 15) {
      while (at < end && frame[at] === 255) {
        literals += 255
        at++
      }
      literals += frame[at++] ?? 0
    }
    at += literals
    total += literals
    if (at >= end) break
    at += 2
    let matches = (token & 15) + 4
    if ((token & 15) === 15) {
      while (at < end && frame[at] === 255) {
        matches += 255
        at++
      }
      matches += frame[at++] ?? 0
    }
    total += matches
  }
  return total
}

export function expectAtMost (bytesMax: number, bytes: number): void {
  if (bytes > bytesMax) throw new UnpackedSizeError(`the data decompresses to more than ${bytesMax} bytes`)
}

function wordAt (view: DataView, at: number, isLittleEndian: boolean): number {
  if (at + 4 > view.byteLength) throw new CompressionError('the compressed data ends too early')
  return view.getUint32(at, isLittleEndian)
}

export function viewOf (bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
