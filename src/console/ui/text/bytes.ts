/** The forms in which the page shows a key, a value or the body of a job. */
import type { Bytes } from '../../api/schemas/common.ts'

export function rawBytes ({ text, base64 }: Bytes): Uint8Array {
  return base64 === undefined
    ? new TextEncoder().encode(text)
    : Uint8Array.from(atob(base64), byte => byte.charCodeAt(0))
}

/** Returns the bytes as text. Invalid UTF-8 becomes the replacement character, and a byte order mark is kept. */
export function textOf (bytes: Bytes): string {
  return bytes.text ?? new TextDecoder('utf-8', { ignoreBOM: true }).decode(rawBytes(bytes))
}

/** Formats bytes in the style of `hexdump -C`, 16 to a line. */
export function hexDump (bytes: Uint8Array): string {
  const lines: string[] = []
  for (let start = 0; start < bytes.length; start += 16) {
    const line = [...bytes.subarray(start, start + 16)]
    const hex = line.map(byte => byte.toString(16).padStart(2, '0')).join(' ')
    const ascii = line.map(byte => byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : '.').join('')
    lines.push(`${start.toString(16).padStart(6, '0')}  ${hex.padEnd(47)}  ${ascii}`)
  }
  return lines.join('\n')
}
