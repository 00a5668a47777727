/** A program that makes a million puts without awaiting any, and keeps their promises, survives in a small heap. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import t from 'tap'
import { openBroker } from '../broker/kit.ts'

const program = `
  import { RingMQ } from '${new URL('../../src/index.ts', import.meta.url)}'
  import { Task } from '${new URL('../../src/jobs/index.ts', import.meta.url)}'
  const client = new RingMQ({ brokers: process.argv[1], timeout: '5m' })
  const task = new Task(client.jobs(), { topic: 'rows' })
  const put = (_, row) => task.put({ row }).then(() => 'stored', error => error.code)
  const counts = {}
  for (const end of await Promise.all(Array.from({ length: 1_000_000 }, put))) counts[end] = (counts[end] ?? 0) + 1
  console.log(JSON.stringify({ counts, ready: (await client.jobs().stats('rows')).ready }))
  await client.close()`

t.test('each put is stored or refused', async t => {
  const { address } = await openBroker(t)
  const flags = ['--max-old-space-size=512', '--input-type=module']
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, '-e', program, address])
  const { counts, ready } = JSON.parse(stdout)
  t.same(counts, { stored: ready, TOO_MANY_WAITING: 1_000_000 - ready })
  t.ok(ready > 130_000, `${ready} are stored`)
})

t.test('the batches that may wait fit into the heap', async t => {
  const program = `
    import { JobQueue } from '${new URL('../../src/jobs/index.ts', import.meta.url)}'
    const queue = await new JobQueue().start()
    const batch = Array(1000).fill({ topic: 'rows', body: 'row', keep: '1h' })
    const puts = Array.from({ length: 2500 }, () => queue.putBatch(batch))
    puts.at(-1).catch(({ code }) => {
      console.log(code)
      process.exit()
    })`
  const flags = ['--max-old-space-size=512', '--input-type=module']
  t.match(await promisify(execFile)(process.execPath, [...flags, '-e', program]), { stdout: 'TOO_MANY_WAITING' })
})
