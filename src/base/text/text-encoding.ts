/** Turns the bytes of a file or a request into text. A byte-order mark names the encoding, and nothing is guessed. */
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js'

export { getBOMEncoding }

/**
 * Returns the text without its byte-order mark and with all line endings as \n. YAML does not accept the lone \r of old
 * Macs as a line ending.
 * @throws TypeError  the bytes are no such text; the message continues the words "the file is"
 * @throws RangeError  the charset is unknown
 */
export function decodeText (bytes: Uint8Array, charset = 'utf-8'): string {
  const decoder = new TextDecoder(getBOMEncoding(bytes) ?? charset, { fatal: true })
  let text: string
  try {
    text = decoder.decode(bytes)
  } catch {
    throw new TypeError(`not ${decoder.encoding.toUpperCase()}; save it as UTF-8`)
  }
  // ASCII that was saved as UTF-16 without a mark is valid UTF-8, and a password would silently become another one.
  if (text.includes('\0')) {
    throw new TypeError('not text, or UTF-16 without a byte-order mark, because it has NUL bytes; save it as UTF-8')
  }
  return withLineFeeds(text)
}

/** Decodes a PEM file. It tolerates invalid UTF-8, which tools write into the comments around the blocks. */
export const decodePem = (bytes: Uint8Array): string =>
  withLineFeeds(new TextDecoder(getBOMEncoding(bytes) ?? 'utf-8').decode(bytes))

const withLineFeeds = (text: string): string => text.replaceAll(/\r\n?/g, '\n')
