/** Tests the commands that cancel, find, debounce, search and pause, against a running broker. */
import { once } from 'node:events'
import t from 'tap'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { clusterAt } from '../../../src/client/cluster/cluster-options.ts'
import { JobClient } from '../../../src/client/jobs/job-client.ts'
import { openBroker } from '../../broker/kit.ts'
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
  const { id } = await json('put 2026 hello --idempotency-key anna')
  t.has(await json('peek 2026 --idempotency-key anna'), { id, body: 'hello' })
  t.same(await json('cancel 2026 --idempotency-key anna'), [{ id, cancelled: true }])
  t.match(await run('cancel 2026 --idempotency-key anna'), { code: 4, stderr: /no job with the idempotency key anna/ })
})

t.test('a tube is emptied, except for its running jobs', async t => {
  for (const flags of ['--delay 1h', '--delay 0', '--delay 0', '--delay 0']) await run(`put junk old ${flags}`)
  await run('reserve junk --then keep')
  await run('reserve junk --then bury')
  t.match(await run('empty junk --state reserved'), { code: 2, stderr: /ready, delayed, blocked or buried/ })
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
  await until(async () => (await json(`peek ${expires.id}`)).outcome === 'cancelled')
  t.same((await json('peek root --state failed')).map(({ id }: any) => id), [stays.id])
})

t.test('a pause lasts until the tube is resumed', async t => {
  t.match(await run('pause night'), {
    code: 0,
    stdout: /paused until further notice; .*jobs resume night/,
    stderr: /check its name/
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
  t.match((await run(`peek ${id}`)).stdout, 'last error: refused\n  | Error: refused\n  |     at send\n  User-0.\n')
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
  t.match(await run(`wait ${id}`), { code: 0, stderr: /could not be stored/ })
  t.match(await run(`wait ${id} --require-result`), { code: 4, stderr: /could not be stored/ })
  t.match((await run('peek large --state done')).stdout, '(dropped)')
  const { result, resultDropped } = await json(`peek ${id}`)
  t.strictSame([result, resultDropped], [undefined, true])

  await run('put unkept x')
  t.match(await run('reserve unkept --result y'), { code: 0, stderr: /not stored, .* without --keep/ })
  await run('put unkept x')
  const unkept = await json('reserve unkept --then keep')
  // The outcome is the same whether the wait begins before or after the job ends.
  const waiting = run(`wait ${unkept.id} --require-result`)
  await client.finish([{ id: unkept.id, token: unkept.token, to: 'deleted', value: Buffer.from('y') }])
  t.match(await waiting, { code: 4, stderr: /--keep/ })
})

t.test('wrong words are explained', async t => {
  const cases = {
    'put x a --idempotency-key a --debounce-id a': /use one of them/,
    'put x --debounce-id a': /--debounce-id is for one job/,
    'put x a --keep-failed 0': /--keep-failed: .* from 1ms to 365d/,
    'cancel emails': /not a job id/,
    'cancel a b --idempotency-key c': /exactly one tube/,
    'search x a --state done': /--state: "done" is not allowed/,
    'bury 1 --stack a': /--stack needs --error/
  }
  for (const [line, stderr] of Object.entries(cases)) t.match(await run(line), { code: 2, stderr }, line)
})
