/** A flag acts or the command fails, and a printed command works when it is pasted into a shell. */
import { execFileSync } from 'node:child_process'
import t, { type Test } from 'tap'
import { programName, shellWord } from '../../src/cli/command-line.ts'
import { RingMQ } from '../../src/index.ts'
import { openBroker } from '../broker/kit.ts'
import { type Output, runHere } from './in-process.ts'

const broker = await openBroker(t)
const client = new RingMQ({ brokers: broker.address })
t.teardown(async () => await client.close())
const admin = client.admin()
await admin.createTopic({ name: 'plain' })

const run = async (t: Test, line: string, ...more: string[]): Promise<Output> =>
  await runHere(t, [...line.split(' '), ...more, '--broker', broker.address])

/** Splits a line into words, as bash does. */
const wordsOf = (line: string): string[] =>
  execFileSync('bash', ['-c', `printf '%s\\0' ${line}`], { encoding: 'utf8' }).split('\0').slice(0, -1)

/** Runs the command with which an output ends. */
async function paste (t: Test, { stdout, stderr }: Output): Promise<Output> {
  const text = (stdout + stderr).trimEnd()
  return await runHere(t, wordsOf(text.slice(text.lastIndexOf(programName) + programName.length)))
}

async function refuses (t: Test, cases: ReadonlyArray<readonly [line: string, reason: RegExp]>): Promise<void> {
  for (const [line, stderr] of cases) t.match(await run(t, line), { code: 2, stdout: /^$/, stderr }, line)
}

t.test('a flag without effect fails before anything changes', async t => {
  await refuses(t, [
    ['topic delete plain --partition 0', /unknown option '--partition/],
    ['topic create other --partition 3', /Did you mean --partitions/],
    ['produce plain a --partitions 3', /unknown option '--partitions/],
    ['cluster rebalance --wait-timeout 1m', /--wait-timeout has no effect without --wait; leave it out/],
    ['cluster drain 1 --undo --wait', /--wait has no effect with --undo/],
    ['jobs kick --id 1 --count 1', /--count has no effect with --id/]
  ])
  const salvage = ['backup', 'salvage', '--store', t.testdir(), '--data-dir', t.testdirName, '--skip-interrupted']
  t.match(await runHere(t, salvage), { code: 2, stderr: /--skip-interrupted has no effect without --finish/ })
  t.strictSame((await admin.listTopics()).map(({ name }) => name), ['plain'])
})

t.test('a repeated flag fails if it would lose a value', async t => {
  const grant = 'acl grant --dry-run --user a --role consumer --topic x --topic y --group g --group h'
  await refuses(t, [
    [`${grant} --user b`, /^ringmq: --user takes one value, but has several; give it once\n$/],
    [`${grant} --role monitor --role consumer`, /--role takes one value/],
    ['topic delete --topic other --topic plain', /--topic takes one value/],
    ['group describe g --exact-ages --no-exact-ages', /--exact-ages or --no-exact-ages takes one value/],
    ['topic list --config a.json --config b.json', /only one --config file/],
    ['topic list --config a.properties --command-config b.properties', /one file of Kafka's properties/]
  ])
  t.equal((await run(t, 'topic list --json --json --timeout 9s --timeout 9s')).code, 0)
})

t.test('a shell reads every quoted text as it was', async t => {
  const texts = ['', 'a b', "it's", '$HOME `id`', '[::1]:9092', '~', 'a\nb', "\\'\t1", '\u202ex', 'Müller', '*', '!!']
  t.strictSame(wordsOf(texts.map(text => shellWord(text)).join(' ')), texts)
})

t.test('a printed command reaches the same broker', async t => {
  t.match(await paste(t, await run(t, 'topic create plain')), { code: 0, stdout: /^topic plain / })
  t.match(await paste(t, await run(t, 'produce plain a --idempotency-key k')), { code: 0, stdout: /changed topic/ })
})
