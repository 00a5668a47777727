// own process: it expects warnings, some of which a process gives only once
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
  const task = new Task(queue, { topic: 'a', onError: error => errors.push(error), ...options })
  task.on('completed', ({ value }) => events.push(value)).on('failed', ({ job, ...event }) => events.push(event))
  return { clock, storage, queue, task, errors, events }
}

function warningsOf (t: Test): () => string[] {
  const calls = t.capture(process, 'emitWarning')
  return () => calls().map(({ args }) => String(args[0]))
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
    [create({ defaultJobOptions: { keep: '8d' } }), /^defaultJobOptions: keep/],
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
    [() => Reflect.apply(task.putBatch, task, [[{ value: 1 }], { delay: '1h' }]), /takes no further argument/],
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
  warningsOf(t)
  task.start()
  for (const way of [0, 1]) {
    t.strictSame(await task.waitFor(await task.put(way)), { state: 'done', isResultDropped: true })
    t.match(errors[way], { code: 'RESULT_DROPPED', message: 'resultSerializer' })
  }
  await t.rejects(task.waitFor(await task.put(2)), { code: 'DESERIALIZER_FAILED', message: /resultSerializer/ })
  t.strictSame(await task.waitFor(await task.put(undefined)), { state: 'done' })
})

t.test('a value that JSON changes is stored as before, with one warning', async t => {
  const { queue, task } = await open(t, {})
  const warnings = warningsOf(t)
  class Fields {
    name = 'anna'
  }
  await task.put({ absent: undefined, list: [null, true, 1.5, new Fields()], bare: Object.create(null) })
  t.strictSame(warnings(), [])
  const changed = {
    'value.due (Date)': { long: Array(5000).fill(1), due: new Date() },
    'value[0].tags (Set)': [{ tags: new Set() }],
    'value (Buffer)': Buffer.alloc(1),
    'value.sum (NaN)': { sum: NaN },
    'value[1] (undefined)': [1, undefined],
    'value.fail (function)': { fail }
  }
  for (const [index, [text, value]] of Object.entries(changed).entries()) {
    const [id] = await new Task(queue, { topic: `changed-${index}` }).putBatch([{ value }, { value }])
    t.equal(String((await queue.peek(id!))!.body), JSON.stringify(value))
    t.strictSame(warnings().map(warning => warning.includes(text)), [true], text)
  }
})

t.test("results and progress stay JSON beside a task's serializer, and a change causes a warning", async t => {
  const warnings = warningsOf(t)
  const { task } = await open(t, {
    topic: 'maps',
    serializer: { serialize: String, deserialize: String },
    handler: (_, { progress }) => {
      progress(NaN)
      return new Map([[1, 2]])
    }
  })
  task.start()
  t.strictSame(await task.waitFor(await task.put(new Date(), { keep })), { state: 'done', result: {} })
  t.match(warnings(), ['progress (NaN)', /result \(Map\).*resultSerializer/])
})

t.test('children() warns of a dropped result before the handler can act', async t => {
  const warnings = warningsOf(t)
  const { task } = await open(t, {
    handler: async (value, { children }) => value === 'child' ? 'x'.repeat(70_000) : await children().then(warnings)
  })
  task.start()
  const { result } = await task.waitFor(await task.putFlow('parent', { keep, children: [task.child('child')] }))
  t.match(result, [/lacks the result of child 1.*results\(\)/])
})
