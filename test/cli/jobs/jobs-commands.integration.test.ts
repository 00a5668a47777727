/** Tests the jobs commands against a running broker. */
import t from 'tap'
import { JobClient } from '../../../src/client/jobs/job-client.ts'
import { openBroker, temporaryFolder } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { type Output, runHere } from '../in-process.ts'
import { ringmq, type Run, startRingmq } from '../kit.ts'

const broker = await openBroker(t, { clock: 'manual' })
const to = ['--broker', broker.address]
const run = async (...args: string[]): Promise<Output> => await runHere(t, ['jobs', ...args, ...to])
/** In a process of its own, for what reads stdin, or writes bytes to stdout. */
const start = async (args: readonly string[], options: Parameters<typeof ringmq>[1] = {}): Promise<Run> =>
  await ringmq(['jobs', ...args, ...to], options)
const put = async (...args: string[]): Promise<string> => {
  const { code, stdout, stderr } = await run('put', ...args)
  if (code !== 0) throw new Error(stderr)
  return stdout.trim()
}
const counts = async (tube: string): Promise<object> => JSON.parse((await run('stats', tube, '--json')).stdout)

t.test('an operator sees what is in tubes', async t => {
  t.match(await run('stats'), { code: 0, stdout: /^there are no jobs; put one with: .*jobs put TUBE TEXT/ })
  t.same(JSON.parse((await run('stats', '--json')).stdout), [])
  const id = await put('letters', 'welcome anna\nand goodbye')
  const later = await put('letters', 'later', '--delay', '5m', '--priority', '7', '--ttr', '90s')
  t.match((await run('stats')).stdout, /│ letters │ 1 +│ 1 +│ 0 +│ 0 +│ 0 +│ - +│/)
  t.match(
    (await run('peek', 'letters')).stdout,
    new RegExp(
      `│ ${id} +│ ready +│ .* │ 0 +│ 1024 +│ 24 B │ welcome anna\\\\u{a}and goodbye │\n.*│ ${later} +│ delayed for (5m|4m 59s) │ .* │ 7 `
    )
  )
  t.match(await run('peek', id), {
    code: 0,
    stdout: new RegExp(
      `^job ${id} {2}tube letters {2}ready {2}.*time to run 1m {2}24 B\n {2}welcome anna\n {2}and goodbye\n$`
    )
  })
  t.match(JSON.parse((await run('peek', later, '--json')).stdout), {
    id: Number(later),
    tube: 'letters',
    state: 'delayed',
    priority: 7,
    ttrMs: 90_000,
    attempts: 0,
    body: 'later'
  })
  t.match(await run('peek', 'letters', '--state', 'buried'), { code: 0, stdout: 'tube letters has no buried jobs\n' })
  t.match(await run('peek', '9999'), { code: 4, stderr: 'ringmq: there is no job 9999\n' })
  t.match(await run('stats', 'leters'), {
    code: 4,
    stdout: '',
    stderr: /tube leters has no jobs and no workers; did you mean letters\?; see .*jobs stats/
  })
})

t.test('jobs are buried, kicked and deleted by their ids', async t => {
  const [a, b] = [await put('repairs', 'a'), await put('repairs', 'b')]
  t.match(await run('bury', a, b), { code: 0, stdout: `job ${a} was buried\njob ${b} was buried\n` })
  t.match(await counts('repairs'), { ready: 0, buried: 2 })
  t.match(await run('kick', 'repairs', '--count', '1'), {
    code: 0,
    stdout: '1 buried job of tube repairs is ready again\n'
  })
  t.match(await run('kick', b), { code: 4, stderr: new RegExp(`jobs kick --id ${b} `) })
  t.match(await run('kick', '--id', b), { code: 0, stdout: `job ${b} was kicked\n` })
  t.match(await run('kick', '--id', b), {
    code: 7,
    stdout: '',
    stderr: `ringmq: 1 job cannot be kicked: job ${b} is ready\n`
  })
  t.match(await run('delete', a, b, '9999'), {
    code: 7,
    stdout: `job ${a} was deleted\njob ${b} was deleted\n`,
    stderr: 'ringmq: 1 job cannot be deleted: there is no job 9999\n'
  })
})

