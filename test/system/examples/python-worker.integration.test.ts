/** The Python worker shares flows with tasks in Node.js. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { BrokerStorage, JobQueue, Task } from '../../../src/jobs/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { follow, type Running } from '../../cli/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { openSecuredBroker, securityFolder } from '../../security/kit.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'

const skip = spawnSync('python3', ['--version']).status !== 0 && 'python3 is not installed'

function start (t: Test, tube: string, address: string, login: Record<string, string> = {}): Running {
  // Without the module `site`, only the standard library can be imported.
  const args = ['-S', join(import.meta.dirname, '../../../examples/python/worker.py'), tube]
  const worker = follow(spawn('python3', args, { env: { PATH: process.env.PATH, RINGMQ_BROKER: address, ...login } }))
  t.teardown(async () => await worker.end('SIGKILL'))
  return worker
}

t.test('the Python worker', { skip }, async t => {
  const { address } = await openBroker(t, { httpConsole: 'auto' })
  await using queue = await new JobQueue({ storage: new BrokerStorage({ brokers: address }) }).start()
  const [counter, adder] = [start(t, 'count', address), start(t, 'total', address)]
  const count = new Task<{ text?: string }, number>(queue, { topic: 'count' })
  const total = new Task<null, number>(queue, { topic: 'total' })
  const double = new Task<null, number>(queue, {
    topic: 'double',
    handler: async (_value, { results }) => 2 * (await results<number>())[0]!
  })
  double.start()

  await t.test('is the child and the parent of a job in Node.js', async t => {
    const doubled = double.child(null, { children: [count.child({ text: 'grüß dich\nAnna' })] })
    const id = await total.putFlow(null, { keep: '1h', children: [doubled, count.child({ text: 'hello' })] })
    t.has(await total.waitFor(id), { state: 'done', result: 7 })
  })

  await t.test('touches its job, and stops when the flow is cancelled', async t => {
    const id = await total.putFlow(null, { children: [count.child({ text: 'word\n'.repeat(10_000) })] })
    const [child] = await queue.children(id)
    await until(async () => (await queue.status(child!.id)).progress !== undefined)
    await total.cancel(id)
    t.match(await counter.until(/\n/), new RegExp(`job ${child!.id}\\b.* was cancelled`))
  })

  await t.test('takes no failed child for a result, and reports its stack trace', async t => {
    const id = await total.putFlow(null, { keep: '1h', onChildFailure: 'run', children: [count.child({})] })
    t.match(await total.waitFor(id), { state: 'buried', error: /the result of child \d+ is missing/ })
    t.match(await queue.peek(id), { attempts: 3, stack: /^Traceback[^]* in total\n/ })
  })

  t.same(await Promise.all([counter.end('SIGTERM'), adder.end('SIGTERM')]), [0, 0])
  t.equal(counter.stderr() + adder.stderr(), '')
})

t.test('the Python worker on a secured broker', { skip }, async t => {
  const port = await freePort()
  const address = `127.0.0.1:${port}`
  const folder = await securityFolder(t, [address])
  await openSecuredBroker(t, folder, { port, threads: 1, logDir: join(folder.dir, 'logs'), httpConsole: 'auto' })
  const run = async (line: string) => await runHere(t, [...line.split(' '), '--profile', folder.paths.profile])
  const login = { BROKER_CA: folder.paths.ca, BROKER_USER: 'counter', BROKER_PASSWORD: 'a long pass word' }
  const passwordFile = join(folder.dir, 'counter.password')
  writeFileSync(passwordFile, login.BROKER_PASSWORD)
  await run(`user add counter --password-file ${passwordFile}`)
  await run('acl grant --user counter --role worker --tube count')

  start(t, 'count', address, login)
  const { id } = JSON.parse((await run('jobs put count {"text":"hello"} --keep 1h --json')).stdout)
  t.has(await run(`jobs wait ${id}`), { code: 0, stdout: '1\n' })

  t.match(await start(t, 'count', address).until(/\n/), /if it is secured, set BROKER_CA/)

  await t.test('ends if its settings are wrong', async t => {
    const other = await securityFolder(t, [address])
    const cases: Array<[Record<string, string>, RegExp]> = [
      [{ ...login, BROKER_CA: other.paths.ca }, /check BROKER_CA/],
      [{ ...login, BROKER_PASSWORD: 'wrong' }, /RuntimeError: /]
    ]
    for (const [settings, message] of cases) {
      const worker = start(t, 'count', address, settings)
      t.same(await once(worker.child, 'close'), [1, null])
      t.match(worker.stderr(), message)
    }
  })
})
