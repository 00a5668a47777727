/** The guides on Kafka's tools quote the files in examples/kafka, which test/ecosystem runs. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { blocksOf, root } from './pages.ts'

const unindented = (text: string): string => text.replace(/^ +/gm, '')

t.test('their code and settings are taken from the examples', async t => {
  const examples = globSync(join(root, 'examples/kafka/*')).map(path => unindented(readFileSync(path, 'utf8')))
  const blocks = ['stream-processing', 'connectors', 'from-kafka']
    .flatMap(name => blocksOf(`docs/guides/${name}.md`, 'java', 'properties', 'json'))
  t.ok(blocks.length > 0)
  for (const { code, place } of blocks) t.ok(examples.some(text => text.includes(unindented(code))), place)
})