t.test('jobs that are not shown are counted', async t => {
  for (const text of ['a', 'b', 'c']) await put('several', text)
  await put('several', 'd', '--delay', '1h')
  const peeked = await run('peek', 'several', '--count', '1', '--json')
  t.match(JSON.parse(peeked.stdout).map(({ body }: { body: string }) => body), ['a', 'd'])
  t.match(peeked.stderr, /^there are 2 more; see all with: .*jobs list several/)
  t.match(await run('peek', 'several', '--state', 'ready'), { code: 0, stderr: '' })
})

t.test('kicking a tube leaves delayed jobs alone', async t => {
  await put('reminders', 'x', '--delay', '1h')
  t.match(await run('kick', 'reminders'), { code: 0, stdout: 'tube reminders has no buried jobs\n' })
  t.match(await counts('reminders'), { ready: 0, delayed: 1 })
})

t.test('a pause ends by itself, or at once', async t => {
  await put('paused', 'x')
  t.match(await run('pause', 'paused', '5m'), {
    code: 0,
    stdout: /^tube paused is paused until \d{4}-.*Z \(in 5m\); end this with: .*jobs resume paused --broker/
  })
  t.match((await run('stats', 'paused')).stdout, /│ \d{4}-.*Z \(in .*m.*\) │/)
  t.match(await start(['reserve', 'paused', '--wait-timeout', '0']), { code: 6, stderr: 'ringmq: no job is ready\n' })
  t.match(await run('pause', 'paused', '0'), { code: 0, stdout: 'tube paused is not paused\n' })
  t.match(await counts('paused'), { ready: 1, pauseLeftMs: 0 })
  t.match(await run('pause', 'nowhere', '5m'), { code: 4, stderr: /tube nowhere has no jobs and no workers/ })
})

t.test('each line of stdin or of a file is a job, or all of it', async t => {
  const lines = await start(['put', 'lines'], { input: 'one\n\nthree' })
  t.equal(lines.code, 0, lines.stderr)
  t.match(lines.stdout.toString(), /^\d+\n\d+\n\d+\n$/)
  t.match(await start(['reserve', 'lines', '--count', '10', '--wait-timeout', '0']), {
    code: 0,
    stdout: Buffer.from('one\n\nthree\n')
  })

  const directory = t.testdir({ 'photos.txt': 'a\nb\n' })
  t.equal(
    (await start(['put', 'lines', '--file', 'photos.txt', '--json'], { cwd: directory })).stdout.toString().split('\n')
      .map(line => line === '' ? 'end' : JSON.parse(line).isNew).join(),
    'true,true,end'
  )
  const bytes = Buffer.from([0, 255, 10, 13, 10])
  const id = (await start(['put', 'bytes', '--whole'], { input: bytes })).stdout.toString().trim()
  t.equal(JSON.parse((await run('peek', id, '--json')).stdout).bodyBase64, bytes.toString('base64'))
  t.match((await run('peek', id)).stdout, /\n {2}\(no text; see it with --json\)\n$/)
})

t.test('a file from a Windows editor gives the same jobs', async t => {
  const folder = t.testdir({ 'notepad.txt': '\uFEFFa\r\n\r\nb\rc\r\n\r\n' })
  t.match(await run('put', 'notepad', '--file', `${folder}/notepad.txt`), { code: 0, stderr: /^$/ })
  t.equal((await run('reserve', 'notepad', '--count', '10', '--wait-timeout', '0')).stdout, 'a\n\nb\rc\n')
})

t.test('a job with an idempotency key is put once', async t => {
  const order = ['orders', 'x', '--idempotency-key', 'order 17', '--keep', '1h']
  const id = await put(...order)
  t.match(await run('put', ...order), {
    code: 0,
    stdout: `${id}\n`,
    stderr: `job ${id} already has the idempotency key order 17; no new job was put\n`
  })
  t.match(await run('put', ...order, '--json'), {
    code: 0,
    stdout: `{"id":${id},"isNew":false}\n`,
    stderr: ''
  })
})

