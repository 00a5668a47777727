/** CRC-32C (Castagnoli), the checksum of record batches and of RingMQ's own small files. */
import type * as Native from '@node-rs/crc32'
import { loadPackage } from '../load-package.ts'
import { type Checksum, foldingCrc32c } from './crc32c-folding.ts'

/** The polynomial with its bits reversed. */
const polynomial = 0x82f63b78

/** Inputs of at least this size are first shortened with SIMD XORs (folded). For smaller ones that does not pay. */
const foldedBytesMin = 6 * 1024

const checksum = nativeCrc32c() ?? portableCrc32c()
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

/**
 * Returns a slower implementation without native code. It uses slicing-by-4: four bytes per step, one table for each.
 */
export function portableCrc32c (): Checksum {
  const table = new Int32Array(4 * 256)
  for (let i = 0; i < table.length; i++) {
    let crc = i < 256 ? i : table[i - 256]!
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (polynomial & -(crc & 1))
    table[i] = crc
  }
  return (bytes, previous) => {
    let crc = ~previous
    let at = 0
    for (; at + 4 <= bytes.length; at += 4) {
      crc ^= bytes[at]! | bytes[at + 1]! << 8 | bytes[at + 2]! << 16 | bytes[at + 3]! << 24
      crc = table[768 + (crc & 255)]! ^ table[512 + (crc >>> 8 & 255)]! ^ table[256 + (crc >>> 16 & 255)]! ^
        table[crc >>> 24]!
    }
    for (; at < bytes.length; at++) crc = table[(crc ^ bytes[at]!) & 255]! ^ (crc >>> 8)
    return ~crc >>> 0
  }
}
