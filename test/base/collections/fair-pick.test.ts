import t from 'tap'
import { fairPick } from '../../../src/base/collections/fair-pick.ts'

const named = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, at) => prefix + at)
const pick = (names: string[], limit: number): string[] => fairPick(names, limit, name => name)

t.test('it fills the limit with distinct names, also if one name begins with another', async t => {
  const names = ['', ...named('', 120), ...named('a', 30), 'a', 'aa', 'aaa']
  const limits = Array.from({ length: names.length + 3 }, (_, at) => at - 1)
  t.same(
    limits.map(limit => new Set(pick(names, limit)).size),
    limits.map(limit => Math.max(0, Math.min(limit, names.length)))
  )
})

t.test('a prefix gets its share, however many names the others have', async t => {
  const countOf = (prefix: string, names: string[]): number =>
    pick(names, 100).filter(name => name.startsWith(prefix)).length
  t.equal(countOf('shop-', [...named('bank-', 5000), ...named('shop-mail-', 30)]), 30)
  t.equal(countOf('shop-', [...named('bank-', 5000), ...named('shop-', 500)]), 50)
  t.equal(countOf('team.b.', [...named('team.a.', 5000), ...named('team.b.', 500), ...named('x', 500)]), 25)
})
