import { execFileSync } from 'node:child_process'
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { changesBetween } from '../../../scripts/promises/changes.ts'
import { statementsOfTest } from '../../../scripts/promises/expectations.ts'
import { growth } from '../../../scripts/promises/growth.ts'
import { statementsOfPage } from '../../../scripts/promises/pages.ts'
import { lastRelease, report } from '../../../scripts/promises/report.ts'
import { projectRoot } from '../../support/folders.ts'

/** A case is a file in which `«OLD→NEW»` marks the change, and each verdict with the old line and the successor's text. */
type Cases = Record<string, [text: string, ...changes: string[]]>

const pages: Cases = {
  'a rewrapped sentence': ['A put« →\n»waits. It «ends→**ends**».'],
  'a new target of a link': ['See [`put([job])`](«a→b».md).'],
  'a paragraph that becomes a list under another heading': [
    '«# A\nA put waits. It ends.→# B\n1. It ends.\n2. A put waits.»'
  ],
  'a realigned table': ['«|a|b|\n|-|-|→| a  | b |\n|----|---|»'],
  'a rewrapped example': ['```ts\nput({« a: "b" →\n  a: \'b\',\n»})\n```'],
  'a new paragraph': ['A put waits.«→\n\nA kick does not.»'],
  'another number': ['It ends.\nA put waits «1.5→2.5» s.', 'changed 2 A put waits 2.5 s.'],
  'a removed sentence': ['A put waits.« It ends.→»', 'removed 1 undefined'],
  'a new exception': ['A throw counts.«→ In a pause it does not.»', 'extended 1 In a pause it does not.'],
  'one of two equal rows': ['# A\n| wait | «1→2» s |\n# B\n| wait | 1 s |', 'changed 2 | wait | 2 s |'],
  'a row whose old text is in a new table': [
    '# A\n| wait | «1→2» s |«→\n# B\n| wait | 1 s |»',
    'changed 2 | wait | 2 s |'
  ],
  'a line of an example': [
    '```sh\n# Put it.\nringmq jobs put --«ttr→time» 1\n```',
    'changed 3 ringmq jobs put --time 1'
  ]
}

const tests: Cases = {
  'another layout and message': ['t.same(«a, ["b"], "old"→\n  a!, // Why.\n  [\'b\',], "new"»)'],
  'another value': ['t.equal(\ncode, «1→2»)', 'changed 1 t.equal( code, 2)'],
  'another operator': ['assert(count «>→>=» 1)', 'changed 1 assert(count >= 1)'],
  'a weaker matcher': ['t.«strictSame→has»(a, b)', 'changed 1 t.has(a, b)'],
  'an assertion that only another test keeps': [
    "t.test('a', t => {«t.ok(a)→»})\nt.test('b', t => t.ok(a))",
    'removed 1 undefined'
  ],
  'a row in a table of cases': ["for (const row of [['a', 'b', «1→2»]] as const) check(row)", "changed 1 ['a', 'b', 2]"]
}

t.test('changes are listed, and formatting is not', async t => {
  for (const [cases, parse] of [[pages, statementsOfPage], [tests, statementsOfTest]] as const) {
    for (const [name, [text, ...wanted]] of Object.entries(cases)) {
      const [before, after] = ['$1', '$2'].map(side => parse('file', text.replace(/«(.*?)→(.*?)»/gs, side)))
      const found = changesBetween(before!, after!).map(({ verdict, old, successor }) =>
        `${verdict} ${old.line} ${successor?.text}`
      )
      t.strictSame(found, wanted, name)
    }
  }
})

/** Commits all files of a folder, and makes it a repository if it is none yet. */
function commit (root: string): void {
  for (const args of [['init', '--quiet'], ['add', '.'], ['commit', '--no-gpg-sign', '-m', 'A version']]) {
    execFileSync('git', ['-c', 'user.name=Test', '-c', 'user.email=test@example.com', ...args], { cwd: root })
  }
}

t.test('a commit is compared with the working tree or another commit, apart from moves and internals', async t => {
  const root = t.testdir({
    docs: { 'old.md': '# Puts\nA put waits 1 µs. It ends.', internals: { 'log.md': 'It syncs.' } },
    test: { client: { 'put.test.ts': 't.ok(put)' }, raft: { 'vote.test.ts': 't.ok(vote)' } }
  })
  commit(root)
  renameSync(join(root, 'test/client'), join(root, 'test/sdk'))
  for (const path of ['docs/old.md', 'docs/internals/log.md', 'test/raft/vote.test.ts']) {
    writeFileSync(join(root, path), '')
  }
  writeFileSync(join(root, 'docs/new.md'), 'A put waits 2 µs. It ends.')
  const listOf = (versions: string): string => `changed docs/old.md:2 (Puts)
  - A put waits 1 µs.
  + A put waits 2 µs.
    at docs/new.md:1

Entries from ${versions}: 1
  sentences changed: 1`
  t.equal(report(root, 'HEAD'), listOf('HEAD to the working tree'))
  commit(root)
  t.equal(report(root, 'HEAD~', 'HEAD'), listOf('HEAD~ to HEAD'))
})

t.test('the internals neither make a promise nor keep one', async t => {
  const root = t.testdir({
    docs: { 'puts.md': 'A put waits.', internals: { 'log.md': 'It syncs.', decisions: { 'one.md': 'It is fast.' } } }
  })
  commit(root)
  rmSync(join(root, 'docs/internals/decisions/one.md'))
  writeFileSync(join(root, 'docs/puts.md'), '')
  writeFileSync(join(root, 'docs/internals/log.md'), 'A put waits.')
  t.strictSame(report(root, 'HEAD').match(/^\w+ docs.*/gm), ['removed docs/puts.md:1'])
})

t.test('the words of each part are counted, with new and deleted pages', async t => {
  const root = t.testdir({
    'README.md': 'Not in the manual.',
    docs: {
      'faq.md': '# Why\n\nFor  speed.\n',
      internals: { 'log.md': 'It syncs.', decisions: { 'one.md': 'It is fast.' } },
      reference: { 'limits.md': 'None.', 'figures.json': '[1, 2]', sdk: { 'jobs.md': 'A put.' } }
    }
  })
  commit(root)
  rmSync(join(root, 'docs/internals/decisions/one.md'))
  mkdirSync(join(root, 'docs/guides'))
  writeFileSync(join(root, 'docs/guides/puts.md'), 'Put a job.')
  writeFileSync(join(root, 'docs/reference/sdk/jobs.md'), 'A put waits 1 µs.')
  const table = `
  docs/*.md                4       4       0
  docs/guides              0       3      +3
  docs/internals           5       2      -3
  docs/reference           1       1       0
  docs/reference/sdk       2       5      +3
  total                   12      15      +3`
  t.equal(growth(root, 'HEAD'), `Words in HEAD, in the working tree, and gained:${table}`)
  commit(root)
  t.equal(growth(root, 'HEAD~', 'HEAD'), `Words in HEAD~, in HEAD, and gained:${table}`)
})

t.test('the table of versions names the last release', async t => {
  t.match(lastRelease(projectRoot), /^[\da-f]{7,40}$/)
})
