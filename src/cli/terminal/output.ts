/** What commands print. Text of users, such as the name of a group, stays within its line; JSON has it as it is. */
import { isUtf8 } from 'node:buffer'
import { printable } from '../../base/text/printable.ts'
import type { ReceivedMessage } from '../../client/reader/topic-reader.ts'

export const printLine = (text: string): void => console.log(printable(text))

/** On stderr. */
export const printNote = (text: string): void => console.error(printable(text))

export const printJson = (value: object): void => console.log(JSON.stringify(value, undefined, 2))

/** A property for a program: bytes that are UTF-8 as text under the name itself, others in base64 under `…Base64`. */
export function bytesAsJson (name: string, bytes: Uint8Array | null): Record<string, string | null> {
  if (bytes === null) return { [name]: null }
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  return isUtf8(buffer) ? { [name]: buffer.toString('utf8') } : { [`${name}Base64`]: buffer.toString('base64') }
}

/** A message for a program, with all that it has. */
export function messageAsJson ({ offset, timestamp, key, value, headers }: ReceivedMessage): object {
  return {
    offset,
    timestamp,
    ...bytesAsJson('key', key),
    ...bytesAsJson('value', value),
    ...(headers.length === 0
      ? {}
      : { headers: headers.map(header => ({ name: header.key, ...bytesAsJson('value', header.value) })) })
  }
}

/** Says what a command did. With --json nothing but JSON goes to stdout. */
export function printResult ({ json }: { readonly json?: boolean }, text: string): void {
  if (json === true) printNote(text)
  else printLine(text)
}
