/** XXH32 with the seed 0, the checksum of LZ4 frames. It follows the xxHash specification, version 0.1.1. */
const { imul } = Math
const prime1 = 0x9e3779b1 | 0
const prime2 = 0x85ebca77 | 0
const prime3 = 0xc2b2ae3d | 0
const prime4 = 0x27d4eb2f
const prime5 = 0x165667b1

const rotate = (value: number, bits: number): number => value << bits | value >>> 32 - bits
const round = (lane: number, word: number): number => imul(rotate(lane + imul(word, prime2), 13), prime1)

/** Returns the hash of the bytes from `start` to `end`, as an int32. */
export function xxhash32 (view: DataView, start: number, end: number): number {
  let at = start
  let hash = prime5
  if (end - start >= 16) {
    let a = prime1 + prime2 | 0
    let b = prime2
    let c = 0
    let d = -prime1
    for (; at + 16 <= end; at += 16) {
      a = round(a, view.getInt32(at, true))
      b = round(b, view.getInt32(at + 4, true))
      c = round(c, view.getInt32(at + 8, true))
      d = round(d, view.getInt32(at + 12, true))
    }
    hash = rotate(a, 1) + rotate(b, 7) + rotate(c, 12) + rotate(d, 18)
  }
  hash = hash + end - start | 0
  for (; at + 4 <= end; at += 4) hash = imul(rotate(hash + imul(view.getInt32(at, true), prime3), 17), prime4)
  for (; at < end; at++) hash = imul(rotate(hash + imul(view.getUint8(at), prime5), 11), prime1)
  hash = imul(hash ^ hash >>> 15, prime2)
  hash = imul(hash ^ hash >>> 13, prime3)
  return hash ^ hash >>> 16
}
