/** A task's readiness, pause and concurrency, and the record that its callbacks get. */
import t, { type Test } from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { JobQueue, Task } from '../../../src/jobs/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'

async function inMemory (t: Test): Promise<JobQueue> {
  const queue = await new JobQueue().start()
  t.teardown(async () => await queue.close({ timeout: 0 }))
  return queue
}

async function inBroker (t: Test): Promise<JobQueue> {
  const client = new RingMQ({ brokers: (await openBroker(t)).address })
  t.teardown(async () => await client.close({ timeout: 0 }))
  return client.jobs()
}

/** Returns a task whose handlers run until the test ends them. */
function gated (queue: JobQueue, concurrency: number) {
  const ends: Array<() => void> = []
  const task = new Task<void>(queue, {
    topic: 'a',
    concurrency,
    handler: () => new Promise<void>(resolve => ends.push(resolve))
  })
  const put = async (length: number) => await task.putBatch(Array.from({ length }, () => ({ value: undefined })))
  return { task, ends, put }
}

for (const open of [inMemory, inBroker]) {
  t.test(`${open.name}: a pause waits for the running handlers, and leaves the jobs to other workers`, async t => {
    const queue = await open(t)
    const { task, ends, put } = gated(queue, 2)
    t.equal(task.isReady, false)
    task.start()
    await task.waitUntilReady()
    await put(1)
    await until(() => ends.length === 1)
    let hasPaused = false
    const pausing = task.pause().then(() => (hasPaused = true))
    await put(2)
    t.has(await queue.reserve('a'), { attempts: 1 })
    t.strictSame([task.isPaused, task.isReady, hasPaused], [true, false, false])
    ends.pop()!()
    await pausing
    t.has(await queue.stats('a'), { ready: 1, reserved: 1 })
    await t.rejects(task.waitUntilReady({ timeout: 0 }), { code: 'TIMEOUT', message: /it is paused/ })
    task.resume()
    await until(() => ends.length === 1 && task.isReady)
  })

  t.test(`${open.name}: the concurrency rises at once, and falls as handlers end`, async t => {
    const queue = await open(t)
    const { task, ends, put } = gated(queue, 1)
    await put(6)
    task.start()
    await until(() => ends.length === 1)
    task.concurrency = 3
    await until(() => ends.length === 3)
    task.concurrency = 1
    for (const end of ends.splice(0)) end()
    await until(async () => ends.length === 1 && (await queue.stats('a')).reserved === 1)
    t.has(await queue.stats('a'), { ready: 2 })
  })
}

t.test('a handler can pause its own task, and a resume or a close ends the wait of a pause', async t => {
  const queue = await inMemory(t)
  const own: Task<void> = new Task<void>(queue, { topic: 'b', handler: async () => await own.pause() })
  await own.putBatch([{ value: undefined }, { value: undefined }])
  await new Promise(resolve => own.on('completed', resolve).start())
  await own.pause()
  t.has(await queue.stats('b'), { ready: 1, reserved: 0 })

  const { task, ends, put } = gated(queue, 1)
  await put(1)
  task.start()
  await until(() => ends.length === 1)
  await Promise.all([task.pause(), task.resume()])
  await Promise.all([task.pause(), task.close({ timeout: 0 })])
})

t.test('what cannot steer a worker is refused', async t => {
  const queue = await inMemory(t)
  const [producer, { task }] = [new Task(queue, { topic: 'a' }), gated(queue, 1)]
  await t.rejects(producer.pause(), { code: 'INVALID_ARGUMENT', message: /queue\.pause/ })
  t.throws(() => producer.resume(), { code: 'INVALID_ARGUMENT', message: /queue\.resume/ })
  t.throws(() => (producer.concurrency = 2), { code: 'INVALID_ARGUMENT', message: /setLimits/ })
  t.throws(() => (task.concurrency = 0), { code: 'INVALID_ARGUMENT' })
  await t.rejects(task.waitUntilReady(), { code: 'NOT_STARTED' })
  await task.pause()
  task.start()
  await Promise.all([t.rejects(task.waitUntilReady(), { code: 'CLOSED' }), task.close()])
})

t.test('a task reports its first failed connection once, and is ready only while it has a broker', async t => {
  const port = await freePort()
  const client = new RingMQ({ brokers: `127.0.0.1:${port}`, timeout: '10m' })
  t.teardown(async () => await client.close({ timeout: 0 }))
  const errors: unknown[] = []
  const task = new Task(client.jobs(), { topic: 'a', concurrency: 3, handler: () => {}, onError: e => errors.push(e) })
  task.start()
  await until(() => errors.length > 0)
  await t.rejects(task.waitUntilReady({ timeout: 0 }), { code: 'TIMEOUT', message: /ECONNREFUSED/ })
  const broker = await openBroker(t, { port })
  await task.waitUntilReady()
  t.match(errors, [{ code: 'UNAVAILABLE', message: `127.0.0.1:${port}` }])
  await broker.close()
  await until(() => !task.isReady)
})

t.test('the handler, the events, onError and onGiveUp get the record of the job', async t => {
  const queue = await inMemory(t)
  const seen: Record<string, unknown[]> = { handler: [], onError: [], onGiveUp: [], failed: [], completed: [] }
  const task = new Task(queue, {
    topic: 'a',
    retries: 1,
    backOff: 0,
    handler: (value: string, { job }) => {
      seen['handler']!.push(job)
      if (value === 'bad') throw new Error(`attempt ${job.attempts}`)
      return 'sent'
    },
    onError: (_, job) => seen['onError']!.push(job),
    onGiveUp: (_, job) => seen['onGiveUp']!.push(job)
  })
  for (const name of ['failed', 'completed'] as const) task.on(name, ({ job }) => seen[name]!.push(job))
  await task.putBatch([{ value: 'bad' }, { value: 'good' }])
  task.start()
  await until(() => seen['completed']!.length === 1)
  const running = { state: 'reserved', value: 'bad' }
  const buried = { state: 'buried', value: 'bad', attempts: 2, error: 'Error: attempt 2', stack: String }
  t.match(seen, {
    handler: [running, { ...running, error: 'Error: attempt 1' }, { value: 'good' }],
    onError: [running, running],
    onGiveUp: [buried],
    failed: [{ state: 'ready', error: 'Error: attempt 1' }, buried],
    completed: [{ state: 'done', value: 'good', result: 'sent' }]
  })
})
