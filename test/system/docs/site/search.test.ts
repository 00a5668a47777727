/** The site's search, on the manual as it is. The trial `site` checks that a browser shows the same results. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { addressOf } from '../../../../scripts/site/contents.ts'
import { SearchIndex } from '../../../../scripts/site/search/ranking.ts'
import { readSections, type Section } from '../../../../scripts/site/search/sections.ts'
import { synonyms } from '../../../../scripts/site/search/synonyms.ts'
import { wordsOf } from '../../../../scripts/site/search/terms.ts'
import { questions } from './questions.ts'

process.chdir(join(import.meta.dirname, '../../../..'))

const answeredShareMin = 0.9

const sections = readSections()
const index = new SearchIndex(sections)
const firstThree = (query: string): Section[] => index.search(query).slice(0, 3)
const finds = (query: string, target: string): boolean =>
  firstThree(query).some(({ address }) => [address, address.split('#')[0]].includes(addressOf(target)))

t.test('everyday questions find their answer among the first three results', async t => {
  const missed = questions.filter(([question, target]) => !finds(question, target))
  for (const [question] of missed) t.comment(`"${question}" finds`, ...firstThree(question).map(found => found.address))
  const answered = questions.length - missed.length
  t.ok(answered >= answeredShareMin * questions.length, `${answered} of ${questions.length}`)
})

t.test('the internals are found, but after a page for users', async t => {
  const query = 'messages between actors'
  t.not(firstThree(query)[0]!.kind, 'internal')
  t.ok(finds(query, 'docs/internals/actors.md'))
})

t.test('the name of a command, setting or error code finds its section first', async t => {
  const names = sections.filter(({ kind }) => kind === 'names').map(({ path }) => path.at(-1)!)
    .filter(heading => /^([a-z]|[A-Z_]+$)/.test(heading))
  t.ok(names.length > 300)
  const sample = names.filter((_, place) => place % 8 === 0)
  t.strictSame(sample.filter(name => firstThree(name)[0]?.path.at(-1) !== name), [])
  t.ok(finds('group reset-offsets', 'docs/reference/commands.md#ringmq-group-reset-offsets'))
  t.ok(finds('--data-dir', 'docs/reference/configuration.md#data_dir'))
  t.ok(finds('NotEnoughReplicasException', 'docs/reference/errors.md#not_enough_replicas'))
})

t.test('every flag finds the reference of commands or settings', async t => {
  const flags = [...new Set(readFileSync('docs/reference/commands.md', 'utf8').match(/(?<=`)--[a-z][\w-]*/g))]
  t.ok(flags.length > 100)
  t.strictSame(
    flags.filter(flag => !firstThree(flag).some(({ address }) => /\/(commands|configuration)\./.test(address))),
    []
  )
})

t.test('the forms of a word are one term', async t => {
  for (const forms of ['restore restored restoring', 'retry retries retried', 'configure configuration', 'lose lost']) {
    t.equal(new Set(wordsOf(forms)).size, 1, forms)
  }
})

t.test('a mistyped or unfinished word is guessed', async t => {
  t.ok(finds('kuberentes', 'docs/operations/kubernetes.md'))
  t.ok(finds('kuber', 'docs/operations/kubernetes.md'))
})

t.test('a query without words finds nothing', async t => {
  for (const query of ['', ' ', '(*', 'how do I']) t.strictSame(index.search(query), [], `"${query}"`)
})

t.test('no synonym consists of filler words alone', async t => {
  t.strictSame([...synonyms].filter(entry => entry.flat().includes('')), [])
})
