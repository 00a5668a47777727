/** Links between pages lead to pages and headings that are there, and an index lists every page. */
import { existsSync, globSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import t from 'tap'

process.chdir(join(import.meta.dirname, '../..'))

const pages = globSync(['*.md', 'docs/**/*.md']).map(path => path.replaceAll('\\', '/'))
const proseOf = (page: string): string => readFileSync(page, 'utf8').replace(/^```[^]*?^```/gm, '')

/** The names that GitHub gives to headings. Of equal ones, the later have a number. */
function anchorsOf (page: string): Set<string> {
  const anchors = new Set<string>()
  for (const [, heading] of proseOf(page).matchAll(/^#+ (.*)$/gm)) {
    const name = heading!.replace(/\[([^\]]*)\]\([^)]*\)/g, '$1').toLowerCase().replace(/[^\p{L}\p{N}_\- ]/gu, '')
      .replaceAll(' ', '-')
    let anchor = name
    for (let count = 1; anchors.has(anchor); count++) anchor = `${name}-${count}`
    anchors.add(anchor)
  }
  return anchors
}

t.test('every link leads somewhere', async t => {
  const anchors = new Map(pages.map(page => [page, anchorsOf(page)]))
  let links = 0
  for (const page of pages) {
    for (const [, target] of proseOf(page).matchAll(/\]\(([^)\s]+)\)/g)) {
      if (/^\w+:/.test(target!)) continue
      const [path, anchor] = target!.split('#') as [string, string?]
      const found = path === '' ? page : posix.join(posix.dirname(page), path)
      links++
      if (!existsSync(found)) t.fail(`${page} links to ${target}, which is not there`)
      else if (anchor !== undefined && anchors.get(found)?.has(anchor) === false) {
        t.fail(`${page} links to ${target}, and ${found} has no such heading`)
      }
    }
  }
  t.ok(links > 100)
})

t.test('every page is in an index', async t => {
  const indexes = ['CHANGELOG.md', ...pages.filter(page => page.endsWith('/README.md'))]
  const listed = indexes.flatMap(index =>
    Array.from(proseOf(index).matchAll(/\]\(([^)#\s]+)/g), ([, path]) => posix.join(posix.dirname(index), path!))
  )
  t.strictSame(pages.filter(page => !['README.md', 'docs/README.md', ...listed].includes(page)), [])
})
