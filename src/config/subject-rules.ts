/** Maps certificate subjects to user names, with the syntax and results of Kafka's `ssl.principal.mapping.rules`. */
import { Pattern, shortPatterns } from '../base/text/pattern.ts'

const patternLimits = { ...shortPatterns, lengthMax: 2000 }
const ruleSyntax = /(?:DEFAULT|RULE:((?:\\.|[^\\/])*)\/((?:\\.|[^\\/])*)\/([LU]?))?\s*(?:,\s*|$)/y

/** Maps a certificate subject to a user name, or returns undefined if the rule does not match the subject. */
type Rule = (subject: string) => string | undefined

export class SubjectRules {
  readonly #rules: Rule[] = []
  /** Whether any rule's replacement text contains a space, which then becomes part of the user name. */
  readonly addsSpaces: boolean = false

  /** @throws SyntaxError */
  constructor (text: string) {
    const rules = text.trim()
    for (let at = 0; at < rules.length;) {
      ruleSyntax.lastIndex = at
      const [whole, source, replacement = '', letters = ''] = ruleSyntax.exec(rules) ?? []
      if (whole === undefined) {
        throw new SyntaxError(
          `"${rules.slice(at)}" must be DEFAULT, or RULE:pattern/replacement/ with an optional L or U`
        )
      }
      if (source !== undefined) this.#rules.push(ruleOf(source, replacement, letters))
      else if (whole.startsWith('DEFAULT')) this.#rules.push(subject => subject)
      this.addsSpaces ||= replacement.includes(' ')
      at += whole.length
    }
    if (this.#rules.length === 0) throw new SyntaxError('there is no rule')
  }

  /** Returns the result of the first rule that matches the whole subject. */
  nameOf (subject: string): string | undefined {
    return this.#rules.values().map(rule => rule(subject)).find(name => name !== undefined)
  }
}

const parsed = new Map<string, SubjectRules>()

/** Parses a text of mapping rules, and caches the result for this thread. @throws SyntaxError */
export function subjectRules (text: string): SubjectRules {
  if (!parsed.has(text)) parsed.set(text, new SubjectRules(text))
  return parsed.get(text)!
}

function ruleOf (source: string, replacement: string, letters: string): Rule {
  // Java allows character classes such as `[a[b]]` and `[a-z&&b]`. Reject them, because the RE2 regex engine takes the
  // inner `[` and `&&` for plain characters, so the rule would match different subjects than in Kafka.
  const hasNestedClass = /\[[^\]]*(\[|&&)/.test(source.replaceAll(/\\./g, '_'))
  const pattern = hasNestedClass ? undefined : Pattern.compile(source, patternLimits)
  if (pattern === undefined) {
    throw new SyntaxError(
      `the pattern "${source}" is invalid or too large; RE2 has no lookaround, back references or nested classes`
    )
  }
  const parts = partsOf(replacement, pattern)
  return subject => {
    const name = pattern.rewrite(subject, parts)
    return letters === 'L' ? name?.toLowerCase() : letters === 'U' ? name?.toUpperCase() : name
  }
}

/** Splits a replacement into text and capture group numbers. As in Kafka, `$N` without such a group stays text. */
function partsOf (replacement: string, { groupCount, namedGroups }: Pattern): Array<string | number> {
  return [...replacement.matchAll(/\\(.)|\$(\d+)|\$\{(\w+)\}|./gs)].flatMap(([whole, escaped, digits, name]) => {
    if (!whole.startsWith('$')) return [escaped ?? whole]
    if (name !== undefined && Object.hasOwn(namedGroups, name)) return [namedGroups[name]!]
    if (digits === undefined) throw new SyntaxError(`"${whole}" in the replacement "${replacement}" names no group`)
    let length = digits.length
    while (Number(digits.slice(0, length)) > groupCount) length--
    if (length > 0) return [Number(digits.slice(0, length)), digits.slice(length)]
    if (groupCount === 0) throw new SyntaxError(`the replacement "${replacement}" needs a group in the pattern`)
    return [whole]
  })
}
