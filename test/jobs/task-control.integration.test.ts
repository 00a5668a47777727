/** What tasks do with cancellations, missing results, nested jobs and stack traces, on the storage in memory. */
import { once } from 'node:events'
import t from 'tap'
import {
  JobQueue,
  type JobStorage,
  MemoryStorage,
  PermanentError,
  RingMQError,
  Task,
  type JobContext
} from '../../src/jobs/index.ts'
import { TurnBatch } from '../../src/jobs/queue/turn-batch.ts'
import { until } from '../support/until.ts'
import { VirtualClock } from './virtual-clock.ts'

const onError = (): void => {}
const keep = '1h'

t.test('a cancelled handler keeps its slot while it cleans up, and its error is no failure', async t => {
  await using queue = await new JobQueue().start()
  const cleaning = Promise.withResolvers<void>()
  const events: unknown[] = []
  const handler = async (value: number, { cutoff: signal }: JobContext): Promise<void> => {
    events.push(value)
    await cleaning.promise
    signal.throwIfAborted()
  }
  const task = new Task(queue, { topic: 'a', handler, onError: error => events.push(error) })
  task.start()
  const [first, second] = [await task.put(1), await task.put(2, { keep })]
  await until(() => events.length === 1)
  await task.cancel(first)
  t.strictSame([await task.waitFor(second, { timeout: 20 }), events], [{ state: 'pending' }, [1]])
  cleaning.resolve()
  t.strictSame([await task.waitFor(second), events], [{ state: 'done' }, [1, 2]])
})

t.test("a task does not cancel another topic's job", async t => {
  await using queue = await new JobQueue().start()
  const id = await queue.put('a', '')
  await t.rejects(new Task(queue, { topic: 'b' }).cancel(id), { code: 'NOT_FOUND', message: /no job of "b"/ })
  t.strictSame(await queue.status(id), { state: 'pending' })
})

t.test('a cancellation just before the handler returns is no error', async t => {
  const storage = new MemoryStorage()
  await using queue = await new JobQueue({ storage }).start()
  const errors: unknown[] = []
  const handler = (_: void, { job }: JobContext): unknown => storage.cancel(job.id)
  const task = new Task(queue, { topic: 'a', handler, onError: error => errors.push(error) })
  task.start()
  t.strictSame(await task.waitFor(await task.put(undefined, { keep })), { state: 'cancelled' })
  await task.close()
  t.strictSame(errors, [])
})

t.test('a worker that deletes by id after its TTR completes its job, also after its touches have failed', async t => {
  const clock = new VirtualClock()
  await using queue = await new JobQueue({ storage: new MemoryStorage({ clock }) }).start()
  for (const touches of [0, 2]) {
    const root = await queue.putFlow({ topic: 'b', body: '', children: [{ topic: 'a', body: '' }] })
    const job = (await queue.reserve('a'))!
    clock.advance(61_000)
    for (let left = touches; left > 0; left--) await t.rejects(queue.touch(job), { code: 'NOT_RESERVED' })
    await queue.delete(job.id)
    t.match(await queue.peek(root), { state: 'ready' })
  }
})

t.test('a handler learns of its cancellation after a poll has failed', async t => {
  const storage = new MemoryStorage()
  await using queue = await new JobQueue({ storage }).start()
  const id = await queue.put('a', '', { ttr: '1h' })
  storage.status = async () => {
    storage.status = MemoryStorage.prototype.status
    await storage.cancel(id)
    throw new RingMQError('STORAGE_FAILED', 'a fault that passes')
  }
  const { promise, resolve } = Promise.withResolvers()
  new Task(queue, { topic: 'a', handler: (_, { cutoff }) => once(cutoff, 'abort').then(() => resolve(cutoff.reason)) })
    .start()
  t.match(await promise, { code: 'CANCELLED' })
})

