/** The guide on stream processing quotes the files in examples/kafka, which test/ecosystem runs. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { blocksOf, root } from './pages.ts'

const unindented = (text: string): string => text.replace(/^ +/gm, '')

t.test('its code and settings are taken from the examples', async t => {
  const examples = globSync(join(root, 'examples/kafka/*')).map(path => unindented(readFileSync(path, 'utf8')))
  const blocks = blocksOf('docs/guides/stream-processing.md', 'java', 'properties', 'json')
  t.ok(blocks.length > 0)
  for (const { code, place } of blocks) t.ok(examples.some(text => text.includes(unindented(code))), place)
})
