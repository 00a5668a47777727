/** The page on clients' errors gives each error its true code. */
import t from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { sectionsOf, textOf } from './pages.ts'

const page = 'docs/operations/client-errors.md'
const codes = new Map<string, number>(Object.entries(ErrorCode))

t.test('a section lists the codes of the errors in its heading', async t => {
  for (const { heading, prose } of sectionsOf(page)) {
    const expected = heading.match(/[A-Z]+_[A-Z_]+/g)?.map(name => codes.get(name)).join(', ')
    t.equal(/^- Code: (.*)/m.exec(prose)?.[1], expected, heading)
  }
})

t.test('a number after a name is its code', async t => {
  const mentions = Array.from(textOf(page).matchAll(/([A-Z_]+)\s\((\d+)\)/g))
  t.ok(mentions.length > 0)
  for (const [, name, code] of mentions) t.equal(Number(code), codes.get(name!), name!)
})