t.test('a worker in a script keeps its job, and says what became of it', async t => {
  const id = await put('scripts', 'x')
  const job = JSON.parse((await start(['reserve', 'scripts', '--then', 'keep', '--json'])).stdout.toString())
  t.match(job, { id: Number(id), tube: 'scripts', attempts: 1, body: 'x' })
  const token = ['--token', String(job.token)]
  t.match(await run('delete', id), {
    code: 7,
    stderr: new RegExp(`1 job cannot be deleted: job ${id} is reserved by a worker for another \\d+`)
  })
  t.match(await run('touch', id, ...token), { code: 0, stdout: `job ${id} was touched\n` })
  t.match(await run('release', id, ...token, '--delay', '1m'), { code: 0, stdout: `job ${id} was released\n` })
  t.match(await counts('scripts'), { ready: 0, delayed: 1, reserved: 0 })
  t.match(await run('touch', id, ...token), {
    code: 7,
    stderr: new RegExp(`job ${id} is delayed, not reserved`)
  })
})

t.test('what becomes of a job that is printed', async t => {
  const id = await put('outcomes', 'x')
  const reserve = async (then: string): Promise<Run> => await start(['reserve', 'empty', 'outcomes', '--then', then])
  t.match(await reserve('release'), { code: 0, stdout: Buffer.from('x\n') })
  t.match(await counts('outcomes'), { ready: 1 })
  t.match(await reserve('bury'), { code: 0, stdout: Buffer.from('x\n') })
  t.match(await counts('outcomes'), { buried: 1 })
  await run('kick', 'outcomes')
  t.match(await reserve('keep'), {
    code: 0,
    stdout: Buffer.from('x\n'),
    stderr: new RegExp(`^when this is done: .*jobs delete ${id} --token \\d+ --broker`)
  })
  t.match(await counts('outcomes'), { reserved: 1 })
})

t.test('a worker that is stopped while it waits leaves no job reserved', async t => {
  const waiting = startRingmq(['jobs', 'reserve', 'quiet', ...to])
  while (!(await run('stats', 'quiet', '--json')).stdout.includes('"waiting": 1')) {
    t.equal(waiting.child.exitCode, null, waiting.stderr())
  }
  t.equal(await waiting.end('SIGINT'), 130)
  t.equal(waiting.stderr(), 'ringmq: stopped\n')
  await put('quiet', 'x')
  t.match(await counts('quiet'), { ready: 1, reserved: 0, waiting: 0 })
})

t.test('a job that nobody could read is given back', async t => {
  // More than a pipe holds.
  await put('unread', 'x'.repeat(200_000))
  t.equal((await start(['reserve', 'unread'], { script: '"$0" "$@" | true' })).code, 0)
  t.match(await counts('unread'), { ready: 1, reserved: 0 })
})

