/** Prepares the text of a .proto file for protobufjs, and notes what its parser forgets. */

/** protobufjs drops everything that is named `__proto__`, so that name gets a stand-in. */
const standIn = '__proto__ringmq__'
export const restoredName = (name: string): string => name.replaceAll(standIn, '__proto__')

/**
 * protobufjs compares each field with the other fields, options and reserved ranges of its message, which would take
 * minutes in a large file. This allows one message with 3,000 fields.
 */
const comparisonsMax = 4_600_000
const optionWeight = 8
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
  members: number
  /** The weight of its options and reserved ranges. */
  clauses: number
  /** The messages of its groups, if the block itself may not contain messages. */
  hoisted: string
}

/** @throws Error */
export function prepareText (source: string, countDefinition: () => void): PreparedText {
  const rewriter = new Rewriter()
  for (const [token] of source.replace(/\r\n?/g, '\n').matchAll(tokenPattern)) {
    if (token === ';' || token === '{') countDefinition()
    rewriter.take(token)
  }
  return rewriter.finish()
}

class Rewriter {
  readonly #parts: string[] = []
  readonly #declared: string[] = []
  readonly #blocks: Block[] = [{ keyword: '', start: 0, members: 0, clauses: 0, hoisted: '' }]
  #previous: readonly [string, string] = ['', '']
  #statement = { keyword: '', commas: 0 }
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
    this.#count(token, last)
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
    }
  }

  #open (keyword: string, name: string): void {
    const group = this.#group
    this.#group = undefined
    if (group !== undefined) this.#parts.push(';')
    if (group !== undefined || keyword === 'message') this.#declared.push(group ?? name)
    this.#blocks.push({
      keyword: group ? 'group' : keyword,
      start: this.#parts.length,
      members: 0,
      clauses: 0,
      hoisted: ''
    })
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

  /** Estimates the comparisons that a token causes in protobufjs. */
  #count (token: string, last: string): void {
    const block = this.#blocks.findLast(({ keyword }) => keyword !== 'oneof')!
    if (/^[;{}]?$/.test(last)) this.#statement = { keyword: token, commas: 0 }
    const { keyword } = this.#statement
    if (token === ',') this.#comparisons += this.#statement.commas++
    if (token === 'option' || (keyword === 'reserved' && /^[,;]$/.test(token))) {
      const weight = token === 'option' ? optionWeight : 1
      this.#comparisons += weight * block.members + block.clauses
      block.clauses += weight
    } else if (token === ';' || token === '{') {
      this.#comparisons += block.clauses + (/^(message|group)$/.test(block.keyword) ? block.members : 0)
      block.members++
    }
    if (this.#comparisons > comparisonsMax) throw new Error('it has too many fields or options in one place')
  }
}
