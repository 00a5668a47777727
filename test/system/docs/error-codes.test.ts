/**
 * The table of error codes, in the comment on RingMQError, names every code that the client and the job library give.
 */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'

process.chdir(join(import.meta.dirname, '../../..'))

t.test('every error code has its row', async t => {
  const documented = new Set(
    Array.from(
      readFileSync('src/client/errors/error.ts', 'utf8').matchAll(/^ \* \| `([A-Z_]+)`/gm),
      ([, code]) => code!
    )
  )
  const given = new Set(
    globSync('src/{client,jobs}/**/*.ts').flatMap(path =>
      Array.from(readFileSync(path, 'utf8').matchAll(/RingMQError\('([A-Z_]+)'/g), ([, code]) => code!)
    )
  )
  t.ok(given.size > 10)
  for (const code of given) t.ok(documented.has(code), `${code} is in the table`)
})
