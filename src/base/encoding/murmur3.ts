/**
 * A 128-bit hash for telling messages apart: MurmurHash3_x86_128 by Austin Appleby, with seed 0. The probability of a
 * collision among a million messages is 1 in 10^27. The hash is not cryptographic: collisions can be constructed.
 */

const c1 = 0x239b961b
const c2 = 0xab0e9789
const c3 = 0x38b34ae5
const c4 = 0xa1e38b93

const rotate = (value: number, bits: number): number => (value << bits) | (value >>> (32 - bits))
/** Reads a little-endian word in which the bytes from `end` on count as 0. */
function lastWord (bytes: DataView, at: number, end: number): number {
  const left = end - at
  if (left >= 4) return bytes.getInt32(at, true)
  return (left > 0 ? bytes.getUint8(at) : 0) | (left > 1 ? bytes.getUint8(at + 1) << 8 : 0) |
    (left > 2 ? bytes.getUint8(at + 2) << 16 : 0)
}

function mixed (hash: number): number {
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return hash ^ (hash >>> 16)
}

/** Writes the hash of `bytes[start, end)` into the first four numbers of `hash`. Cost: less than 1 ns a byte. */
export function hash128 (bytes: DataView, start: number, end: number, hash: Uint32Array): void {
  const length = end - start
  let h1 = 0
  let h2 = 0
  let h3 = 0
  let h4 = 0
  let at = start
  for (; at + 16 <= end; at += 16) {
    h1 ^= Math.imul(rotate(Math.imul(bytes.getInt32(at, true), c1), 15), c2)
    h1 = Math.imul(rotate(h1, 19) + h2, 5) + 0x561ccd1b | 0
    h2 ^= Math.imul(rotate(Math.imul(bytes.getInt32(at + 4, true), c2), 16), c3)
    h2 = Math.imul(rotate(h2, 17) + h3, 5) + 0x0bcaa747 | 0
    h3 ^= Math.imul(rotate(Math.imul(bytes.getInt32(at + 8, true), c3), 17), c4)
    h3 = Math.imul(rotate(h3, 15) + h4, 5) + 0x96cd1c35 | 0
    h4 ^= Math.imul(rotate(Math.imul(bytes.getInt32(at + 12, true), c4), 18), c1)
    h4 = Math.imul(rotate(h4, 13) + h1, 5) + 0x32ac3b17 | 0
  }
  if (at < end) {
    h1 ^= Math.imul(rotate(Math.imul(lastWord(bytes, at, end), c1), 15), c2)
    h2 ^= Math.imul(rotate(Math.imul(lastWord(bytes, at + 4, end), c2), 16), c3)
    h3 ^= Math.imul(rotate(Math.imul(lastWord(bytes, at + 8, end), c3), 17), c4)
    h4 ^= Math.imul(rotate(Math.imul(lastWord(bytes, at + 12, end), c4), 18), c1)
  }
  h1 = (h1 ^ length) + (h2 ^ length) + (h3 ^ length) + (h4 ^ length) | 0
  h2 = (h2 ^ length) + h1 | 0
  h3 = (h3 ^ length) + h1 | 0
  h4 = (h4 ^ length) + h1 | 0
  h1 = mixed(h1)
  h2 = mixed(h2)
  h3 = mixed(h3)
  h4 = mixed(h4)
  h1 = h1 + h2 + h3 + h4 | 0
  hash[0] = h1
  hash[1] = h2 + h1
  hash[2] = h3 + h1
  hash[3] = h4 + h1
}
