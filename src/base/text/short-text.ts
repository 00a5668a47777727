/**
 * Reads and writes UTF-8 names that recur often, such as those of topics and groups. Short ASCII names are looked up in
 * a cache instead of being decoded.
 */

/** The size of the cache, which must be a power of two. */
const slots = 1024
const tableBytesMax = 64
const table: (string | undefined)[] = new Array(slots).fill(undefined)

/** Like other brokers, this decodes malformed UTF-8 to U+FFFD. No valid name contains that character. */
const decoder = new TextDecoder('utf-8', { ignoreBOM: true })
const encoder = new TextEncoder()

export function readText (bytes: Uint8Array, start: number, length: number): string {
  if (length === 0) return ''
  if (length > tableBytesMax) return decoder.decode(bytes.subarray(start, start + length))
  const last = start + length - 1
  // The hash includes the last two characters, because numbered names differ there.
  const slot = (length * 31 + bytes[start]! * 7 + bytes[start + (length >> 1)]! * 13 + bytes[last]! * 17 +
    bytes[Math.max(last - 1, start)]! * 37) & (slots - 1)
  const known = table[slot]
  if (known !== undefined && known.length === length) {
    let i = 0
    while (i < length && known.charCodeAt(i) === bytes[start + i]) i++
    if (i === length) return known
  }
  const text = decoder.decode(bytes.subarray(start, start + length))
  // The lookup above compares characters with bytes, so cache only strings with one character per byte. Invalid UTF-8
  // cannot cause a false match, because it decodes to U+FFFD, which equals no byte.
  if (text.length === length) table[slot] = text
  return text
}

/** Writes `text` at `start` and returns the end position. The caller ensures that it fits. */
export function writeText (text: string, bytes: Uint8Array, start: number): number {
  const { length } = text
  for (let i = 0; i < length; i++) {
    const code = text.charCodeAt(i)
    if (code >= 0x80) return start + encoder.encodeInto(text, bytes.subarray(start)).written
    bytes[start + i] = code
  }
  return start + length
}
