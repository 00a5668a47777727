/** Writes the messages of an export as CSV. */
import { writeJson } from '../../../base/text/json-text.ts'
import type { LongText, Output } from '../output.ts'
import type { Bytes } from '../schemas/common.ts'
import type { Message } from '../schemas/messages.ts'

/** The header row starts with a byte order mark, without which Excel does not read the file as UTF-8. */
export const csvHead = (withDecoded: boolean): string =>
  '\uFEFFpartition,offset,timestamp,key,keyEncoding,value,valueEncoding,headers' +
  `${withDecoded ? ',keyDecoded,valueDecoded,decodeError' : ''}\r\n`

export function addCsvLine (output: Output, message: Message, withDecoded: boolean): void {
  const { partition, offset, timestamp, key, value, headers } = message
  const addBytes = (bytes: Bytes | null | undefined): Output =>
    bytes ? addCell(output, bytes.base64 ?? bytes.text ?? writeJson(bytes.json)) : output.add(',')
  output.add([partition, offset, new Date(timestamp).toJSON() ?? ''].join())
  for (const part of [key, value]) {
    addBytes(part).add(part === null ? ',null' : part.base64 === undefined ? ',text' : ',base64')
  }
  output.add(',"').addJson(headers, doubleQuotes).add('"')
  if (withDecoded) {
    for (const part of [key, value]) addBytes(part?.decoded)
    addCell(output, value?.decodeError ?? key?.decodeError ?? value?.decodeWarning ?? key?.decodeWarning ?? '')
  }
  output.add('\r\n')
}

/**
 * Matches CSV cells that a spreadsheet could run as formulas, even with full-width signs or leading white space. They
 * get an apostrophe in front. Cells that already start with an apostrophe get one too, so the escaping can be undone.
 */
const needsApostrophe = /^(?:[\t\r\n']|[\s\p{Cc}]*[=+\-@＝＋－＠])/u
const visible = /[^\s\p{Cc}]/u
const doubleQuotes = (text: string): string => text.replaceAll('"', '""')

function addCell (output: Output, text: string | LongText): Output {
  // Only the first character and the first visible one matter.
  const start = typeof text === 'string'
    ? text
    : text.pieces().next().value![0] + (text.pieces().find(piece => visible.test(piece)) ?? '')
  return output.add(needsApostrophe.test(start) ? ',"\'' : ',"').add(text, doubleQuotes).add('"')
}
