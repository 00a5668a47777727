import t from 'tap'
import { override } from './override.ts'
import { eventually, hang, until } from './until.ts'

t.test('eventually returns the first value that matches, and compares whole lists', async t => {
  const values = [[], ['a', 'b'], ['a'], ['c']]
  t.same(await eventually(t, () => values.shift(), ['a']), ['a'])
})

t.test('after the limit, eventually asserts the last value, and until throws', async t => {
  override(t, hang, { ms: 5 })
  const asserted: unknown[] = []
  let reads = 0
  await eventually({ match: (...[value]: unknown[]) => asserted.push(value) < 0 }, () => ++reads, 0)
  t.same(asserted, [reads])
  await t.rejects(until(() => false, 'never'), /not within .*: never/)
})