t.test('a buried job in memory expires without a timer, which would keep a script running', async t => {
  const clock = new VirtualClock()
  const storage = new MemoryStorage({ clock })
  await using queue = await new JobQueue({ storage }).start()
  const id = await queue.put('a', '', { keep, keepFailed: '1d' })
  await queue.bury((await queue.reserve('a'))!)
  t.equal(await storage.sweep(['a']), Infinity)
  clock.advance(86_400_000)
  t.strictSame(await queue.status(id), { state: 'cancelled' })
})

t.test('after a crash, a handler can reserve the reply of a nested job', async t => {
  const clock = new VirtualClock()
  const storage = new MemoryStorage({ clock })
  await using queue = await new JobQueue({ storage }).start()
  const inner = new Task<void>(queue, { topic: 'inner', handler: () => queue.put('replies', '') })
  const handler = async (): Promise<void> => {
    await inner.put()
    await queue.delete((await queue.reserve('replies', { timeout: '10s' }))!)
  }
  const outer = new Task<void>(queue, { topic: 'outer', retries: 0, handler })
  const id = await outer.put(undefined, { keep })
  await storage.claim(['outer'], 1, 'a process that dies')
  clock.advance(61_000)
  for (const task of [inner, outer]) task.start()
  t.strictSame(await outer.waitFor(id), { state: 'done' })
})

t.test('deleting by id cancels a job that is being buried, or is on its way to a handler', async t => {
  await using queue = await new JobQueue().start()
  const buried = await queue.put('a', '', { keep })
  await Promise.all([queue.bury((await queue.reserve('a'))!), queue.delete(buried)])
  t.strictSame(await queue.status(buried), { state: 'cancelled' })
  for (let steps = 0; steps < 12; steps++) {
    await using task = new Task<void>(queue, { topic: 'a', handler: (_, { cutoff }) => once(cutoff, 'abort') })
    const id = await task.put(undefined, { keep })
    task.start()
    for (let left = steps; left > 0; left--) await undefined
    await queue.delete(id)
    t.strictSame(await queue.status(id), { state: 'cancelled' })
  }
})

t.test('while failed flows fill the budget, no parent takes a dropped result for an empty one', async t => {
  const clock = new VirtualClock()
  await using queue = await new JobQueue({ storage: new MemoryStorage({ bytesMax: 400_000, clock }) }).start()
  const page = new Task(queue, { topic: 'page', retries: 0, onError, handler: (size: number) => 'x'.repeat(size) })
  const ways = {
    results: async ({ results }: JobContext) => (await results(page)).join('').length,
    careless: async ({ children }: JobContext) => (await children()).map(({ result }) => result).join('').length,
    careful: async ({ children }: JobContext) =>
      (await children()).map(({ result, isResultDropped }) => isResultDropped ? 0 : result)[0]
  }
  const book = new Task(queue, { topic: 'book', onError, handler: (way: keyof typeof ways, run) => ways[way](run) })
  page.start()
  book.start()
  const run = async (way: keyof typeof ways, ...sizes: number[]): Promise<object> =>
    await book.waitFor(
      await book.putFlow(way, { keep, keepFailed: '1d', children: sizes.map(size => page.child(size)) })
    )
  t.match(await run('results', 60_000, -1), { state: 'failed' })
  t.match(await queue.peekBatch('book', 'failed', 9), { length: 1 })
  t.match(await run('results', 60_000), { state: 'buried', error: /result of child \d+ is missing.*keepFailed/ })
  t.match(await run('careless', 60_000), { state: 'buried', error: /is missing/ })
  t.strictSame(await run('careful', 60_000), { state: 'done', result: 0 })
  clock.advance(86_400_000)
  t.strictSame(await queue.allStats(), new Map())
  t.strictSame(await run('results', 60_000), { state: 'done', result: 60_000 })
})

t.test('with an idempotencyKey and keep, a retried handler does not put its job again', async t => {
  await using queue = await new JobQueue().start()
  let mails = 0
  const mail = new Task<void>(queue, { topic: 'mail', handler: () => mails++ })
  const handler = async (_: void, { job }: JobContext): Promise<boolean> => {
    const { id, isNew } = await mail.add(undefined, { idempotencyKey: `thanks-${job.id}`, keep })
    await mail.waitFor(id)
    if (job.attempts === 1) throw new Error('a later step fails')
    return isNew
  }
  const order = new Task(queue, { topic: 'order', backOff: 0, onError, handler })
  mail.start()
  order.start()
  t.strictSame(
    [await order.waitFor(await order.put(undefined, { keep })), mails],
    [{ state: 'done', result: false }, 1]
  )
})

