/** Decodes text files in the encodings that editors save: UTF-8, or UTF-16 with a byte-order mark. */
export type MarkedEncoding = 'utf-8' | 'utf-16le' | 'utf-16be'

/** Returns the encoding that a leading byte-order mark indicates, or undefined if there is no mark. */
export function markedEncoding (bytes: Uint8Array): MarkedEncoding | undefined {
  if (bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf) return 'utf-8'
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return 'utf-16le'
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return 'utf-16be'
  return undefined
}

/**
 * Returns the text without its byte-order mark and with all line endings as \n. YAML does not accept the lone \r of old
 * Macs as a line ending.
 * @throws TypeError  the message names the encoding that the bytes seem to have
 */
export function decodeText (bytes: Uint8Array): string {
  const encoding = markedEncoding(bytes)
  if (encoding === undefined && bytes.includes(0)) {
    throw new TypeError('not UTF-8 but UTF-16 or UTF-32 without a byte-order mark, or not text; save it as UTF-8')
  }
  try {
    return new TextDecoder(encoding ?? 'utf-8', { fatal: true }).decode(bytes).replaceAll(/\r\n?/g, '\n')
  } catch {
    throw new TypeError(
      encoding === undefined
        ? 'not UTF-8 but a legacy encoding such as Windows-1252; save it as UTF-8'
        : `damaged ${encoding.toUpperCase()}; save it as UTF-8`
    )
  }
}
