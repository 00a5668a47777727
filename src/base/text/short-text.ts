/** Names that come again and again, such as those of topics and groups, as UTF-8: short ASCII ones are found in a table instead of decoded. */

/** A power of two. */
const slots = 1024
const tableBytesMax = 64
const table: (string | undefined)[] = new Array(slots).fill(undefined)

/** Malformed UTF-8 is read as U+FFFD, as other brokers do: no name that passes the checks on names holds it. */
const decoder = new TextDecoder('utf-8', { ignoreBOM: true })
const encoder = new TextEncoder()

export function readText (bytes: Uint8Array, start: number, length: number): string {
  if (length === 0) return ''
  if (length > tableBytesMax) return decoder.decode(bytes.subarray(start, start + length))
  const last = start + length - 1
  // Names that are numbered differ in their last two characters.
  const slot = (length * 31 + bytes[start]! * 7 + bytes[start + (length >> 1)]! * 13 + bytes[last]! * 17 +
    bytes[Math.max(last - 1, start)]! * 37) & (slots - 1)
  const known = table[slot]
  if (known !== undefined && known.length === length) {
    let i = 0
    while (i < length && known.charCodeAt(i) === bytes[start + i]) i++
    if (i === length) return known
  }
  const text = decoder.decode(bytes.subarray(start, start + length))
  // As many characters as bytes: ASCII, or replacement characters, which equal no byte and so are never found.
  if (text.length === length) table[slot] = text
  return text
}

/** Writes `text`, for which there is room. @returns where it ends */
export function writeText (text: string, bytes: Uint8Array, start: number): number {
  const { length } = text
  for (let i = 0; i < length; i++) {
    const code = text.charCodeAt(i)
    if (code >= 0x80) return start + encoder.encodeInto(text, bytes.subarray(start)).written
    bytes[start + i] = code
  }
  return start + length
}
