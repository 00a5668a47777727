/** A short round of `npm run trial codecs`, and the bounds, which take time to reach. */
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { testSeeds } from '../../../support/seeds.ts'
import { compareWithAvsc } from './avro-trial.ts'
import { damageMessages, damageSchemas, formats } from './damage-trial.ts'
import { compareWithProtoc, protoc, protoFolders } from './protoc-trial.ts'

t.test('random Avro schemas and values agree with avsc', async t => {
  t.same(compareWithAvsc(testSeeds(300)), [])
})

t.test('types and values agree with protoc', { skip: !existsSync(protoc) && 'protoc is not installed' }, async t => {
  const { files, refusedByProtoc, differences } = compareWithProtoc(protoFolders, 2)
  t.same({ refusedByProtoc, differences }, { refusedByProtoc: 0, differences: [] })
  t.ok(files > 10)
})

for (const format of formats) {
  t.test(`damaged ${format} is refused with a reason, or is still valid`, async t => {
    t.ok((await damageMessages(format, 2000)).refused > 1000)
    if (format !== 'json') t.ok(await damageSchemas(format, 100) > 50)
  })
}

t.test('the codecs work and reach their bounds without code generation, in the smallest heap of a console', async t => {
  const flags = ['--disallow-code-generation-from-strings', '--max-old-space-size=96']
  const { status, stderr } = spawnSync(process.execPath, [...flags, join(import.meta.dirname, 'bounds.ts')])
  t.equal(status, 0, String(stderr))
})
