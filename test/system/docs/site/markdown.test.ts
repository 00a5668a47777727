/** What the site changes in a page, and what it leaves. */
import t from 'tap'
import { adapt } from '../../../../scripts/site/markdown.ts'

const files = new Set(['README.md', 'docs/README.md'])
const adapted = (text: string, repository?: string): string => adapt('docs/guides/sdk.md', text, files, repository)

t.test('links follow the pages to their places on the site', async t => {
  t.equal(
    adapted('[`a[]`](../../README.md#limits) [b\nc](../README.md)'),
    '[`a[]`](./../index.md#limits) [b\nc](./../contents.md)'
  )
})

t.test("a link to another file uses the repository's address, or becomes the file's path", async t => {
  const link = '[the entry](../../src/index.ts)'
  t.equal(adapted(link, 'https://git.example/blob/main/'), '[the entry](https://git.example/blob/main/src/index.ts)')
  t.equal(adapted(link), 'the entry (`src/index.ts`)')
})

t.test('a link to a missing file stops the build', async t => {
  t.throws(() => adapted('[a](missing.md)'), /links to docs\/guides\/missing.md/)
})

t.test('comments are removed, and code stays as it is', async t => {
  const code = '`a[0](b)`\n\n```js\nc[0](d) <!-- e -->\n```\n'
  t.equal(adapted(`<!-- a\n\`b\` -->${code}`), code)
})
