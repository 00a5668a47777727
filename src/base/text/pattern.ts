/**
 * Matches the regular expressions of clients. JavaScript's own engine backtracks and cannot be interrupted, so a
 * pattern such as `(a+)+b` would block a thread for years. RE2, which Kafka uses too, takes at most one step for each
 * instruction of the compiled pattern and each character of the text. This is the only module that uses re2js.
 */
import type * as Re2 from 're2js'
import { loadPackage } from '../load-package.ts'

/** The longest pattern a client may send. This bounds compile time: even `x{1000}` compiles to 1,000 copies of `x`. */
const clientLengthMax = 200
const instructionsMax = 1000
const stepsPerSlice = 200_000

export class Pattern {
  readonly #compiled: Re2.RE2JS

  private constructor (compiled: Re2.RE2JS) {
    this.#compiled = compiled
  }

  /** Returns undefined if the pattern is invalid or too large. */
  static compile (source: string, lengthMax = clientLengthMax): Pattern | undefined {
    if (source.length > lengthMax) return undefined
    const { RE2JS, RE2JSException } = loadPackage<typeof Re2>('re2js')
    try {
      const compiled = RE2JS.compile(source)
      return compiled.programSize() > instructionsMax ? undefined : new Pattern(compiled)
    } catch (error) {
      if (error instanceof RE2JSException) return undefined
      throw error
    }
  }

  get groupCount (): number {
    return this.#compiled.groupCount()
  }

  get namedGroups (): Readonly<Record<string, number>> {
    return this.#compiled.namedGroups()
  }

  /**
   * If the pattern matches the whole text, replaces every match like Java's `replaceAll`. Otherwise returns undefined.
   * @param parts the replacement, as a list of literal strings and numbers of capture groups
   */
  rewrite (text: string, parts: ReadonlyArray<string | number>): string | undefined {
    if (!this.#compiled.matcher(text).matches()) return undefined
    let [result, end] = ['', 0]
    for (const matcher = this.#compiled.matcher(text); matcher.find(); end = matcher.end()) {
      result += text.slice(end, matcher.start())
      for (const part of parts) result += typeof part === 'string' ? part : matcher.group(part) ?? ''
    }
    return result + text.slice(end)
  }

  /** Returns the items whose whole text matches. It yields regularly, so that the caller can let other work run. */
  *filter<Item> (items: Iterable<Item>, textOf: (item: Item) => string): Generator<void, Item[]> {
    const matching: Item[] = []
    let steps = 0
    for (const item of items) {
      if (steps >= stepsPerSlice) {
        steps = 0
        yield
      }
      const text = textOf(item)
      if (this.#compiled.matcher(text).matches()) matching.push(item)
      steps += this.#compiled.programSize() * text.length
    }
    return matching
  }
}
