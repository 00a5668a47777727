/** What a task does with faulty callbacks, invalid options, unusual endings and values that JSON changes. */
import t, { type Test } from 'tap'
import { JobQueue, MemoryStorage, Task, type JobContext, type TaskOptions } from '../../../src/jobs/index.ts'
import { until } from '../../support/until.ts'
import { VirtualClock } from '../virtual-clock.ts'

const keep = '1h'
const never = (): Promise<never> => new Promise(() => {})
function fail (): never {
  throw new Error('oops')
}

async function open (t: Test, options: Partial<TaskOptions<unknown>>) {
  const clock = new VirtualClock()
  const storage = new MemoryStorage({ clock })
  const queue = await new JobQueue({ storage }).start()
  t.teardown(async () => await queue.close({ timeout: 0 }))
  const [errors, events]: [unknown[], unknown[]] = [[], []]
  const task = new Task(queue, { topic: 'a', handler: never, onError: error => errors.push(error), ...options })
  task.on('completed', ({ value }) => events.push(value)).on('failed', ({ job, ...event }) => events.push(event))
  return { clock, storage, queue, task, errors, events }
}

t.test('a listener that throws, rejects or hangs affects no job and no other listener', async t => {
  const { task, errors } = await open(t, { handler: value => value })
  const seen: unknown[] = []
  task.on('completed', fail).on('completed', async () => fail()).on('completed', never)
  task.on('completed', ({ result }) => seen.push(result)).start()
  const id = await task.put(1, { keep })
  await until(() => errors.length === 2)
  await task.off('completed', fail).put(2)
  await until(() => seen.length === 2)
  await task.close()
  t.strictSame([seen, errors.length, await task.status(id)], [[1, 2], 3, { state: 'done', result: 1 }])
  for (const error of errors) t.match(error, { code: 'LISTENER_FAILED', message: /listener .*'completed' of a .*oops/ })
})

t.test('a closing queue waits for onGiveUp, which can still use it', async t => {
  const seen: unknown[] = []
  const gate = Promise.withResolvers<void>()
  const onGiveUp = async (error: unknown, { id }: { id: number }): Promise<void> => {
    seen.push(String(error))
    await gate.promise
    seen.push((await task.status(id)).state)
  }
  const { queue, task } = await open(t, { handler: fail, retries: 0, onGiveUp })
  task.start()
  await task.put(1)
  await until(() => seen.length === 1)
  setImmediate(gate.resolve)
  await queue.close()
  t.same(seen, ['Error: oops', 'buried'])
})

t.test('only a stored completion or failure causes an event', async t => {
  const endings: Record<string, (context: JobContext) => unknown> = {
    postponed: ({ postpone }) => postpone('1h'),
    cancelled: ({ job }) => queue.cancel(job.id),
    'cancelled elsewhere': ({ job }) => storage.cancel(job.id),
    deleted: ({ job }) => queue.delete(job),
    buried: ({ job }) => queue.bury(job, { error: 'no' }),
    interrupted: async () => await task.close({ timeout: 0 }).then(never)
  }
  const { storage, queue, task, events, errors } = await open(t, {
    retries: 0,
    handler: (name, context) => endings[name as string]!(context)
  })
  await queue.put('a', 'no JSON')
  await task.putBatch(Object.keys(endings).map(value => ({ value })))
  task.start()
  await until(() => errors.length === 2)
  await task.close()
  t.equal(events.length, 3)
  t.match(events, [
    { value: undefined, error: { code: 'DESERIALIZER_FAILED' } },
    'deleted',
    { value: 'buried', error: { message: 'no' }, willRetry: false }
  ])
})

t.test('a job that has stalled too often fails with its value', async t => {
  const { clock, storage, task, events } = await open(t, { crashRetries: 0, handler: fail })
  await task.put('poison')
  await storage.claim(['a'], 1, 'token')
  clock.advance(61_000)
  task.start()
  await until(() => events.length > 0)
  t.match(events, [{ value: 'poison', error: { code: 'TOO_MANY_ATTEMPTS' }, willRetry: false }])
})

