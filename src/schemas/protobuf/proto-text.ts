/** Prepares the text of a .proto file for protobufjs, and notes what its parser forgets. */

/** protobufjs drops everything that is named `__proto__`, so that name gets a stand-in. */
const standIn = '__proto__ringmq__'
export const restoredName = (name: string): string => name.replaceAll(standIn, '__proto__')

/** protobufjs compares each field with all earlier ones of its message. This allows one message with 4,000 fields. */
const comparisonsMax = 8_100_000
const blockDepthMax = 64

/** protobufjs refuses many valid groups. Each is rewritten as a message, and a field whose type begins with this. */
export const groupMark = '__group__.'

const tokenPattern =
  /\s+|\/\/[^\n]*|\/\*[^]*?(?:\*\/|$)|"[^"\\\n]*(?:\\.[^"\\\n]*)*"?|'[^'\\\n]*(?:\\.[^'\\\n]*)*'?|[\w.]+|[^]/g

export interface PreparedText {
  readonly text: string
  /** `proto2`, `proto3` or the year of an edition. */
  readonly syntax: string
  /** The names of messages, groups and map fields in the order of the file. */
  readonly declared: string[]
}

/** What stands between a pair of braces. */
interface Block {
  readonly keyword: string
  /** The index of the part with the opening brace. */
  readonly start: number
  fields: number
  /** The messages of its groups, if the block itself may not contain messages. */
  hoisted: string
}

/** @throws Error */
export function prepareText (source: string): PreparedText {
  const rewriter = new Rewriter()
  for (const [token] of source.replace(/\r\n?/g, '\n').matchAll(tokenPattern)) rewriter.take(token)
  return rewriter.finish()
}

class Rewriter {
  readonly #parts: string[] = []
  readonly #declared: string[] = []
  readonly #blocks: Block[] = [{ keyword: '', start: 0, fields: 0, hoisted: '' }]
  #previous: readonly [string, string] = ['', '']
  #syntax = 'proto2'
  #group: string | undefined
  #optionDepth = 0
  #comparisons = 0

  take (token: string): void {
    const [beforeLast, last] = this.#previous
    if (/^(\s|\/[/*])/.test(token)) this.#parts.push(token.replace(/[^\n]+/g, ' '))
    else if (this.#optionDepth > 0 || (token === '{' && last === '=' && beforeLast !== 'features')) {
      // Custom options do not affect the encoding, and protobufjs knows only a part of their syntax.
      this.#optionDepth += Number(token === '{') - Number(token === '}')
      if (this.#optionDepth === 0) this.#add('{}')
    } else this.#add(token.replaceAll('__proto__', standIn).replace(/^0X/, '0x'))
  }

  finish (): PreparedText {
    if (this.#blocks.length > 1 || this.#optionDepth > 0) throw new Error('a closing brace is missing')
    return { text: this.#parts.join(''), syntax: this.#syntax, declared: this.#declared }
  }

  #add (token: string): void {
    const [beforeLast, last] = this.#previous
    const parts = this.#parts
    this.#previous = [last, token]
    if (token === '{') return this.#open(beforeLast, last)
    parts.push(token)
    if (token === '}' && this.#blocks.length > 1) this.#close()
    else if (token === '=' && beforeLast === '>') this.#declared.push(last)
    else if (token === '=' && beforeLast === 'group') {
      parts[parts.lastIndexOf('group')] = groupMark + last
      parts[parts.lastIndexOf(last)] = last.toLowerCase()
      this.#group = last
    } else if (last === '=' && /^(syntax|edition)$/.test(beforeLast) && this.#blocks.length === 1) {
      this.#syntax = token.slice(1, -1)
    } else if (last === '=' && /^(\d|max$)/i.test(token)) this.#countField()
  }

  #open (keyword: string, name: string): void {
    const group = this.#group
    this.#group = undefined
    if (group !== undefined) this.#parts.push(';')
    if (group !== undefined || keyword === 'message') this.#declared.push(group ?? name)
    this.#blocks.push({ keyword: group ? 'group' : keyword, start: this.#parts.length, fields: 0, hoisted: '' })
    this.#parts.push(group ? ` message ${group} {` : '{')
    if (this.#blocks.length > blockDepthMax) throw new Error('it is nested too deeply')
  }

  #close (): void {
    const { keyword, start, hoisted } = this.#blocks.pop()!
    const outer = this.#blocks.at(-1)!
    this.#parts.push(hoisted)
    if (keyword === 'group' && /^(oneof|extend)$/.test(outer.keyword)) {
      outer.hoisted += this.#parts.splice(start).join('')
    }
  }

  #countField (): void {
    const block = this.#blocks.findLast(({ keyword }) => keyword !== 'oneof')!
    if (block.keyword !== 'enum') this.#comparisons += block.fields++
    if (this.#comparisons > comparisonsMax) throw new Error('its messages have too many fields')
  }
}
