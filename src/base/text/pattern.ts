/**
 * Matches the regular expressions of clients. JavaScript's own engine backtracks and cannot be interrupted, so a
 * pattern such as `(a+)+b` would block a thread for years. RE2, which Kafka uses too, takes at most one step for each
 * instruction of the compiled pattern and each character of the text. This is the only module that uses re2js.
 */
import type * as Re2 from 're2js'
import { loadPackage } from '../load-package.ts'

export interface PatternLimits {
  readonly lengthMax: number
  /** One text is matched without a pause, so longer texts need a lower limit. */
  readonly instructionsMax: number
}

/** A node of the syntax tree of re2js, in which repetitions share their operand. */
interface SyntaxNode {
  readonly subs: readonly SyntaxNode[] | null
  readonly runes: readonly number[] | null
}

export const shortPatterns: PatternLimits = { lengthMax: 200, instructionsMax: 1000 }
/** For the names of topics. librdkafka and franz-go join all patterns of a subscription into one. */
export const longPatterns: PatternLimits = { lengthMax: 4096, instructionsMax: 5000 }
/** The limits on a long pattern's Unicode classes and characters, and on its syntax tree with repetitions expanded. */
const [unicodePartsMax, nodesMax, runesMax] = [8, 10_000, 50_000]
const stepsPerSlice = 200_000

export class Pattern {
  readonly #compiled: Re2.RE2JS

  private constructor (compiled: Re2.RE2JS) {
    this.#compiled = compiled
  }

  /** Returns undefined if the pattern is invalid or too large. */
  static compile (source: string, { lengthMax, instructionsMax } = shortPatterns): Pattern | undefined {
    if (source.length > lengthMax) return undefined
    const { RE2JS, RE2JSException } = loadPackage<typeof Re2>('re2js')
    try {
      if (instructionsMax > shortPatterns.instructionsMax && !isCheapToCompile(source)) return undefined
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

/**
 * Compiling cannot pause, and a few characters can stand for a large Unicode table or for 1,000 copies of a group. Each
 * check bounds the time that the next one takes.
 * @throws RE2JSException  if the pattern is invalid
 */
function isCheapToCompile (source: string): boolean {
  if (source.length <= shortPatterns.lengthMax) return true
  if ((source.match(/\\[pP]|\\x\{|\P{ASCII}/gu)?.length ?? 0) > unicodePartsMax) return false
  const copies = source.matchAll(/(?<=[{,])(\d+),?\}/g).reduce((sum, [, count]) => sum + Number(count), 0)
  if (copies > nodesMax) return false
  const parsed = new (loadPackage<typeof Re2>('re2js').RE2Set)()
  // The parser would copy the contents of a repeated group that does not capture.
  parsed.add(source.replaceAll(/\(\?[imsU-]*:/g, '(:'))
  const open = [...parsed.regexps as SyntaxNode[]]
  for (let nodeCount = 0, runeCount = 0; open.length > 0;) {
    const { subs, runes } = open.pop()!
    nodeCount += subs?.length ?? 0
    runeCount += runes?.length ?? 0
    if (nodeCount > nodesMax || runeCount > runesMax) return false
    open.push(...subs ?? [])
  }
  return true
}