t.test('after a faulty backOff function, the job keeps its error and gets the default delay', async t => {
  const nonsense = [undefined, null, NaN, -1, Infinity, 'soon', '5', {}, new Date(NaN), 1n, Symbol('s')]
  for (const backOff of [fail, async () => fail(), ...nonsense.map(delay => () => delay as never)]) {
    const { queue, task, errors } = await open(t, { backOff, handler: () => Promise.reject(new Error('down')) })
    const id = await task.put(1)
    await new Promise(resolve => task.on('failed', resolve).start())
    t.match(errors, [{ message: 'down' }, { code: 'BACK_OFF_FAILED', message: 'the backOff function of a' }])
    const { lastError, remainingMs } = (await queue.peek(id))!
    t.strictSame([lastError, Math.floor(remainingMs / 1000)], ['Error: down', 1])
  }
})

t.test('a backOff function that hangs holds up neither its job nor the end of the task', async t => {
  const asked = Promise.withResolvers<void>()
  const backOff = async (): Promise<never> => {
    asked.resolve()
    return await never()
  }
  const closed = await open(t, { backOff, handler: fail })
  await closed.task.put(1)
  closed.task.start()
  await asked.promise
  await closed.task.close({ timeout: 0 })
  t.has(await closed.queue.stats('a'), { delayed: 1 })

  const { task, errors, events } = await open(t, {
    backOff,
    timeout: '1ms',
    handler: (_, { cutoff }) => new Promise((_resolve, reject) => cutoff.addEventListener('abort', reject))
  })
  await task.put(1, { ttr: '4s' })
  task.start()
  await until(() => events.length > 0)
  t.match([errors[1], events[0]], [{ code: 'BACK_OFF_FAILED', message: 'took longer' }, { willRetry: true }])
})

t.test('invalid arguments are named', async t => {
  const { queue, task } = await open(t, { defaultJobOptions: { keep } })
  const create = (options: object) => () => new Task(queue, { topic: 'a', ...options })
  const children = [task.child(1, { delay: new Date() })]
  const calls: Array<[() => unknown, RegExp]> = [
    [create({ defaultJobOptions: { idempotencyKey: 'k' } }), /^defaultJobOptions: .*idempotencyKey/],
    [create({ defaultJobOptions: { attempts: 3 } }), /takes retries/],
    [create({ defaultJobOptions: { keep: '31d' } }), /^defaultJobOptions: keep/],
    [create({ defaultJobOptions: { delay: new Date() } }), /^defaultJobOptions: delay/],
    [create({ backOff: { type: 'fixed' } }), /^backOff: .*function/],
    [create({ resultSerializer: JSON }), /^resultSerializer/],
    [() => task.on('error' as never, fail), /onError/],
    [() => task.on('failed', undefined as never), /^listener/],
    [() => Array.from({ length: 10_000 }, () => task.on('failed', () => {})), /10000 listeners/],
    [() => task.put(1, 5000 as never), /^options/],
    [() => task.put(1, { delay: new Date(NaN) }), /^delay/],
    [() => task.put(1, { delay: new Date('2999-01-01') }), /^delay: .*3650 days/],
    [() => task.setSchedule('s', 1, { every: '1h' }, { children }), /^delay: a scheduled flow/],
    [() => task.putBatch([{ value: 1 }, { data: 2 } as never]), /^jobs\[1]/],
    [() => task.putBatch([{ value: 1, topic: 'b' } as never]), /no option topic/],
    [() => task.putBatch(Array(10_001)), /10001 jobs .*at most 10000/],
    [() => task.putBatch([{ name: 'a', data: 2 } as never]), /^jobs\[0]: { name, data } has no value/],
    [() => task.putBatch([{ value: 1 }, { value: 2, delay: -1 }]), /^jobs\[1]: delay/],
    [() => task.putBatch([{ value: 1 }, { value: 2n as never }]), /^jobs\[1]: .*BigInt/],
    [() => Reflect.apply(task.putBatch, task, [[{ value: 1 }], { delay: '1h' }]), /put delay inside each job/],
    [() => task.putBatch(Array(3).fill({ value: 'x'.repeat(9 * 2 ** 20) })), /exceed 24 MiB/],
    [() => queue.put('a', '', { idempotencyKey: 'k' }), /needs keep.*keep: '1d'.*keep: 0/],
    [() => queue.putFlow({ topic: 'a', body: '', idempotencyKey: 'k' }), /needs keep/],
    [() => task.add('welcome', { to: 'anna' } as never), /^there is no option to; the call .*{ name: "welcome", … }/],
    [() => Reflect.apply(task.add, task, ['welcome', { to: 'anna' }, { delay: '1h' }]), /a job has no name/],
    [() => task.put(1, { removeOnFail: true } as never), /keepFailed: 0/],
    [() => task.put(1, { retries: -1 }), /^retries/],
    [() => task.put(1, { backOff: fail as never }), /^backOff: [^]*only a Task/],
    [create({ maxStalledCount: 1 }), /crashRetries/],
    [create({ retries: 0 }), /^retries does nothing .*defaultJobOptions/],
    [create({ concurrency: 2 }), /^concurrency does nothing/],
    [() => create({})().on('completed', fail), /^on\("completed"\) does nothing/],
    [() => new JobQueue({ storage: undefined as never }), /^storage: undefined/],
    [() => task.list({ state: 'pending' as never }), /^state/],
    [() => task.setSchedule('s', 1, { every: '1h' }, { overlap: 'wait' } as never), /overlap; .* timing/],
    [() => queue.empty('a', { state: 'reserved' as never }), /^state/],
    [() => queue.empty(undefined as never), /^topic/]
  ]
  for (const [call, message] of calls) await t.rejects(async () => await call(), { code: 'INVALID_ARGUMENT', message })
  t.equal((await queue.allStats()).size, 0)
})