t.test('wrong words are explained', async t => {
  const cases: ReadonlyArray<[args: string[], stderr: RegExp, code?: number]> = [
    [['put', 'x', 'text', '--file', 'y'], /a text as an argument cannot be combined with --file or --whole/],
    [['put', 'x', '--idempotency-key', 'y'], /--idempotency-key is for one job/],
    [
      ['put', 'x', 'text', '--priority', '-1'],
      /--priority: "-1" is not allowed; allowed: a whole number from 0 to 4294967295/
    ],
    [['put', 'x', 'text', '--delay', '5'], /--delay: "5" is not allowed; allowed: a duration/],
    [['put', 'x', 'text', '--ttr', '0'], /--ttr: "0" is not allowed; allowed: a duration from 1ms to 3650d/],
    [['put', 'x', 'text', '--delay', '3651d'], /--delay: "3651d" is not allowed; allowed: a duration from 0 to 3650d/],
    [
      ['put', 'x', 'text', '--idempotency-key', 'ä'.repeat(128), '--keep', '0'],
      /--idempotency-key: ".*" is not allowed; allowed: a text of 1 to 255 bytes/
    ],
    [['put', '', 'text'], /"" is not a valid tube name; allowed: 1 to 200 bytes/],
    [['reserve', 'x', 'ä'.repeat(101)], /is not a valid tube name/],
    [['put', 'x', '--file', 'nowhere'], /cannot read nowhere/, 1],
    [['reserve', 'x', '--then', 'forget'], /--then: "forget" is not allowed; allowed: delete, bury, release, keep/],
    [['reserve', 'x', '--then', 'release', '--count', '2'], /the same job would come again/],
    [
      ['peek', 'x', '--state', 'lost'],
      /--state: "lost" is not allowed; allowed: delayed, blocked, ready, reserved, buried/
    ],
    [['wait', '17', '--require-result'], /--require-result was removed, .* leave it out/],
    [['delete', 'x'], /"x" is not a job id like 17/],
    [['release', '17'], /this needs the token of the reservation; use --token TOKEN/],
    [['touch', '17', '--token', 'x'], /--token: "x" is not allowed/],
    [['pause', 'x', 'long'], /duration: "long" is not allowed/]
  ]
  for (const [args, stderr, code = 2] of cases) {
    t.match(await run(...args), { code, stdout: '', stderr }, args.join(' '))
  }
  for (const args of [['put'], ['reserve'], ['peek'], ['kick'], ['delete'], ['pause']]) {
    t.equal((await run(...args)).code, 2, args.join(' '))
  }
  t.equal(
    (await run('stats', '--jsno')).stderr,
    "ringmq: unknown option '--jsno' (Did you mean --json?); use --help for usage\n"
  )
})

