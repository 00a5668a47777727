/**
 * Prints the output of commands. In text, user input such as a group name is escaped so that it stays within its line.
 * JSON keeps the original value.
 */
import { isUtf8 } from 'node:buffer'
import { printable } from '../../base/text/printable.ts'
import type { ReceivedMessage } from '../../client/reader/topic-reader.ts'

export const printLine = (text: string): void => console.log(printable(text))

export const printNote = (text: string): void => console.error(printable(text))

export const printWarning = (text: string): void => printNote(`warning: ${text}`)

export const printJson = (value: object): void => console.log(JSON.stringify(value, undefined, 2))

/** Returns a JSON property for bytes: valid UTF-8 as text under `name`, anything else under `<name>Base64`. */
export function bytesAsJson (name: string, bytes: Uint8Array | null): Record<string, string | null> {
  if (bytes === null) return { [name]: null }
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  return isUtf8(buffer) ? { [name]: buffer.toString('utf8') } : { [`${name}Base64`]: buffer.toString('base64') }
}

export function messageAsJson (message: ReceivedMessage): object {
  return { offset: message.offset, timestamp: message.timestamp, ...contentAsJson(message) }
}

export type Content = Pick<ReceivedMessage, 'key' | 'value' | 'headers'>

export function contentAsJson ({ key, value, headers }: Content): object {
  return {
    ...bytesAsJson('key', key),
    ...bytesAsJson('value', value),
    ...(headers.length === 0
      ? {}
      : { headers: headers.map(header => ({ name: header.key, ...bytesAsJson('value', header.value) })) })
  }
}

/** Formats bytes as quoted UTF-8, or else as base64. */
export function bytesAsText (bytes: Uint8Array | null): string {
  if (bytes === null) return 'null'
  const buffer = Buffer.from(bytes)
  return isUtf8(buffer) ? printable(JSON.stringify(buffer.toString('utf8'))) : `base64 ${buffer.toString('base64')}`
}

export function contentAsText ({ key, value, headers }: Content, format = bytesAsText): string {
  return [
    `key ${format(key)}`,
    `value ${format(value)}`,
    ...headers.map(header => `header ${printable(JSON.stringify(header.key))} ${format(header.value)}`)
  ].join('  ')
}

/** Prints what a command did. With --json the line goes to stderr, and stdout has only `result`. */
export function printResult ({ json }: { readonly json?: boolean }, text: string, result?: object): void {
  if (json !== true) return printLine(text)
  printNote(text)
  if (result !== undefined) printJson(result)
}