t.test('a faulty resultSerializer is named, and its job stays done', async t => {
  const resultSerializer = {
    serialize: (way: number) => [fail, async () => fail(), () => 'x'][way]!() as string,
    deserialize: fail
  }
  const { task, errors } = await open(t, { handler: way => way, resultSerializer, defaultJobOptions: { keep } })
  task.start()
  for (const way of [0, 1]) {
    const id = await task.put(way)
    await t.rejects(task.waitFor(id), { code: 'RESULT_DROPPED' })
    t.strictSame(await task.status(id), { state: 'done', isResultDropped: true })
    t.match(errors[way], { code: 'RESULT_DROPPED', message: 'resultSerializer' })
  }
  await t.rejects(task.waitFor(await task.put(2)), { code: 'DESERIALIZER_FAILED', message: /resultSerializer/ })
  t.strictSame(await task.waitFor(await task.put(undefined)), { state: 'done' })
})

t.test('a batch cannot give one key two values, and only SQLite puts within a transaction', async t => {
  const { queue, task } = await open(t, {})
  const batch = [1, 2].map(value => ({ value, idempotencyKey: 'k', keep: 0 }))
  await t.rejects(task.putBatch(batch), { code: 'IDEMPOTENCY_KEY_USED' })
  t.throws(() => task.put(1, { transaction: {} }), { code: 'NOT_SUPPORTED', message: /outbox/ })
  t.equal((await queue.allStats()).size, 0)
})

t.test('a value that JSON would empty is refused, wherever it lies', async t => {
  const { task } = await open(t, {})
  class Fields {
    name = 'anna'
    greet = (): string => this.name
  }
  await task.put({ absent: undefined, list: [null, 1.5, new Fields(), new Date()], bare: Object.create(null) })
  const lost = {
    'value[5000].tags (Set)': [...Array(5000).fill(1), { tags: new Set([1]) }],
    'value (Map)': new Map([[1, 2]]),
    'value.user (Promise); await it': { user: Promise.resolve() },
    'value.file (ArrayBuffer)': { file: new ArrayBuffer(1) },
    'value.query (URLSearchParams)': { query: new URLSearchParams('a=1') },
    'value.cause (Error)': { cause: Object.assign(new Error('no'), { code: 1 }) },
    'value.due (Invalid Date)': { due: new Date(NaN) },
    'value.sum (NaN)': { sum: NaN },
    'value (function)': fail
  }
  for (const [message, value] of Object.entries(lost)) {
    const error = await task.put(value).catch(error => error)
    t.strictSame([error.code, error.message.includes(message)], ['INVALID_ARGUMENT', true], message)
  }
})

