/** Every procedure for operators has a test, and none destroys data before it has saved them. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { blocksOf, pages, root, sectionsOf } from './pages.ts'

const runbooks = pages.filter(page => /^docs\/(operations|security)\//.test(page))
const read = (path: string): string => readFileSync(join(root, path), 'utf8')

/** These pages need a bucket, Kubernetes or systemd, so `followGuide` cannot run them. */
const testedElsewhere: Readonly<Record<string, string>> = {
  'docs/operations/backup-s3.md': 'test/backup/s3.integration.test.ts',
  'docs/operations/deploy.md': 'test/system/deploy/run.ts',
  'docs/operations/kubernetes.md': 'test/trials/kubernetes/release.ts'
}

/** These steps only look for a cause, or concern the reader's own machines. None of them changes stored data. */
const checklists = [
  'A client is locked out',
  'A partition has no leader',
  'On three machines',
  'Too many open files',
  'When memory is short',
  'Write errors'
]

const destroys =
  /(?<![\w-])(?:rm|truncate|kubectl delete|etcdctl del|ringmq \w+ (?:delete|drop|purge))\b(?![^;&]*--dry-run)/
const saves = /\b(?:cp -a|tar -c\w+|ringmq backup (?:create|verify)|kubectl wait job\/\w+ --for=condition=complete) /

/** The commands that would destroy something even if nothing had been saved. */
const unsafeIn = (script: string): string[] =>
  script.replaceAll('\\\n', ' ').split(/\n|;|\|\|/).filter(chain => {
    const first = chain.split('&&').find(command => destroys.test(command) || saves.test(command))
    return first !== undefined && destroys.test(first)
  })

t.test('a test runs the commands of each page', async t => {
  const tests = globSync('test/system/docs/guides/*.test.ts', { cwd: root }).map(read).join('')
  const followed = tests.match(/followGuide\(t, '[^']*'|continuedBy: \[[^\]]*/g)!.join()
  for (const page of runbooks.filter(page => blocksOf(page, 'sh', 'console').length > 0)) {
    const other = testedElsewhere[page]
    t.ok((other === undefined ? followed : read(other)).includes(page), page)
  }
})

t.test('no procedure escapes its test by having no commands', async t => {
  const sections = runbooks.flatMap(sectionsOf)
  const untested = sections.filter(({ prose, blocks }) =>
    /^(?:#+ )?1\. /m.test(prose) && !blocks.some(({ language }) => language === 'sh' || language === 'console')
  )
  t.strictSame(untested.map(({ heading }) => heading).sort(), checklists)
  t.strictSame(sections.flatMap(({ prose }) => prose.match(/`[^`]+`/g) ?? []).filter(code => destroys.test(code)), [])
})

t.test('a command destroys data only if the one that saves them has succeeded', async t => {
  for (const script of ['rm -r a', 'cp -a a b\nrm -r a', 'cp -a a b; rm a', 'ringmq topic delete a && cp -a a b']) {
    t.equal(unsafeIn(script).length, 1, JSON.stringify(script))
  }
  const blocks = runbooks.flatMap(page => blocksOf(page, 'sh', 'console'))
  t.strictSame(blocks.flatMap(({ code, place }) => unsafeIn(code).map(command => `${place}: ${command}`)), [])
})
