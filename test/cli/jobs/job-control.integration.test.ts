/** Tests the commands that cancel, find, debounce, search and pause, against a running broker. */
import { once } from 'node:events'
import t from 'tap'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { clusterAt } from '../../../src/client/cluster/cluster-options.ts'
import { JobClient } from '../../../src/client/jobs/job-client.ts'
import { BrokerStorage, JobQueue } from '../../../src/jobs/index.ts'
import { jobBounds } from '../../../src/protocol/domain/job-bounds.ts'
import { openBroker } from '../../broker/kit.ts'
import { override } from '../../support/override.ts'
import { until } from '../../support/until.ts'
import { type Output, runHere } from '../in-process.ts'
import { startRingmq } from '../kit.ts'

const { address } = await openBroker(t)
const cluster = new Cluster(clusterAt({ brokers: address }))
t.teardown(() => cluster.close())
const client = new JobClient(cluster)
/** The words of `line` are separated by spaces, and those in `more` may contain them. */
const run = async (line: string, ...more: string[]): Promise<Output> =>
  await runHere(t, ['jobs', ...line.split(' '), ...more, '--broker', address])
const json = async (line: string, ...more: string[]): Promise<any> =>
  JSON.parse((await run(line, ...more, '--json')).stdout)

t.test('a running job is cancelled, and its worker is told', async t => {
  for (const keep of ['0', '1h']) {
    await run(`put films cut --keep ${keep}`)
    const { id, token } = await json('reserve films --then keep')
    t.match(await run(`delete ${id}`), { code: 7, stderr: `jobs cancel ${id} --broker` })
    t.same(await run(`cancel ${id}`), { code: 0, stdout: `job ${id} was cancelled\n`, stderr: '' })
    for (const command of ['touch', 'delete', 'release', 'bury']) {
      t.match(await run(`${command} ${id} --token ${token}`), { code: 7, stderr: /(was|been) cancelled/ })
    }
    t.match(
      await run(`cancel ${id}`),
      keep === '0' ? { code: 4, stderr: /no job/ } : { code: 7, stderr: /already ended/ }
    )
  }
})

t.test('reserve tells of a cancellation while its output was being read', async t => {
  // The body is larger than what a pipe holds.
  const { id } = await json('put piped --keep 1h', 'x'.repeat(1_000_000))
  const { child, stderr } = startRingmq(['jobs', 'reserve', 'piped', '--broker', address])
  child.stdout!.pause()
  await until(() => child.stdout!.readableLength > 0)
  await client.cancel(id)
  child.stdout!.resume()
  t.equal((await once(child, 'close'))[0], 7)
  t.match(stderr(), /cancelled; the outcome of these jobs was discarded/)
})

t.test('an idempotency key finds and cancels its job', async t => {
  const { id } = await json('put 2026 hello --idempotency-key anna --keep 0')
  t.has(await json('peek 2026 --idempotency-key anna'), { id, body: 'hello' })
  t.same(await json('cancel 2026 --idempotency-key anna'), [{ id, cancelled: true }])
  t.match(await run('cancel 2026 --idempotency-key anna'), { code: 4, stderr: /no job with the idempotency key anna/ })
})

t.test('a tube is emptied, except for its running jobs', async t => {
  for (const flags of ['--delay 1h', '--delay 0', '--delay 0', '--delay 0']) await run(`put junk old ${flags}`)
  await run('reserve junk --then keep')
  await run('reserve junk --then bury')
  t.match(await run('empty junk --state reserved'), { code: 2, stderr: /ready, delayed, blocked, buried/ })
  t.same(await run('empty junk --state buried'), {
    code: 0,
    stdout: '1 buried job of tube junk was removed\n',
    stderr: ''
  })
  t.same(await json('empty junk'), { tube: 'junk', removed: 2 })
  t.match(await client.tubes('junk'), [{ reserved: 1, ready: 0, delayed: 0, buried: 0 }])
})

t.test('the leader changes a job only from the given state', async t => {
  const { id } = await json('put states new')
  t.match(await client.finish([{ id, token: 0, to: 'deleted', from: 'buried' }]), [{ isDone: false }])
  t.match(await client.finish([{ id, token: 0, to: 'deleted', from: 'ready' }]), [{ isDone: true }])
})

t.test('a debounced put replaces the waiting job, and waits for the running one', async t => {
  for (const body of ['a', 'b']) await run(`put index ${body} --debounce-id page`)
  t.has(await json('reserve index --then keep'), { body: 'b' })
  const { id } = await json('put index c --debounce-id page')
  t.match((await run(`peek ${id}`)).stdout, /blocked by a running job .* debounce id page/)
})