t.test("results and progress stay JSON beside a task's serializer, and are not emptied", async t => {
  const { task, errors } = await open(t, {
    serializer: { serialize: String, deserialize: String },
    handler: (_, { progress }) => {
      progress(NaN)
      return new Map([[1, 2]])
    }
  })
  task.start()
  await t.rejects(task.waitFor(await task.put(new Date(), { keep })), { code: 'RESULT_DROPPED' })
  t.match(errors, [{ message: /progress \(NaN\)/ }, { message: /result \(Map\).*resultSerializer/ }])
})

t.test('an integer that a number would round fails its job or the reading of its result', async t => {
  const { queue, task } = await open(t, { handler: value => value })
  const large = '{"user":1712238412889623551}'
  const id = await queue.put('a', '', { keep })
  await queue.complete((await queue.reserve('a'))!, large)
  await t.rejects(task.waitFor(id), { code: 'DESERIALIZER_FAILED', message: /1712238412889623551.*resultSerializer/ })
  task.start()
  t.match(await task.waitFor(await queue.put('a', large, { keep })), { state: 'buried', error: /`serializer`/ })
  const exact = { text: '1712238412889623551', safe: Number.MAX_SAFE_INTEGER, round: 1e20, fraction: 0.1 + 0.2 }
  t.strictSame((await task.waitFor(await task.put(exact, { keep }))).result, exact)
})

t.test('a list goes on behind a result that cannot be read', async t => {
  const { queue, task } = await open(t, {})
  for (const result of ['[0.1234567890123456789,-1712238412889623551]', '1']) {
    await queue.put('a', '', { keep })
    await queue.complete((await queue.reserve('a'))!, result)
  }
  const results = await Array.fromAsync(task.list(), ({ result, isResultDropped }) => [result, isResultDropped])
  t.strictSame(results, [[undefined, true], [1, undefined]])
})

t.test("a task refuses a storage whose status would show it another topic's jobs", async t => {
  const { storage, queue, task } = await open(t, {})
  storage.status = id => MemoryStorage.prototype.status.call(storage, id)
  const id = await queue.put('b', '', { keep })
  await queue.complete((await queue.reserve('b'))!, '"secret"')
  await t.rejects(task.status(id), { code: 'NOT_SUPPORTED', message: /topic/ })
  await t.rejects(task.waitFor(id), { code: 'NOT_SUPPORTED' })
  t.equal((await queue.waitFor(id)).state, 'done')
})

t.test('a value has the type that JSON gives it, unless the task has a serializer', async t => {
  const { queue } = await open(t, {})
  interface Order {
    readonly due: Date
  }
  const serializer = {
    serialize: ({ due }: Order) => due.toISOString(),
    deserialize: (body: Buffer): Order => ({ due: new Date(String(body)) })
  }
  const generic = <T>(handler: (value: T) => void): Task<T> => new Task<T>(queue, { topic: 'generic', handler })
  generic((_: number) => {})
  // @ts-expect-error the handler would get a string
  await new Task(queue, { topic: 'wrong', handler: ({ due }: Order) => due.getTime() }).close()
  await new Task<Order>(queue, { topic: 'named', serializer, handler: ({ due }) => due.getTime() }).close()
  const asText = new Task<Order, string>(queue, { topic: 'text', handler: ({ due }) => due.slice(0, 4) })
  const asDate = new Task(queue, { topic: 'date', serializer, handler: ({ due }) => due.getTime() })
  const order = { due: new Date(0) }
  t.equal((await asText.get(await asText.put(order)))?.value?.due.slice(0, 4), '1970')
  t.equal((await asDate.get(await asDate.put(order)))?.value?.due.getTime(), 0)
  const inferred = new Task(queue, { topic: 'count', handler: ({ count }: { count: number }) => count })
  // @ts-expect-error the handler takes a number
  await inferred.put({ count: '1' })
})
