/** The patterns of clients: their meaning, their limits, and the bound on the work between two pauses. */
import t from 'tap'
import { longPatterns, Pattern } from '../../../src/base/text/pattern.ts'

function run (source: string, texts: readonly string[]): { matching: string[], pauses: number } {
  const filter = Pattern.compile(source)!.filter(texts, text => text)
  for (let pauses = 0;; pauses++) {
    const { done, value } = filter.next()
    if (done === true) return { matching: value, pauses }
  }
}

t.test("a pattern has RE2's syntax, and must match the whole text", async t => {
  for (
    const [source, matching, other] of [
      ['orders', 'orders', 'orders-1'],
      ['a|ab', 'ab', 'abc'],
      ['(?i)ord[e-f]rs', 'ORDERS', 'order'],
      ['\\Qa.b\\E+', 'a.bb', 'axb'],
      ['\\pL+-[[:digit:]]{2}', 'café-12', 'café-1']
    ] as const
  ) t.same(run(source, [matching, other]).matching, [matching], source)
})

t.test('invalid and oversized patterns are rejected', async t => {
  const invalid = ['(', '[b-a]', '*', '\\', '(?=a)', '(a)\\1']
  const oversized = ['a'.repeat(201), '(a{99}){99}', '(ab){400}']
  for (const source of [...invalid, ...oversized]) t.equal(Pattern.compile(source), undefined, source.slice(0, 20))
})

t.test('a pattern that makes other engines backtrack ends, and larger patterns pause more often', async t => {
  const texts = Array.from({ length: 5 }, () => `${'a'.repeat(1000)}cb`)
  t.same(run('(a+)+b', texts), { matching: [], pauses: 0 })
  t.same(run('(a+){60}b', texts), { matching: [], pauses: 4 })
})

t.test('long patterns may have many small repetitions, but nothing that takes long to compile', async t => {
  const joined = Array.from({ length: 50 }, (_, index) => `(^team${index}(?:\\.[a-z]+){2,5}-\\d{4})`).join('|')
  for (const source of [joined, 'a'.repeat(4096)]) t.ok(Pattern.compile(source, longPatterns))
  const nested = `${'(?:'.repeat(100)}(?:${'.'.repeat(1300)}){1000}${'a){1}'.repeat(100)}`
  for (const source of ['a'.repeat(4097), 'a{999}'.repeat(6), 'a{0,999}'.repeat(500), '\\pL'.repeat(99), nested]) {
    t.equal(Pattern.compile(source, longPatterns), undefined, source.slice(0, 20))
  }
})
