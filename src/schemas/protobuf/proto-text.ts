/** Prepares the text of a .proto file for protobufjs, and notes what its parser forgets. Lines keep their numbers. */

/** protobufjs drops everything that is named `__proto__`, so that name gets a stand-in. */
const standIn = '__proto__ringmq__'
export const restoredName = (name: string): string => name.replaceAll(standIn, '__proto__')

/** protobufjs compares each field with all earlier ones of its message. This allows one message with 4,000 fields. */
const comparisonsMax = 8_100_000

const tokenPattern =
  /\s+|\/\/[^\n]*|\/\*[^]*?(?:\*\/|$)|"[^"\\\n]*(?:\\.[^"\\\n]*)*"?|'[^'\\\n]*(?:\\.[^'\\\n]*)*'?|[\w.]+|[^]/g

export interface PreparedText {
  readonly text: string
  /** `proto2`, `proto3` or the year of an edition. */
  readonly syntax: string
  /** The names of messages, groups and map fields in the order of the file. */
  readonly declared: string[]
}

/** @throws Error */
export function prepareText (source: string): PreparedText {
  const parts: string[] = []
  const declared: string[] = []
  const blocks = [{ isEnum: false, statements: 0 }]
  let [syntax, beforeLast, last, skippedDepth, comparisons] = ['proto2', '', '', 0, 0]
  for (const [part] of source.replace(/\r\n?/g, '\n').matchAll(tokenPattern)) {
    if (/^(\s|\/[/*])/.test(part)) {
      parts.push(part.replace(/[^\n]+/g, ' '))
      continue
    }
    // Custom options do not affect the encoding, and protobufjs knows only a part of their syntax.
    if (skippedDepth > 0 || (part === '{' && last === '=' && beforeLast !== 'features')) {
      skippedDepth += Number(part === '{') - Number(part === '}')
      if (skippedDepth === 0) parts.push(last = '0')
      continue
    }
    const isDefault = beforeLast === 'default' && last === '='
    const token = isDefault && /^["']/.test(part) ? '""' : part.replaceAll('__proto__', standIn).replace(/^0X/, '0x')
    const block = blocks.at(-1)!
    if (blocks.length === 1 && last === '=' && /^(syntax|edition)$/.test(beforeLast)) syntax = token.slice(1, -1)
    if (token === '{' ? beforeLast === 'message' : token === '=' && /^(>|group)$/.test(beforeLast)) declared.push(last)
    if (token === '{') blocks.push(beforeLast === 'oneof' ? block : { isEnum: beforeLast === 'enum', statements: 0 })
    if (token === '}' && blocks.length > 1) blocks.pop()
    if (last === '=' && /^\d/.test(token) && !block.isEnum) comparisons += block.statements++
    if (comparisons > comparisonsMax) throw new Error('its messages have too many fields')
    parts.push(token)
    beforeLast = last
    last = token
  }
  if (blocks.length > 1 || skippedDepth > 0) throw new Error('a closing brace is missing')
  return { text: parts.join(''), syntax, declared }
}