t.test('a failed flow is listed, and expires if it has keepFailed', async t => {
  const flow = { tube: 'root', keep: '1h', children: [{ tube: 'leaf' }] }
  const folder = t.testdir({ stays: JSON.stringify(flow), expires: JSON.stringify({ ...flow, keepFailed: '1ms' }) })
  const [stays, expires] = [await json('put-flow', `${folder}/stays`), await json('put-flow', `${folder}/expires`)]
  await run('reserve leaf --count 2 --then bury')
  await until(async () => (await json(`peek ${expires.id}`)).state === 'cancelled')
  t.same((await json('peek root --state failed')).map(({ id }: any) => id), [stays.id])
})

t.test('a pause lasts until the tube is resumed', async t => {
  t.match(await run('pause night'), { code: 4, stdout: /^$/, stderr: /tube night has no jobs .* use --force/ })
  t.match(await run('pause night --force'), {
    code: 0,
    stdout: /paused until further notice; .*jobs resume night/,
    stderr: /^$/
  })
  await run('put night x')
  t.match((await run('stats night')).stdout, /│ further notice +│/)
  t.equal((await run('reserve night --wait-timeout 0')).code, 6)
  await run('resume night')
  t.equal((await run('reserve night --wait-timeout 0')).stdout, 'x\n')
})

t.test('a search reads bodies and errors, and peek shows the stack trace', async t => {
  const lines = Array.from({ length: 2500 }, (_, number) => `User-${number}.`).join('\n')
  await run('put mail --file', `${t.testdir({ lines })}/lines`)
  const stack = 'Error: refused\r\n\tat send\n'
  const { id } = await json('reserve mail --then bury --error refused --stack', stack)
  const found = async (words: string): Promise<string[]> =>
    (await json(`search mail ${words}`)).map(({ body }: any) => body)
  t.same(await found('user-2499.'), ['User-2499.'])
  t.same([await found('REFUSED'), await found('user --state buried')], [['User-0.'], ['User-0.']])
  t.equal((await found('user --count 3')).length, 3)
  t.match(await run('search mail user'), { code: 0, stderr: /more jobs may match/ })
  t.match(await run('search mail nobody'), { code: 0, stdout: /^no unfinished job/ })
  t.match((await run(`peek ${id}`)).stdout, 'error: refused\n  | Error: refused\n  |     at send\n  User-0.\n')
  t.has(await json(`peek ${id}`), { stack })
})

t.test('a new rate is strict, and a stored one keeps its burst', async t => {
  await client.setLimits('slow', { rate: 5, perMs: 1000, isStrict: false })
  const limitsAfter = async (flags: string): Promise<object> => {
    await run(`limit slow ${flags}`)
    return await json('limit slow')
  }
  t.has(await limitsAfter('--concurrency 2'), { concurrency: 2, rate: 5, isStrict: false })
  t.has(await limitsAfter('--rate 1/1d'), { perMs: 86_400_000, isStrict: true })
  t.has(await limitsAfter('--attempts 2'), { attemptsMax: 2, isStrict: true })
  t.has(await limitsAfter('--burst 3'), { burst: 3, isStrict: false })
  t.has(await limitsAfter('--burst 0'), { isStrict: true })
})

t.test('a lost result is not shown as an empty one', async t => {
  await run('put large x --keep 1h')
  const { id, token } = await json('reserve large --then keep')
  await client.finish([{ id, token, to: 'deleted', resultDropped: true }])
  t.match(await run(`wait ${id}`), { code: 4, stderr: /could not be stored/ })
  t.match((await run('peek large --state done')).stdout, '(dropped)')
  const { result, isResultDropped } = await json(`peek ${id}`)
  t.strictSame([result, isResultDropped], [undefined, true])

  await run('put unkept x')
  t.match(await run('reserve unkept --result y'), { code: 0, stderr: /not stored, .* without --keep/ })
})

t.test('a wait for a job without --keep fails before and after its end', async t => {
  const { id } = await json('put forgotten x')
  t.match(await run(`wait ${id}`), { code: 4, stderr: /without --keep/ })
  await run('reserve forgotten')
  t.match(await run(`wait ${id}`), { code: 4, stderr: /without --keep/ })
})

