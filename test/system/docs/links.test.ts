/** Links between pages lead to pages and headings that are there, and an index lists every page. */
import { existsSync, globSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import t from 'tap'
import { anchorOf, contentsPage, entriesIn, readParts } from '../../../scripts/site/contents.ts'
import { questions } from './site/questions.ts'

process.chdir(join(import.meta.dirname, '../../..'))

const find = (...patterns: string[]): string[] => globSync(patterns).map(path => path.replaceAll('\\', '/'))
const manual = find('*.md', 'docs/**/*.md')
const sourcePages = find('src/**/*.md')
const pages = [...manual, ...sourcePages]
const proseOf = (page: string): string => readFileSync(page, 'utf8').replace(/^```[^]*?^```/gm, '')

/** The names that GitHub gives to headings. Of equal ones, the later have a number. */
function anchorsOf (page: string): Set<string> {
  const anchors = new Set<string>()
  for (const [, heading] of proseOf(page).matchAll(/^#+ (.*)$/gm)) {
    const name = anchorOf(heading!.replace(/\[([^\]]*)\]\([^)]*\)/g, '$1'))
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

t.test('the table of contents, and so a sidebar of the site, has every page once', async t => {
  const listed = readParts().flatMap(entriesIn).map(({ page }) => page)
  t.strictSame([contentsPage, ...listed].sort(), manual.toSorted())
})

function isMissing (target: string): boolean {
  const [page, anchor] = target.split('#') as [string, string?]
  return !existsSync(page) || (anchor !== undefined && !anchorsOf(page).has(anchor))
}

/** What releases print in errors, logs, help and alerts. Readers look these up in the package, so never remove one. */
const printed = [
  'docs/operations/damaged-data.md',
  'docs/operations/damaged-data.md#if-no-copy-is-intact',
  'docs/operations/damaged-data.md#if-replicas-disagree',
  'docs/operations/damaged-data.md#replace-one-replica',
  'docs/operations/damaged-data.md#without-other-replicas',
  'docs/operations/damaged-data.md#rebuild-a-topic',
  'docs/operations/disasters.md',
  'docs/operations/folder-copy.md',
  'docs/operations/kubernetes.md',
  'docs/operations/memory.md',
  'docs/operations/replay.md',
  'docs/operations/tiered-storage.md',
  'docs/operations/troubleshooting.md',
  'docs/operations/troubleshooting.md#disk-full',
  'docs/operations/upgrade.md'
]

t.test('every page and anchor that a release prints is still there', async t => {
  t.strictSame(printed.filter(isMissing), [])
  const printedNow = find('src/**/*.{ts,tsx}', 'deploy/**/*.{yml,yaml,json,txt}').flatMap(path =>
    readFileSync(path, 'utf8').replace(/^ *(\/?\*|# ).*|(^| )\/\/ .*/gm, '').match(/docs\/[\w/.-]+\.md(#[\w-]+)?/g) ??
      []
  )
  t.ok(printedNow.length > 0)
  t.strictSame(printedNow.filter(target => !printed.includes(target)), [], 'the list is complete')
})

t.test("the pages that the site's search must find are there", async t => {
  t.strictSame(questions.filter(([, page]) => isMissing(page)), [])
})

t.test('the architecture links to the README of each source folder', async t => {
  const listed = linkedFrom('docs/internals/architecture.md')
  t.ok(sourcePages.length > 0)
  t.strictSame(sourcePages.filter(page => !listed.includes(page)), [])
})
