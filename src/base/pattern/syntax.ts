/**
 * Parses regular expressions in the syntax of RE2, which Kafka uses for the patterns of clients. Unicode and POSIX
 * classes, octal escapes and all flags but `i` and `s` are rejected.
 */

/** Tests the position between two characters. A missing character is the empty string. */
export type Assertion = (before: string, after: string) => boolean

/** The `cost` of a character is the number of ranges that `accepts` tests. */
export type Expression =
  { readonly kind: 'character', readonly accepts: (character: string) => boolean, readonly cost: number } |
  { readonly kind: 'assertion', readonly holds: Assertion } |
  { readonly kind: 'sequence' | 'choice', readonly parts: readonly Expression[] } |
  { readonly kind: 'repeat', readonly part: Expression, readonly min: number, readonly max: number }

/** A pattern is invalid, unsupported or too large. */
export class PatternError extends Error {
  override name = 'PatternError'
}

type CharacterSet = (character: string) => boolean

const isWord: CharacterSet = character => /\w/.test(character)
const namedSets: Readonly<Record<string, CharacterSet>> = {
  d: character => /\d/.test(character),
  s: character => /[\t\n\f\r ]/.test(character),
  w: isWord
}
const controls: Readonly<Record<string, string>> = { a: '\x07', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' }
const assertions: Readonly<Record<string, Assertion>> = {
  '^': before => before === '',
  '\\A': before => before === '',
  '$': (_, after) => after === '',
  '\\z': (_, after) => after === '',
  '\\b': (before, after) => isWord(before) !== isWord(after),
  '\\B': (before, after) => isWord(before) === isWord(after)
}
const quantifier = /([*+?])\??|\{(\d+)(,?)(\d*)\}\??/y

/** @throws PatternError */
export function parsePattern (pattern: string): Expression {
  return new Parser(pattern).parse()
}

class Parser {
  readonly #pattern: string
  #at = 0
  #flags = new Set<string>()

  constructor (pattern: string) {
    // Quoted text is rewritten as escapes, so that a quantifier after it applies to its last character.
    this.#pattern = pattern.replace(
      /\\Q(.*?)(?:\\E|$)|\\./gs,
      (escape, quoted?: string) => quoted?.replace(/[!-/:-@[-^{-~]/g, '\\$&') ?? escape
    )
  }

  parse (): Expression {
    const expression = this.#choice()
    if (this.#at < this.#pattern.length) throw new PatternError('unexpected )')
    return expression
  }

  /** Consumes a token if it comes next. The token must have the sticky flag. */
  #take (token: RegExp): RegExpExecArray | undefined {
    token.lastIndex = this.#at
    const found = token.exec(this.#pattern) ?? undefined
    this.#at += found?.[0].length ?? 0
    return found
  }

  #choice (): Expression {
    const parts = [this.#sequence()]
    while (this.#take(/\|/y) !== undefined) parts.push(this.#sequence())
    return { kind: 'choice', parts }
  }

  #sequence (): Expression {
    const parts: Expression[] = []
    while (this.#take(/(?=[^|)])/y) !== undefined) {
      const flags = this.#take(/\(\?(?!-?\))([is]*)(?:-([is]+))?\)/y)
      if (flags === undefined) parts.push(this.#repeated(this.#atom()))
      else this.#setFlags(flags)
    }
    return { kind: 'sequence', parts }
  }

  #setFlags ([, on = '', off = '']: RegExpExecArray): void {
    this.#flags = this.#flags.union(new Set(on)).difference(new Set(off))
  }

  /** Lazy and greedy quantifiers are the same here, because only the whole text is matched. */
  #repeated (part: Expression): Expression {
    const found = this.#take(quantifier)
    if (found === undefined) return part
    const [, sign, from, comma, to] = found
    if (sign !== undefined) return { kind: 'repeat', part, min: sign === '+' ? 1 : 0, max: sign === '?' ? 1 : Infinity }
    const min = Number(from)
    const max = comma === '' ? min : to === '' ? Infinity : Number(to)
    if (max < min) throw new PatternError('invalid repeat count')
    return { kind: 'repeat', part, min, max }
  }

  #atom (): Expression {
    if (this.#take(quantifier) !== undefined) throw new PatternError('nothing to repeat')
    const assertion = this.#take(/[$^]|\\[AzbB]/y)
    if (assertion !== undefined) return { kind: 'assertion', holds: assertions[assertion[0]]! }
    if (this.#take(/\(/y) !== undefined) return this.#group()
    if (this.#take(/\[/y) !== undefined) return this.#class()
    return { kind: 'character', accepts: this.#dot() ?? this.#namedSet() ?? this.#range(this.#literal()), cost: 1 }
  }

  #group (): Expression {
    const outerFlags = this.#flags
    const flags = this.#take(/\?([is]*)(?:-([is]+))?:/y)
    if (flags === undefined) this.#take(/\?P?<\w+>/y)
    else this.#setFlags(flags)
    const inner = this.#choice()
    if (this.#take(/\)/y) === undefined) throw new PatternError('missing )')
    this.#flags = outerFlags
    return inner
  }

  #dot (): CharacterSet | undefined {
    if (this.#take(/\./y) === undefined) return undefined
    return this.#flags.has('s') ? () => true : character => character !== '\n'
  }

  #class (): Expression {
    const isNegated = this.#take(/\^/y) !== undefined
    const sets: CharacterSet[] = []
    // A bracket at the start of a class is a member of it.
    do {
      if (this.#take(/\[:\^?\w+:\]/y) !== undefined) throw new PatternError('POSIX classes are not supported')
      sets.push(this.#namedSet() ?? this.#classRange())
    } while (this.#take(/\]/y) === undefined)
    return {
      kind: 'character',
      accepts: character => sets.some(has => has(character)) !== isNegated,
      cost: sets.length
    }
  }

  #namedSet (): CharacterSet | undefined {
    const letter = this.#take(/\\([dsw])/iy)?.[1]
    if (letter === undefined) return undefined
    const has = namedSets[letter.toLowerCase()]!
    return letter === letter.toLowerCase() ? has : character => !has(character)
  }

  #classRange (): CharacterSet {
    const first = this.#literal()
    return this.#range(first, this.#take(/-(?!\])/y) === undefined ? first : this.#literal())
  }

  #range (first: number, last = first): CharacterSet {
    if (last < first) throw new PatternError('invalid range')
    const has: CharacterSet = character => character.codePointAt(0)! >= first && character.codePointAt(0)! <= last
    return this.#flags.has('i')
      ? character => has(character) || has(character.toLowerCase()) || has(character.toUpperCase())
      : has
  }

  /** Returns the code point of a plain or escaped character. */
  #literal (): number {
    const hex = this.#take(/\\x(?:([\da-fA-F]{2})|\{([\da-fA-F]{1,6})\})/y)
    if (hex !== undefined) return parseInt(hex[1] ?? hex[2]!, 16)
    const [, control, escaped, plain] = this.#take(/\\([afnrtv])|\\([^\da-zA-Z])|([^\\])/uy) ?? []
    const character = control === undefined ? escaped ?? plain : controls[control]
    if (character === undefined) throw new PatternError('missing ] or unsupported escape')
    return character.codePointAt(0)!
  }
}