t.test('an idempotency key lasts as long as --keep says, or until its job is deleted', async t => {
  t.match(await run('put once a --idempotency-key k'), { code: 2, stderr: /--idempotency-key needs --keep/ })
  for (const keep of ['0', '1h']) {
    const put = `put once a --idempotency-key k --keep ${keep}`
    t.has(await json(put), { isNew: true })
    t.match(await run(put.replace(' a ', ' b ')), { code: 7, stderr: /another value.* no job is stored/ })
    await run('reserve once')
  }
  const { id, isNew } = await json('put once a --idempotency-key k --keep 1h')
  t.equal(isNew, false)
  t.match(await run(`delete ${id}`), { code: 0, stdout: `job ${id} was deleted` })
  t.has(await json('put once b --idempotency-key k --keep 1h'), { isNew: true })
})

t.test('the commands show the record of the library, and select jobs by state and key', async t => {
  const queue = await new JobQueue({ storage: new BrokerStorage({ brokers: address }) }).start()
  t.teardown(async () => await queue.close())
  const listed = async (flags: string): Promise<any[]> =>
    (await run(`list tenants ${flags} --json`)).stdout.split('\n').slice(0, -1).map(line => JSON.parse(line))
  const put = async (flags: string): Promise<number> => (await json(`put tenants ${flags} --keep 1h`)).id
  const done = await put('a --key anna --idempotency-key first')
  const buried = await put('b --key anna --retries 0 --back-off 5s')
  const [cancelled, delayed] = [await put('c --key anna'), await put('d --key anna --delay 1h')]
  await run('reserve tenants --result sent')
  t.has(await json('reserve tenants --then bury --error full'), { id: buried, retries: 0, backOffMs: 5000 })
  await run(`cancel ${cancelled}`)
  const others = 1500
  await run('put tenants --key ben --file', `${t.testdir({ lines: 'x\n'.repeat(others) })}/lines`)

  for (const [state, id] of Object.entries({ done, buried, failed: buried, cancelled, delayed })) {
    const { body, result, ...record } = (await queue.get(id))!
    const shown = { ...record, body: String(body), ...result && { result: String(result) } }
    t.hasStrict(await json(`peek ${id}`), shown, state)
    t.hasStrict(await json(`peek tenants --state ${state}`), [shown], state)
    t.hasStrict(await listed(`--state ${state} --key anna`), [shown], state)
  }
  t.match(await json(`peek ${done}`), { body: 'a', result: 'sent', putMs: Number, startMs: Number, endMs: Number })
  t.equal(new Set((await listed('--key ben')).map(({ id }) => id)).size, others)
  t.same((await listed('--count 2')).map(({ id }) => id), [done, buried])
  const counts = { delayed: 1, buried: 1, failed: 1, done: 1, cancelled: 1 }
  t.has(await json('stats tenants --key anna'), { ...counts, ready: 0 })
  t.has(await json('stats tenants'), { ...counts, ready: others })
  t.equal((await run('empty tenants --key', '')).code, 2)
  t.has(await json('empty tenants --key anna'), { removed: 2 })
  t.has(await json('stats tenants'), { ready: others, delayed: 0, failed: 0 })
})

t.test('a put that fails halfway names the lines that are stored', async t => {
  // The last line spans several reads of the file.
  override<{ bodyBytesMax: number }>(t, jobBounds, { bodyBytesMax: 2 ** 20 })
  const lines = `a\nb\n${'x'.repeat(2 * jobBounds.bodyBytesMax)}`
  const { stdout, stderr } = await run('put half --file', `${t.testdir({ lines })}/lines`)
  t.match(stderr, /; 2 jobs are stored \(lines 1 to 2\)\n$/)
  t.equal((await json('peek half')).map(({ id }: any) => `${id}\n`).join(''), stdout)
})

t.test('a job with --keep-failed 0 ends when it is buried', async t => {
  const { id } = await json('put brief a --keep-failed 0 --keep 1h')
  await run('reserve brief --then bury')
  await until(async () => (await json(`peek ${id}`)).state === 'cancelled')
  t.has(await json('stats brief'), { failed: 0 })
})

t.test('wrong words are explained', async t => {
  const cases = {
    'put x a --idempotency-key a --debounce-id a': /use one of them/,
    'put x --debounce-id a': /--debounce-id is for one job/,
    'put x a --retries many': /--retries: .* from 0 to 1000/,
    'cancel emails': /not a job id/,
    'cancel a b --idempotency-key c': /exactly one tube/,
    'search x a --state over': /--state: "over" is not allowed/,
    'bury 1 --stack a': /--stack needs --error/
  }
  for (const [line, stderr] of Object.entries(cases)) t.match(await run(line), { code: 2, stderr }, line)
})
