/** docs/internals/actor-messages.md names every message between actors, and none that is gone. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'

process.chdir(join(import.meta.dirname, '../../..'))

/** A message is declared as an interface, or as a key in one of the job queue's tables. */
function kindsIn (path: string): string[] {
  const declaration = path === 'src/actors/partition/jobs/messages.ts'
    ? /^ {2}'([a-z-]+)':/gm
    : /readonly kind: '([a-z-]+)'/g
  return Array.from(readFileSync(path, 'utf8').matchAll(declaration), match => match[1]!)
}

/** The kinds in the first two columns of the tables: messages and their responses. */
const documented = new Set(
  [...readFileSync('docs/internals/actor-messages.md', 'utf8').matchAll(/^\| `[^|]*\|[^|]*/gm)]
    .flatMap(([cells]) => Array.from(cells.matchAll(/`([a-z-]+)`/g), ([, kind]) => kind!))
)

t.test('every message of an actor has its row', async t => {
  const files = globSync(['src/actors/{*,*/*}/messages.ts', 'src/replication/replica/*-messages.ts']).sort()
  t.ok(files.length >= 4)
  for (const file of [...files, 'src/runtime/actor.ts']) {
    const kinds = kindsIn(file)
    t.ok(kinds.length > 0, `${file} declares messages`)
    for (const kind of kinds) t.ok(documented.has(kind), `${kind} of ${file} is in docs/internals/actor-messages.md`)
  }
})

t.test('every row is of a message that there is', async t => {
  const folders = ['src/actors', 'src/replication/replica', 'src/net', 'src/runtime', 'src/storage/log']
  const known = new Set(folders.flatMap(folder => globSync(`${folder}/**/*.ts`)).flatMap(kindsIn))
  for (const kind of documented) t.ok(known.has(kind), `${kind} of docs/internals/actor-messages.md is in the code`)
})
