/** Links between pages lead to pages and headings that are there, and an index lists every page. */
import { existsSync, globSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import t from 'tap'

process.chdir(join(import.meta.dirname, '../..'))

const find = (...patterns: string[]): string[] => globSync(patterns).map(path => path.replaceAll('\\', '/'))
const manual = find('*.md', 'docs/**/*.md')
const sourcePages = find('src/**/*.md')
const pages = [...manual, ...sourcePages]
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

const linkedFrom = (page: string): string[] =>
  Array.from(proseOf(page).matchAll(/\]\(([^)#\s]+)/g), ([, path]) => posix.join(posix.dirname(page), path!))

t.test('every page is in an index', async t => {
  const listed = ['CHANGELOG.md', ...manual.filter(page => page.endsWith('/README.md'))].flatMap(linkedFrom)
  t.strictSame(manual.filter(page => !['README.md', 'docs/README.md', ...listed].includes(page)), [])
})

t.test('the architecture links to the README of each source folder', async t => {
  const listed = linkedFrom('docs/internals/architecture.md')
  t.ok(sourcePages.length > 0)
  t.strictSame(sourcePages.filter(page => !listed.includes(page)), [])
})
