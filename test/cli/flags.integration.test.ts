/** A flag acts or the command fails, and a printed command works when it is pasted into a shell. */
import { execFileSync } from 'node:child_process'
import t, { type Test } from 'tap'
import { programName, shellWord } from '../../src/cli/command-line.ts'
import { Lookups } from '../../src/client/cluster/lookups.ts'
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
    ['cluster remove 1 --id --name', /--id and --name exclude each other/],
    ['top --once --interval 1s', /--interval has no effect with --once/],
    ['delay cancel 4f1c22ab-0-17 --topic plain', /--topic has no effect without --delay-name/],
    ['dlq drop --topic plain --all --decode', /--decode has no effect without --key/],
    ['cluster rebalance --execute --dry-run', /exclude each other/],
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
    ['topic alter plain --set retention.ms=1d --set retention.ms=2d', /--set retention.ms takes one value/],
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
  const shortfall = await run(t, 'topic create plain --set ringmq.dedup=id --if-not-exists')
  t.equal(shortfall.code, 7)
  t.match(await paste(t, shortfall), { code: 0, stdout: /^changed topic plain/ })
  for (const group of ["it's $HOME", '-x', 'a\nb']) {
    await admin.resetOffsets(group, { topic: 'plain', to: 'earliest' })
    t.match(await paste(t, await run(t, 'group delete --topic other', `--group=${group}`)), {
      code: 0,
      stdout: /plain/
    })
  }
})

t.test('a setting that cannot act fails', async t => {
  const lines = [
    'topic create table --set cleanup.policy=compact --set retention.ms=5s',
    'topic alter plain --set delete.retention.ms=1h',
    'group alter --group=-x --set ringmq.share.order=key'
  ]
  for (const line of lines) t.match(await run(t, line), { code: 7, stderr: /has no effect .*; leave it out/ }, line)
})

t.test('a duration needs its unit', async t => {
  await refuses(t, [
    ['cluster rebalance --wait --wait-timeout 60', /--wait-timeout: "60" is not allowed/],
    ['topic list --timeout 30', /--timeout: 30 needs a unit; write 30s/]
  ])
})

t.test("no choice accepts the names of an object's built-in properties", async t => {
  const choices = [
    ...['acks', 'compression', 'key-hash'].map(flag => `produce plain a --${flag} NAME`),
    ...['from', 'isolation'].map(flag => `consume plain --${flag} NAME`),
    ...['missed', 'overlap'].map(flag => `schedule set s --tube a --every 1h --${flag} NAME`),
    ...['reserve a --then', 'list a --state', 'empty a --state'].map(words => `jobs ${words} NAME`),
    ...['topic alter plain', 'group alter g', 'cluster defaults'].map(words => `${words} --set NAME=1`),
    ...['--role', '--operation'].map(flag => `acl grant --dry-run --user a --topic a ${flag} NAME`),
    ...['group list --state NAME', 'delay send plain a --level NAME', 'cluster log-level NAME']
  ]
  for (const line of choices.flatMap(line => ['constructor', '__proto__'].map(name => line.replace('NAME', name)))) {
    const { code } = await run(t, line)
    t.ok(code === 2 || code === 7, `${line}: ${code}`)
  }
})

t.test('a job that was never reserved does not blame its time to run', async t => {
  const id = await client.jobs().put('idle', 'x')
  t.match(await run(t, `jobs delete ${id} --token 5`), { code: 7, stderr: `job ${id} is ready, not reserved\n` })
})

t.test('a view of one group or topic does not read the other topics', async t => {
  const listed: string[] = []
  const { metadata } = Lookups.prototype
  t.capture(Lookups.prototype, 'metadata', async function (this: Lookups, ...args: Parameters<typeof metadata>) {
    const response = await metadata.apply(this, args)
    listed.push(...response.topics.map(({ name }) => name!))
    return response
  })
  await admin.createTopic({ name: 'unrelated' })
  await admin.createTopic({ name: 'letters', config: { 'ringmq.retry.of': 'plain/readers' } })
  await admin.resetOffsets('readers', { topic: 'plain', to: 'earliest' })
  listed.length = 0
  for (
    const noun of ['topic describe', 'delay list', 'delay stats', 'half list', 'ordered list', 'schedule list --topic']
  ) {
    t.equal((await run(t, `${noun} plain`)).code, 0, noun)
  }
  t.equal((await run(t, 'group describe readers')).code, 0)
  t.match(await run(t, 'dlq list plain'), { stdout: /no dead letters of plain for group readers/ })
  t.notOk(listed.includes('unrelated'))
})
