/** The zigzag varints of records, for numbers of fewer than 31 bits. */
const zigzag = (value: number): number => ((value << 1) ^ (value >> 31)) >>> 0

export function varintLength (value: number): number {
  const bits = zigzag(value)
  return bits < 0x80 ? 1 : bits < 0x4000 ? 2 : bits < 0x200000 ? 3 : bits < 0x10000000 ? 4 : 5
}

/** Writes a varint at `start`, and returns the position after it. */
export function writeVarint (value: number, bytes: Uint8Array, start: number): number {
  let at = start
  let rest = zigzag(value)
  for (; rest >= 0x80; rest >>>= 7) bytes[at++] = (rest & 0x7f) | 0x80
  bytes[at++] = rest
  return at
}
