/** The patterns of clients: their meaning, their errors, and the bound on the work between two pauses. */
import t from 'tap'
import { Pattern } from '../../../src/base/pattern/pattern.ts'
import fc from '../../properties.ts'

function run (source: string, texts: readonly string[]): { matching: string[], pauses: number } {
  const filter = new Pattern(source).filter(texts, text => text)
  for (let pauses = 0;; pauses++) {
    const { done, value } = filter.next()
    if (done === true) return { matching: value, pauses }
  }
}

t.test('a pattern matches what JavaScript matches with the same pattern', async () => {
  const quantifier = fc.constantFrom('', '', '*', '+', '?', '*?', '{2}', '{0,2}', '{1,}')
  const character = fc.constantFrom('a', 'b', '1', '.', '\\.', '\\d', '\\W', '[ab]', '[^a]', '[a-c1]', '[\\d.]')
  const { choice } = fc.letrec<{ choice: string, term: string }>(tie => ({
    choice: fc.array(fc.array(tie('term'), { maxLength: 3 }), { minLength: 1, maxLength: 2 })
      .map(options => options.map(terms => terms.join('')).join('|')),
    term: fc.oneof(
      { maxDepth: 2 },
      fc.tuple(character, quantifier).map(parts => parts.join('')),
      fc.constantFrom('^', '$', '\\b', '\\B'),
      fc.tuple(tie('choice'), quantifier).map(([inner, repeat]) => `(${inner})${repeat}`)
    )
  }))
  const texts = fc.array(fc.string({ unit: fc.constantFrom('a', 'b', '1', '.'), maxLength: 4 }), { minLength: 20 })
  fc.assert(
    fc.property(choice, texts, (source, texts) => {
      const model = new RegExp(`^(?:${source})$`)
      return JSON.stringify(run(source, texts).matching) === JSON.stringify(texts.filter(text => model.test(text)))
    }),
    { numRuns: 300 }
  )
})

t.test("RE2's own syntax", async t => {
  for (
    const [source, matching, other] of [
      ['orders', 'orders', 'orders-1'],
      ['(?i)ord[e-f]rs', 'ORDERS', 'order'],
      ['(?i:a)b', 'Ab', 'AB'],
      ['(?s)a.b', 'a\nb', 'ab'],
      ['a.b', 'a😀b', 'a\nb'],
      ['\\Qa.b\\E+', 'a.bb', 'axb'],
      ['(?P<app>\\w+)-(?<n>\\d)', 'app-1', 'app-x'],
      ['[\\w-.]+', 'a-b.c', 'a/b'],
      ['[]a-]+', ']-a', 'b'],
      ['\\Aa{,2}\\x41\\x{42}\\z', 'a{,2}AB', 'aAB']
    ] as const
  ) t.same(run(source, [matching, other]).matching, [matching], source)
})

t.test('invalid, unsupported and oversized patterns are rejected', async t => {
  const invalid = ['(', ')', '[a', '[b-a]', '*', 'a**', 'a{2,1}', '\\', '(?=a)', '(a)\\1', '\\pL', '[[:alpha:]]']
  const oversized = ['a'.repeat(1001), '((a{99}){99}){99}', '((){9999}){9999}', `[${'a'.repeat(900)}]{9}`]
  for (const source of [...invalid, ...oversized]) {
    t.throws(() => new Pattern(source), { name: 'PatternError' }, source.slice(0, 20))
  }
})

t.test('a pattern that makes other engines backtrack takes linear time, and pauses within one text', async t => {
  const short = run('(a+)+b', ['a'.repeat(15_000)])
  const long = run('(a+)+b', ['a'.repeat(30_000)])
  t.same(long.matching, [])
  t.ok(short.pauses >= 3 && long.pauses <= 2 * short.pauses + 1, `${short.pauses} and ${long.pauses} pauses`)
  t.ok(run(`[${'b'.repeat(900)}a]*`, ['a'.repeat(1000)]).pauses >= 50, 'a large class counts as much work')
})
