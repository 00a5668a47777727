/** Puts that wait for their turn keep their order and their promises, and are refused before the heap is full. */
import { once } from 'node:events'
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { RingMQError } from '../../src/client/errors/error.ts'
import { JobQueue, MemoryStorage, Task } from '../../src/jobs/index.ts'
import { waiting } from '../../src/jobs/queue/backlog.ts'
import type { NewJob } from '../../src/jobs/storage/storage.ts'
import { override } from '../support/override.ts'

/** A storage whose puts wait for `gate`. */
class GatedStorage extends MemoryStorage {
  gate: Promise<unknown> = Promise.resolve()
  calls = 0

  override async put (jobs: readonly NewJob[]): Promise<number[]> {
    this.calls++
    await this.gate
    return await super.put(jobs)
  }
}

const batch = Array(10_000).fill({ topic: 'filler', body: '' })
/** Makes the next put wait. */
const fill = (queue: JobQueue): Promise<unknown> =>
  Promise.allSettled([1, 2, 3, 4, 5, 6].map(() => queue.putBatch(batch)))

t.test('related calls keep their order behind waiting puts, and closing waits for them', async t => {
  const queue = await new JobQueue().start()
  const key = { idempotencyKey: 'key', keep: 0 }
  fill(queue)
  const results = Promise.all([
    queue.put('a', '', key),
    queue.cancel({ topic: 'a', idempotencyKey: 'key' }),
    queue.put('a', '', key),
    queue.findId('a', 'key'),
    queue.stats('a').then(({ ready }) => ready),
    queue.reserve('a', { timeout: 0 }).then(async job => await queue.delete(job!).then(() => job!.id))
  ])
  t.same(await results, [60_001, true, 60_002, 60_002, 1, 60_002])
  const puts = Array.from({ length: 6000 }, () => queue.put('b', ''))
  await queue.close()
  t.ok((await Promise.all(puts)).every((id, index) => id === 60_003 + index))
  t.equal(waiting.cost, 0)
})

t.test('puts beyond the budget are refused, and those that wait through an outage fail with it', async t => {
  override(t, waiting, { costMax: 4_000_000 })
  const storage = new GatedStorage()
  await using queue = await new JobQueue({ storage }).start()
  const outage = Promise.withResolvers()
  storage.gate = outage.promise
  const startMs = performance.now()
  const filling = fill(queue)
  const puts = Array.from({ length: 1000 }, () => queue.put('a', '').catch((error: RingMQError) => error.code))
  t.equal(await puts.at(-1), 'TOO_MANY_WAITING')
  await sleep(performance.now() - startMs + 10)
  outage.reject(new RingMQError('UNAVAILABLE', 'no response', { canRetry: true }))
  await filling
  t.same([new Set(await Promise.all(puts)), storage.calls], [new Set(['UNAVAILABLE', 'TOO_MANY_WAITING']), 5])
  storage.gate = Promise.resolve()
  t.same([await queue.put('a', ''), waiting.cost], [1, 0])
})

t.test('the timeout of close fails the waiting puts', async t => {
  const storage = new GatedStorage()
  const queue = await new JobQueue({ storage }).start()
  storage.gate = new Promise(() => {})
  fill(queue)
  const putting = t.rejects(queue.put('a', ''), { code: 'CLOSED' })
  await queue.close({ timeout: 0 })
  await putting
  await turn()
  t.same([storage.calls, waiting.cost], [5, 0])
})

for (const by of ['job', 'id'] as const) {
  t.test(`a deletion by ${by} keeps its place between waiting puts of the same key, and later calls see it`, async t => {
    await using queue = await new JobQueue().start()
    const key = { idempotencyKey: 'key', keep: 0 }
    await queue.put('a', '', key)
    const job = (await queue.reserve('a'))!
    fill(queue)
    const results = await Promise.all([
      queue.add('a', '', key),
      queue.delete(by === 'job' ? job : job.id),
      queue.peek(job.id),
      queue.touch(job).catch((error: RingMQError) => error.code),
      queue.add('a', '', key)
    ])
    t.same(results, [{ id: 1, isNew: false }, undefined, undefined, 'NOT_RESERVED', { id: 60_002, isNew: true }])
  })
}

t.test('a task completes a job after the puts of its handler, and renewals pass them', async t => {
  const storage = new GatedStorage()
  await using queue = await new JobQueue({ storage }).start()
  await queue.putBatch([{ topic: 'a', body: '' }, { topic: 'b', body: '' }])
  const other = (await queue.reserve('b'))!
  const [gate, handled, completed] = [Promise.withResolvers<void>(), Promise.withResolvers(), Promise.withResolvers()]
  storage.gate = gate.promise
  const task = new Task(queue, { topic: 'a', handler: () => handled.resolve([fill(queue)]) })
  task.on('completed', () => completed.resolve(storage.calls)).start()
  await handled.promise
  await queue.touch(other)
  await turn()
  gate.resolve()
  t.equal(await completed.promise, 7)
  await queue.delete(other)
})

for (const worker of ['reserve', 'a handler that has timed out'] as const) {
  t.test(`a job is renewed while its outcome waits for a put (${worker})`, async t => {
    const storage = Object.assign(new GatedStorage(), { putsInSteps: true })
    await using queue = await new JobQueue({ storage }).start()
    await queue.put('a', '0', { ttr: '900ms' })
    const renewed = Promise.withResolvers<void>()
    const extend = storage.extend.bind(storage)
    storage.extend = (...parts) => extend(...parts).finally(renewed.resolve)
    storage.gate = renewed.promise
    let isStored = false
    queue.put('b', '').then(() => (isStored = true))
    if (worker === 'reserve') await queue.bury((await queue.reserve('a'))!)
    else {
      const task = new Task(queue, {
        topic: 'a',
        timeout: '1ms',
        retries: 0,
        onError: () => {},
        handler: (_, { cutoff }) => once(cutoff, 'abort').then(() => cutoff.throwIfAborted())
      })
      await new Promise(resolve => task.on('failed', resolve).start())
    }
    t.ok(isStored, 'the put, which has waited for a renewal, came first')
    t.equal((await queue.stats('a')).buried, 1)
  })
}

t.test('a task reports a reservation that has expired while its outcome waited for a put', async t => {
  const storage = Object.assign(new GatedStorage(), { putsInSteps: true })
  await using queue = await new JobQueue({ storage }).start()
  await queue.put('a', '0', { ttr: '900ms' })
  const errors: unknown[] = []
  const task: Task<number> = new Task(queue, {
    topic: 'a',
    onError: error => errors.push(error),
    handler: () => {
      storage.extend = () => Promise.reject(new RingMQError('UNAVAILABLE', 'an outage', { canRetry: true }))
      storage.gate = sleep(1500)
      queue.put('b', '')
      stopping.resolve(task.close())
    }
  })
  const stopping = Promise.withResolvers<void>()
  task.start()
  await stopping.promise
  t.match(errors, [{ code: 'NOT_RESERVED' }])
})

t.test('the jobs of a waiting batch keep their bodies', async t => {
  await using queue = await new JobQueue().start()
  const bodies = ['first', '', 'ü', 'x'.repeat(5000)]
  fill(queue)
  await queue.putBatch(bodies.map(body => ({ topic: 'a', body })))
  t.same((await queue.peekBatch('a', 'ready', 9)).map(({ body }) => String(body)), bodies)
})