for (const crashed of [['outer'], ['inner'], ['outer', 'inner']]) {
  t.test(`a handler can wait for a nested job after a crash of: ${crashed}`, async t => {
    const clock = new VirtualClock()
    const storage = new MemoryStorage({ clock })
    await using queue = await new JobQueue({ storage }).start()
    const inner = new Task<void, number>(queue, { topic: 'inner', handler: () => 7 })
    const innerId = await inner.put(undefined, { keep })
    const handler = async (): Promise<unknown> => {
      inner.start()
      return (await inner.waitFor(innerId, { timeout: '30s' })).result
    }
    const outer = new Task<void>(queue, { topic: 'outer', handler })
    const id = await outer.put(undefined, { keep })
    await storage.claim(crashed, 2, 'a process that dies')
    clock.advance(61_000)
    outer.start()
    t.strictSame(await outer.waitFor(id), { state: 'done', result: 7 })
  })
}

t.test('a job keeps the frames of its error and its cause, however long the message is', async t => {
  await using queue = await new JobQueue().start()
  const connect = (): Error => new Error('no route to mysql://anna:secret@db/shop')
  function charge (): never {
    throw new PermanentError('é'.repeat(9000), { cause: connect() })
  }
  const task = new Task<void>(queue, { topic: 'a', handler: charge, onError })
  task.start()
  await task.waitFor(await task.put(undefined, { keep }))
  const [{ lastError = '', stack = '' } = {}] = await queue.search('a', 'NO ROUTE')
  t.match(stack, /at .*charge[^]*caused by Error: no route.*\n +at connect/)
  t.notMatch(stack, /secret/)
  t.ok(Buffer.byteLength(lastError) <= 256 && Buffer.byteLength(stack) <= 4096)
})

t.test('thousands of waits share their polls', async t => {
  const storage: JobStorage = new MemoryStorage()
  const reads: number[] = []
  const status = storage.status!.bind(storage)
  const batch = new TurnBatch(async (ids: number[]) => {
    reads.push(ids.length)
    return await Promise.all(ids.map(id => status(id)))
  })
  storage.status = id => batch.add(id)
  await using queue = await new JobQueue({ storage }).start()
  const ids = await queue.putBatch(Array(3000).fill({ topic: 'a', body: '', keep }))
  const waits = Promise.all(ids.map(id => queue.waitFor(id)))
  await until(() => reads.length > 3)
  await Promise.all(ids.map(id => storage.cancel!(id)))
  t.ok((await waits).every(({ state }) => state === 'cancelled'))
  t.strictSame(new Set(reads), new Set([1000]))
})

t.test('the types of results and progress say what arrives', async t => {
  await using queue = await new JobQueue().start()
  interface Report {
    at: Date
    pair: [number, Date]
    note?: string
    print?(): void
  }
  const report: Report = { at: new Date(0), pair: [1, new Date(0)] }
  new Task<number, Report, { percent: number }>(queue, {
    topic: 'a',
    handler: (_, { progress }) => {
      // @ts-expect-error: the progress has another type
      progress(50)
      return report
    }
  }).start()
  const task = new Task<number, Report, { percent: number }>(queue, { topic: 'a' })
  t.throws(() => task.start(), { code: 'INVALID_ARGUMENT', message: /no handler/ })
  const status = await task.waitFor(await task.put(1, { keep }), {
    onProgress: ({ percent }) => percent satisfies number
  })
  // @ts-expect-error: only a done job is sure to have a result
  t.ok(status.result.at)
  if (status.state !== 'done') throw new Error(status.state)
  const at = '1970-01-01T00:00:00.000Z'
  t.strictSame(status.result, { at, pair: [1, at] } satisfies Partial<typeof status.result>)
  t.equal(status.result.print satisfies undefined, undefined)
  t.equal(status.result.at satisfies string, at)
})

