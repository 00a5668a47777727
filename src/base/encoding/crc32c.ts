/** CRC-32C (Castagnoli), the checksum of record batches and of RingMQ's own small files. */
import type * as Native from '@node-rs/crc32'
import { loadPackage } from '../load-package.ts'
import { type Checksum, foldingCrc32c } from './crc32c-folding.ts'

/** The polynomial with its bits reversed. */
const polynomial = 0x82f63b78

const native = nativeCrc32c()
const checksum = native ?? portableCrc32c()

/** Inputs of at least this size are first shortened with SIMD XORs (folded). For smaller ones that does not pay. */
const foldedBytesMin = native === undefined ? 2 * 1024 : 6 * 1024
/** Up to this size, JavaScript is faster than a new view and a native call. */
const slicedBytesMax = 384
/** The WebAssembly checksum for long inputs. It is compiled on first use, because many threads never need it. */
let longChecksum: Checksum | undefined

/**
 * Returns the CRC-32C of `bytes` as a uint32.
 *
 * @param previous  the checksum of the preceding bytes, to compute a checksum incrementally
 */
export function crc32c (bytes: Uint8Array, previous = 0): number {
  if (bytes.length < foldedBytesMin) return checksum(bytes, previous)
  longChecksum ??= foldingIfPossible()
  return longChecksum(bytes, previous)
}

/**
 * Returns the CRC-32C of `bytes[start, end)`.
 * @param view  a view of exactly `bytes`, with which a short range needs no allocation
 */
export function crc32cOfRange (bytes: Uint8Array, start: number, end: number, view?: DataView): number {
  return view !== undefined && end - start <= slicedBytesMax
    ? sliced(view, start, end, 0)
    : crc32c(bytes.subarray(start, end))
}

function foldingIfPossible (): Checksum {
  try {
    return foldingCrc32c(checksum)
  } catch {
    return checksum
  }
}

/** Returns the native implementation, or undefined if its package is missing (for example, in a bundled client). */
function nativeCrc32c (): Checksum | undefined {
  try {
    return loadPackage<typeof Native>('@node-rs/crc32').crc32c
  } catch {
    return undefined
  }
}

/** Returns a slower implementation without native code. */
export function portableCrc32c (): Checksum {
  return (bytes, previous) =>
    sliced(new DataView(bytes.buffer, bytes.byteOffset, bytes.length), 0, bytes.length, previous)
}

/** The tables of {@link sliced}, which are filled on first use. */
const table = new Int32Array(8 * 256)

function fillTable (): void {
  for (let i = 0; i < table.length; i++) {
    let crc = i < 256 ? i : table[i - 256]!
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (polynomial & -(crc & 1))
    table[i] = crc
  }
}

/** Uses slicing-by-8: eight bytes per step, and one table for each. */
function sliced (view: DataView, at: number, end: number, previous: number): number {
  if (table[1] === 0) fillTable()
  let crc = ~previous
  for (; at + 8 <= end; at += 8) {
    const low = crc ^ view.getInt32(at, true)
    const high = view.getInt32(at + 4, true)
    crc = table[768 + (high & 255)]! ^ table[512 + (high >>> 8 & 255)]! ^ table[256 + (high >>> 16 & 255)]! ^
      table[high >>> 24]! ^ table[1792 + (low & 255)]! ^ table[1536 + (low >>> 8 & 255)]! ^
      table[1280 + (low >>> 16 & 255)]! ^ table[1024 + (low >>> 24)]!
  }
  for (; at < end; at++) crc = table[(crc ^ view.getUint8(at)) & 255]! ^ (crc >>> 8)
  return ~crc >>> 0
}
