/** The Python worker shares flows with tasks in Node.js. */
import { spawn, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import t from 'tap'
import { BrokerStorage, JobQueue, Task } from '../../../src/jobs/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { follow, type Running } from '../../cli/kit.ts'
import { until } from '../../support/until.ts'

const skip = spawnSync('python3', ['--version']).status !== 0 && 'python3 is not installed'

t.test('the Python worker', { skip }, async t => {
  const { address } = await openBroker(t, { httpConsole: 'auto' })
  await using queue = await new JobQueue({ storage: new BrokerStorage({ brokers: address }) }).start()
  function start (tube: string): Running {
    // Without the module `site`, only the standard library can be imported.
    const args = ['-S', join(import.meta.dirname, '../../../examples/python/worker.py'), tube]
    const worker = follow(spawn('python3', args, { env: { PATH: process.env.PATH, RINGMQ_BROKER: address } }))
    t.teardown(async () => await worker.end('SIGKILL'))
    return worker
  }
  const [counter, adder] = [start('count'), start('total')]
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
    const id = await total.putFlow(null, { onChildFailure: 'run', children: [count.child({})] })
    t.match(await total.waitFor(id), { state: 'buried', error: /the result of child \d+ is missing/ })
    t.match(await queue.peek(id), { attempts: 3, stack: /^Traceback[^]* in total\n/ })
  })

  t.same(await Promise.all([counter.end('SIGTERM'), adder.end('SIGTERM')]), [0, 0])
  t.equal(counter.stderr() + adder.stderr(), '')
})