t.test('text of users stays text', async t => {
  const id = await put('a\nb', '\x1b[31m')
  t.match(await run('stats'), { stdout: /│ a\\u\{a\}b +│/ })
  t.match(await run('peek', id), { stdout: /tube a\\u\{a\}b .*\n {2}\\u\{1b\}\[31m\n$/ })
  t.match(await run('peek', 'a\nb'), { stdout: /│ \\u\{1b\}\[31m │/ })
})

t.test('a script puts a flow, works on it and waits for its result', async t => {
  const children = [{ tube: 'resize', body: 'cat', key: 'anna' }]
  const flow = JSON.stringify({ tube: 'zip', body: { album: 7 }, keep: '1h', children })
  const folder = t.testdir({
    'windows.json': Buffer.from(`\uFEFF${flow}\r\n`, 'utf16le'),
    'misspelt.json': JSON.stringify({ tube: 'unput', children: [{ tube: 'unput', prority: 1 }] }),
    'topic.json': JSON.stringify({ topic: 'unput' }),
    'long.json': JSON.stringify({ tube: 'unput', children: [{ tube: 'unput', keep: '31d' }] })
  })
  t.match(await run('put-flow', `${folder}/misspelt.json`), {
    code: 2,
    stderr: /children\[0\]\.prority .* mean priority/
  })
  t.match(await run('put-flow', `${folder}/long.json`), { code: 2, stderr: /children\[0\]\.keep: "31d" .* to 30d/ })
  t.match(await run('put-flow', `${folder}/topic.json`), { code: 2, stderr: /the fields are tube, body/ })
  t.match(await run('stats', 'unput'), { code: 4 })
  const id = (await run('put-flow', `${folder}/windows.json`)).stdout.trim()
  t.match((await run('stats', 'zip')).stdout, /│ buried │ blocked │ waiting │/)
  t.match(await run('wait', id, '--wait-timeout', '1ms'), { code: 6, stderr: `ringmq: job ${id} is still blocked\n` })

  await run('reserve', 'resize', '--then', 'bury', '--error', 'too\ndark')
  t.match(await run('wait', id), { code: 7, stderr: /waits for a buried descendant \(too.+dark\)/ })
  t.match((await run('peek', 'resize')).stdout, /│ buried .* anna .* cat +│ too\\u{a}dark │/)
  await run('kick', 'resize')
  const child = JSON.parse((await run('reserve', 'resize', '--then', 'keep', '--json')).stdout)
  const reservation = [String(child.id), '--token', String(child.token)]
  await run('touch', ...reservation, '--progress', '50 %')
  t.match(
    (await run('peek', String(child.id))).stdout,
    /parent \d+ .*\nerror: too.+dark\nprogress: 50 %\n {2}cat\n$/
  )
  t.match(await run('delete', String(child.id), '--result', 'x'), { code: 2, stderr: /needs the token/ })
  await run('delete', ...reservation, '--result', 'small cat')
  t.match((await run('peek', id)).stdout, /│ resize │ done +│ small cat │/)

  t.match(await run('reserve', 'zip', '--result', 'album.zip'), { stdout: '{"album":7}\n' })
  t.same(await run('wait', id), { code: 0, stdout: 'album.zip\n', stderr: '' })
  t.match(JSON.parse((await run('peek', id, '--json')).stdout), { state: 'done', result: 'album.zip' })
  t.match(await run('bury', id), { code: 7, stderr: /has already completed/ })
  t.match(await run('wait', id, '99999'), {
    code: 4,
    stdout: 'album.zip\n\n',
    stderr: /no job 99999: .* deleted, .* --keep/
  })
})

t.test('a failed flow points to its buried job', async t => {
  const flow = {
    tube: 'top',
    keep: '1h',
    children: [{ tube: 'middle' }, { tube: 'middle', children: [{ tube: 'leaf' }] }]
  }
  const id = (await run('put-flow', `${t.testdir({ 'flow.json': JSON.stringify(flow) })}/flow.json`)).stdout.trim()
  const leaf = JSON.parse((await run('reserve', 'leaf', '--then', 'bury', '--json')).stdout).id
  const stderr = new RegExp(`job ${leaf} of tube leaf is buried, .*jobs kick --id ${leaf} `)
  t.match(await run('wait', id), { code: 7, stderr })
  t.match(await run('kick', '--id', id), { code: 7, stderr })
  t.match(await run('kick', 'top'), { code: 0, stderr })
})

t.test('a wait outlasts an outage, but does not begin without a broker', async t => {
  const dataDir = await temporaryFolder(t)
  const first = await openBroker(t, { dataDir })
  const { address, port } = first
  const runThere = async (...args: string[]): Promise<Output> =>
    await runHere(t, ['jobs', ...args, '--broker', address])
  const id = (await runThere('put', 'slow', 'x', '--keep', '1h')).stdout.trim()
  const waiting = startRingmq(['jobs', 'wait', id, '--timeout', '3s', '--broker', address])
  t.teardown(async () => await waiting.end('SIGTERM'))
  const metrics = async (): Promise<string> => await (await fetch(`http://${address}/metrics`)).text()
  await until(async () => /jobWait"[^\n]* [1-9]/i.test(await metrics()), 'the command waits')
  await first.close()
  t.match(await runThere('wait', id, '--timeout', '1s'), { code: 5 })
  await until(() => waiting.stderr() !== '', 'the requests of the command have timed out')
  t.match(waiting.stderr(), /still waiting/)
  await openBroker(t, { dataDir, port })
  await runThere('reserve', 'slow', '--result', 'late')
  await waiting.until(/late/)
})

t.test('limits are changed one by one, and stats names the one that holds jobs back', async t => {
  await run('limit', 'mail', '--rate', '100/s', '--key-concurrency', '1')
  t.match(await run('limit', 'mail', '--attempts', '3'), {
    stdout: 'tube mail is limited to: key concurrency 1, rate 100/1s, attempts 3\n'
  })
  t.match(await run('limit', 'mail', '--rate', '5/25h'), { code: 2, stderr: /up to a day/ })
  t.match(await run('limit', 'mail', '--rate', '0', '--burst', '5'), { code: 2, stderr: /--burst needs --rate/ })
  t.match(await run('limit', 'mail', '--attempts', '65536'), { code: 2, stderr: /--attempts.* up to 65535/ })
  await run('limit', 'mail', '--rate', '0')
  for (const body of ['a', 'b']) await put('mail', body, '--key', 'anna')
  await run('reserve', 'mail', '--then', 'keep')
  t.match(
    (await run('stats', 'mail')).stdout,
    /│ key concurrency 1, attempts 3 │ key concurrency │[^]*│ anna │ 1 +│ 1 +│/
  )
  t.match(await run('limit', 'mail', '--clear'), { stdout: 'tube mail has no limits\n' })
  t.match(await counts('mail'), { limits: null, heldBy: null })
})

t.test('a key gets a rate and a hold', async t => {
  const limit = async (...flags: string[]) => await run('limit', 'keyed', ...flags)
  t.match(await limit('--key-burst', '2'), { stderr: /--key-burst needs --key-rate/ })
  t.match(await limit('--key-rate', '1/2m'), { stdout: /limited to: key rate 1\/2m\n/ })
  for (const rate of ['5', '1/2d']) {
    t.match(await limit('--key-rate', rate), { code: 2, stderr: /jobs per period of up to a day/ })
  }
  await limit('--key-rate', '1/1m')
  await limit('--key-burst', '2')
  t.match(await limit('--attempts', '3'), { stdout: /limited to: key rate 1\/1m, key burst 2, attempts 3\n/ })
  t.match(await limit('--key-rate', '0'), { stdout: /limited to: attempts 3\n/ })
  for (const body of ['a', 'b']) await put('keyed', body, '--key', 'anna')
  const { id, token } = JSON.parse((await run('reserve', 'keyed', '--then', 'keep', '--json')).stdout)
  const release = ['release', String(id), '--token', String(token), '--hold-key']
  t.match(await run(...release), { stderr: /--hold-key needs --delay/ })
  await run(...release, '--delay', '1h')
  t.match(await run('stats', 'keyed'), { stdout: /│ key hold / })
  for (const tubes of [['keyed'], ['unused', 'keyed']]) {
    t.match(await run('reserve', ...tubes, '--wait-timeout', '0'), {
      code: 6,
      stderr: /the ready jobs of tube keyed wait because a postponed job holds their key/
    })
  }
  t.match(await run('reserve', 'unused', 'unused-too', '--wait-timeout', '0'), { stderr: 'ringmq: no job is ready\n' })

  const holdsKey = async (job: unknown) => JSON.parse((await run('peek', String(job), '--json')).stdout).holdsKey
  t.match(await run('peek', 'keyed', '--state', 'delayed'), { stdout: /│ delayed for [^│]+, holds its key │/ })
  t.equal(await holdsKey(id), true)
  const later = await put('keyed', 'c', '--key', 'anna', '--delay', '1h')
  t.equal(await holdsKey(later), undefined, 'a delay alone holds nothing')
  await run('kick', '--id', String(id), String(later))
  t.equal(await holdsKey(id), undefined, 'a kick ends the hold')
})

t.test('a change of one limit keeps what another operator has changed since the command read the limits', async t => {
  const { setLimits } = JobClient.prototype
  const other = { concurrency: 7, rate: 10, perMs: 1000 }
  await run('limit', 'shared', '--concurrency', '2', '--key-concurrency', '1')
  t.capture(JobClient.prototype, 'setLimits', async function (this: JobClient, tube, limits) {
    await setLimits.call(this, tube, other)
    await setLimits.call(this, tube, limits)
  })
  t.same(
    JSON.parse((await run('limit', 'shared', '--attempts', '3', '--json')).stdout),
    { tube: 'shared', ...other, keyConcurrency: 0, burst: 0, attemptsMax: 3, isStrict: true }
  )
  t.match(await run('limit', 'shared', '--clear', '--attempts', '4'), { stdout: /limited to: attempts 4\n/ })
})
