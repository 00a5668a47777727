/** A real broker with a memory limit holds a million fairness keys. */
import { join } from 'node:path'
import t from 'tap'
import { RingMQ } from '../../src/index.ts'
import { temporaryFolder } from '../broker/kit.ts'
import { startRingmq } from '../support/programs/subjects.ts'

t.test('a broker of 2 GiB accepts a million reminders, each with its own key', async t => {
  const [count, batchSize] = [1_000_000, 5000]
  const dataDir = join(await temporaryFolder(t), 'data')
  const broker = await startRingmq({ flush: 'os', threads: 1, dataDir, flags: ['--memory-limit', '2GiB'] })
  await using stack = new AsyncDisposableStack()
  stack.defer(async () => await broker.stop())
  await using client = new RingMQ({ brokers: `127.0.0.1:${broker.port}`, timeout: '60s' })
  const reminder = (index: number) => ({ topic: 'reminders', body: 'pay', delay: '1d', key: `user-${index}` } as const)
  for (let start = 0; start < count; start += batchSize) {
    await client.jobs().putBatch(Array.from({ length: batchSize }, (_, index) => reminder(start + index)))
  }
  await t.resolves(client.jobs().put('mail', 'invoice', { key: 'anna' }))
  const metrics = await (await fetch(`http://127.0.0.1:${broker.port}/metrics`)).text()
  t.comment(metrics.match(/^\w*(memory|fairness_keys).*/gm)?.join('\n'))
  t.match(metrics, '\nringmq_memory_fullness 0')
})
