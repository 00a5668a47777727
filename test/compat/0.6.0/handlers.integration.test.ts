/**
 * Programs written against 97297724 that depend on its handlers' signals, its stop and the type of a task's options.
 * They pass with the release's sources, and must go on compiling and passing as they stand: do not adapt them.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { RingMQ, startBroker } from '../../../src/index.ts'
import { type JobContext, Task } from '../../../src/jobs/index.ts'
import { until } from '../../support/until.ts'

const broker = await startBroker({ dataDir: 'memory', port: 0, threads: 1, loggingLevel: 'fatal' })
t.teardown(async () => await broker.close())

function connect (t: Test): RingMQ {
  const client = new RingMQ({ brokers: broker.address })
  t.teardown(async () => await client.close({ timeout: 0 }))
  return client
}

t.test('each attempt of a retrying consumer has its own signals, and cutoff ends with it', async t => {
  const client = connect(t)
  await client.producer().sendBatch(['quick', 'slow', 'slower'].map(value => ({ topic: 'watches', value })))
  const [cutOff, asked]: [string[], string[]] = [[], []]
  let begun = 0
  client.retryingConsumer({ group: 'g', topics: ['watches'] }).forEach(async ({ value }, { signal, cutoff }) => {
    const name = String(value)
    begun++
    cutoff.onabort = () => cutOff.push(name)
    if (name === 'quick') return
    signal.onabort = () => asked.push(name)
    await new Promise(() => {})
  }, { concurrency: 3 })
  await until(() => begun === 3)
  await client.close({ timeout: 100 })
  t.same(asked.sort(), ['slow', 'slower'])
  t.same(cutOff.sort(), ['slow', 'slower'])
})

t.test('close lets a job finish a backlog that takes more than 10 s', async t => {
  const client = connect(t)
  const count = 24
  await client.producer().sendBatch(Array.from({ length: count }, () => ({ topic: 'sales', partition: 0, value: 'lamp' })))
  let read = 0
  const report = new Task<string>(client.jobs(), {
    topic: 'reports',
    async handler (topic) {
      for await (const { offset } of client.reader({ topic })) {
        await sleep(500, read++)
        if (offset === count - 1) break
      }
    }
  })
  report.start()
  await report.put('sales')
  await until(() => read > 0)
  await client.close()
  t.equal(read, count)
})

t.test("handlers get the whole context through the parameters of a task's constructor", async t => {
  const queue = connect(t).jobs()
  const start = (...given: ConstructorParameters<typeof Task<string>>): Task<string> => {
    const task = new Task(...given)
    task.start()
    return task
  }
  const seen: unknown[] = []
  const annotated = (_: string, { postponements }: JobContext): number => seen.push(postponements)
  await start(queue, { topic: 'annotated', handler: annotated }).put('')
  await until(() => seen.length === 1)
  await start(queue, { topic: 'inferred', handler: (_, { cutoff }) => seen.push(cutoff.aborted) }).put('')
  await until(() => seen.length === 2)
  t.strictSame(seen, [0, false])
})