t.test('wrong arguments of the control calls name their cause', async t => {
  await using queue = await new JobQueue().start()
  const keyed = { topic: 'a', body: '', idempotencyKey: 'k' }
  const calls: Array<[() => Promise<unknown>, RegExp]> = [
    [() => queue.put('a', '', { idempotencyKey: 'u', debounceId: 'd' }), /choose one/],
    [() => queue.put('a', '', { debounceId: '' }), /debounceId/],
    [() => queue.putFlow({ topic: 'a', body: '', debounceId: 'd' } as never), /debounceId/],
    [() => queue.cancel('17' as never), /id: "17"/],
    [() => queue.cancel({ topic: 'a' } as never), /idempotencyKey/],
    [() => queue.put('a', '', { idempotencyKey: '' }), /^idempotencyKey/],
    [() => queue.put('a', '', { idempotencyKey: 'k', debounceId: 'd' }), /choose one/],
    [() => queue.putFlow({ topic: 'a', body: '', children: [keyed] }), /root/],
    [() => queue.setSchedule('s', keyed, { every: '1h' }), /no option idempotencyKey/],
    [() => queue.search('a', ''), /text/],
    [() => queue.pause(''), /topic/]
  ]
  for (const [call, message] of calls) await t.rejects(call(), { code: 'INVALID_ARGUMENT', message })
  t.strictSame(await queue.allStats(), new Map())
})

t.test('a subclass may have its own topic, and results takes only tasks', async t => {
  await using queue = await new JobQueue().start()
  class NamedTask extends Task<void, number> {
    protected readonly topic = 'own'
  }
  const child = new NamedTask(queue, { topic: 'a', handler: () => 7 })
  const handler = async (_: void, { results }: JobContext): Promise<number[]> => {
    await t.rejects(results('a' as never), { code: 'INVALID_ARGUMENT' })
    return await results(child)
  }
  const parent = new Task(queue, { topic: 'b', handler })
  for (const task of [child, parent]) task.start()
  const id = await parent.putFlow(undefined, { keep, children: [child.child()] })
  t.strictSame(await parent.waitFor(id), { state: 'done', result: [7] })
})

t.test('all calls share the same idempotency keys', async t => {
  await using queue = await new JobQueue().start()
  const task = new Task(queue, { topic: 'a' })
  const id = await task.put(1, { idempotencyKey: 'k', keep: 0 })
  t.strictSame(await task.add(2, { idempotencyKey: 'k', keep: 0 }), { id, isNew: false })
  t.equal(await task.putFlow(1, { idempotencyKey: 'k', keep: 0, children: [task.child(4)] }), id)
  t.strictSame(await queue.putBatch([{ topic: 'a', body: '1', idempotencyKey: 'k', keep: 0 }]), [id])
  t.equal(await task.cancel({ idempotencyKey: 'k' }), true)
  t.equal(await queue.findId('a', 'k'), undefined)
})

t.test('close interrupts the work of a task, and of a queue, at its timeout', async t => {
  const queue = await new JobQueue().start()
  const running = Promise.withResolvers<void>()
  const handler = async (_: void, { cutoff: signal }: JobContext): Promise<void> => {
    running.resolve()
    await once(signal, 'abort')
  }
  const task = new Task(queue, { topic: 'a', handler, onError })
  const id = await task.put()
  task.start()
  await running.promise
  await task.close({ timeout: 0 })
  t.match(await queue.reserve('a'), { id, attempts: 1 })
  t.equal(queue.abortSignal.aborted, false)
  await queue.close({ timeout: 0 })
  t.equal(queue.abortSignal.aborted, true)
  await t.rejects(task.put(), { code: 'CLOSED' })
})

t.test('a subclass may have its own close, which calls stop', async t => {
  class Queue extends JobQueue {
    override async close (): Promise<void> {
      await this.stop()
    }
  }
  const queue = await new Queue().start()
  await queue.close()
  await t.rejects(queue.put('a', ''), { code: 'CLOSED' })
})
