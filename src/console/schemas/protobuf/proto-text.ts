/** Prepares the text of a .proto file for protobufjs, and notes what its parser forgets. */
import { tokensOf } from './proto-tokens.ts'

/**
 * Marks a name that protobufjs would mistake. It drops `__proto__`, takes `_x` for the oneof of an optional field `x`,
 * and takes some names of types for keywords.
 */
const nameMark = 'ringmq__name__'
export const restoredName = (name: string): string => name.replaceAll(nameMark, '')

/**
 * protobufjs compares each field with the other fields, options and reserved ranges of its message, which would take
 * minutes in a large file. This allows one message with 3,000 fields.
 */
const comparisonsMax = 4_600_000
const optionWeight = 8
const blockDepthMax = 64

/** protobufjs refuses many valid groups. Each is rewritten as a message, and a field whose type begins with this. */
export const groupMark = '__group__.'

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
  for (const token of tokensOf(source)) {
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
  /** protobufjs wants this statement before the first type. */
  #package = ''
  #group: string | undefined
  #optionDepth = 0
  #comparisons = 0

  take (token: string): void {
    const [beforeLast, last] = this.#previous
    if (token.trim() === '') this.#parts.push(token)
    else if (this.#optionDepth > 0 || (token === '{' && last === '=' && beforeLast !== 'features')) {
      // Custom options do not affect the encoding, and protobufjs knows only a part of their syntax.
      this.#optionDepth += Number(token === '{') - Number(token === '}')
      if (this.#optionDepth === 0) this.#add('{}')
    } else this.#add(token.replace(/\b_/g, `${nameMark}_`))
  }

  finish (): PreparedText {
    if (this.#blocks.length > 1 || this.#optionDepth > 0) throw new Error('a closing brace is missing')
    return { text: this.#package + this.#parts.join(''), syntax: this.#syntax, declared: this.#declared }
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
    } else if (
      token === '=' && /^(map|service|export|local)$/.test(beforeLast) && beforeLast === this.#statement.keyword
    ) {
      parts[parts.lastIndexOf(beforeLast, parts.lastIndexOf(last) - 1)] = nameMark + beforeLast
    } else if (token === ';' && beforeLast === 'package' && this.#blocks.length === 1 && this.#package === '') {
      this.#package = `package ${last};`
      for (const moved of [last, beforeLast]) parts[parts.lastIndexOf(moved)] = ''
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
