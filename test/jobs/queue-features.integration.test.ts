/** Results, flows, limits and schedules as programs use them, on the storage in memory. */
import t from 'tap'
import { newSchedule } from '../../src/jobs/queue/feature-arguments.ts'
import {
  type Flow,
  type FlowChild,
  JobQueue,
  type JobState,
  type JobStorage,
  MemoryStorage,
  PermanentError,
  RingMQError,
  Task
} from '../../src/jobs/index.ts'
import { until } from '../support/until.ts'
import { featureConformance } from './features/conformance.ts'
import { VirtualClock } from './virtual-clock.ts'
import { resetWarnings } from '../support/warnings.ts'

resetWarnings(t)

const ignore = (): void => {}

// A program's own storage, which was written before the optional features.
featureConformance(t, async () => {
  const memory = new MemoryStorage()
  const methods = ['open', 'close', 'put', 'claim', 'finish', 'extend', 'sweep', 'find', 'first', 'counts'] as const
  const storage = { isShared: false, ...Object.fromEntries(methods.map(name => [name, memory[name].bind(memory)])) }
  const rest = { advance: async () => {}, putBack: async () => {}, isPersistent: false, wallMs: Date.now }
  return { connect: async () => storage as JobStorage, ...rest }
}, [])

t.test("a handler's progress and return value reach whoever waits, before or after", async t => {
  await using queue = await new JobQueue().start()
  const seen = Promise.withResolvers<unknown>()
  const sum = new Task(queue, {
    topic: 'sums',
    handler: async (numbers: number[], { progress }) => {
      for (const done of numbers.keys()) progress({ done })
      await seen.promise
      return { sum: numbers.reduce((a, b) => a + b, 0) }
    }
  })
  const id = await sum.put([1, 2, 3], { keep: '1m' })
  t.strictSame(await sum.waitFor(id, { timeout: 0 }), { state: 'pending' })
  sum.start()
  const { state, result } = await sum.waitFor(id, { onProgress: seen.resolve })
  t.strictSame([state, result?.sum, await seen.promise], ['done', 6, { done: 2 }])
  t.strictSame(await queue.waitFor(id), { state: 'done', result: Buffer.from('{"sum":6}') })
})

t.test('progress that is too large is reported once, and does not fail its job', async t => {
  await using queue = await new JobQueue().start()
  const errors: unknown[] = []
  const task = new Task<void>(queue, {
    topic: 'a',
    retries: 0,
    handler: (_, { progress }) => [1024, 2048].forEach(bytes => progress('x'.repeat(bytes))),
    onError: error => errors.push(error)
  })
  task.start()
  t.strictSame(await task.waitFor(await task.put(undefined, { keep: '1m' })), { state: 'done' })
  t.match(errors, { length: 1, 0: { code: 'MESSAGE_TOO_LARGE' } })
})

t.test("a parent reads the results of other programs' children as JSON, text or bytes", async t => {
  await using queue = await new JobQueue().start()
  const seen: unknown[] = []
  const parent = new Task<void>(queue, {
    topic: 'parent',
    retries: 0,
    handler: async (_, { children }) => seen.push(...(await children()).map(({ result }) => result))
  })
  parent.start()
  const results = ['[1]', 'sent', Buffer.of(255)]
  const id = await parent.putFlow(undefined, {
    keep: '1m',
    children: results.map(() => ({ topic: 'child', body: '' }))
  })
  for (const result of results) await queue.complete((await queue.reserve('child'))!, result)
  await parent.waitFor(id)
  t.strictSame(seen, [[1], 'sent', Buffer.of(255)])
})

t.test('the kick of a failed root names the buried job, and buried jobs can be listed', async t => {
  await using queue = await new JobQueue().start()
  const leaf = { topic: 'leaf', body: '' }
  const id = await queue.putFlow({ topic: 'a', body: '', children: [leaf, { ...leaf, children: [leaf, leaf] }] })
  const [first, ...others] = await queue.reserveBatch('leaf', 3)
  await queue.delete(first!)
  for (const job of others) await queue.bury(job, { error: 'broken' })
  await t.rejects(queue.kick(id), { code: 'NOT_FOUND', message: `kick job ${others[0]!.id} of leaf` })
  const buried = await queue.peekBatch('leaf', 'buried', 9)
  t.strictSame(buried.map(job => [job.id, job.lastError]), others.map(job => [job.id, 'broken']))
})

t.test('a handler may return anything: only a result that is kept is serialized, and never fails its job', async t => {
  await using queue = await new JobQueue().start()
  const cycle: Record<string, unknown> = {}
  cycle['self'] = cycle
  let serialized = 0
  const values = [cycle, 1n, 'x'.repeat(70_000), { toJSON: () => ++serialized }, undefined]
  const errors: unknown[] = []
  const task = new Task(queue, { topic: 'a', handler: (i: number) => values[i], onError: error => errors.push(error) })
  task.start()
  for (const index of values.keys()) await task.put(index)
  await until(async () => (await queue.allStats()).size === 0)
  t.strictSame([errors, serialized], [[], 0])

  const statuses = []
  for (const index of values.keys()) {
    statuses.push(await task.waitFor(await task.put(index, { keep: '1m' })).catch(error => error.code))
  }
  const dropped = 'RESULT_DROPPED'
  t.strictSame(statuses, [dropped, dropped, dropped, { state: 'done', result: 1 }, { state: 'done' }])
  t.match(errors, [/circular/, /BigInt/, /70002 bytes/].map(message => ({ code: 'RESULT_DROPPED', message })))
})

t.test('a permanent error skips the retries and fails the flow, until the child is kicked', async t => {
  await using queue = await new JobQueue().start()
  let isMended = false
  const double = new Task(queue, {
    topic: 'double',
    onError: ignore,
    handler: (value: number) => {
      if (value === 2 && !isMended) throw new PermanentError('two is not allowed')
      return 2 * value
    }
  })
  const sum = new Task(queue, {
    topic: 'sum',
    handler: async (_: null, { children }) => (await children<number>()).map(({ result }) => result).join('+')
  })
  for (const task of [double, sum]) task.start()
  const id = await sum.putFlow(null, { keep: '1m', children: [1, 2, 3].map(value => double.child(value)) })
  t.strictSame(await sum.waitFor(id), { state: 'failed', error: 'PermanentError: two is not allowed' })
  t.match(await queue.peekNext('double', 'buried'), { attempts: 1, parent: id, lastError: /two is not allowed/ })
  await t.rejects(queue.kick(id), { code: 'NOT_FOUND' })
  isMended = true
  await queue.kickBuried('double', 9)
  t.strictSame(await sum.waitFor(id), { state: 'done', result: '2+4+6' })
})

t.test('workers without a task complete, fail, report and cancel', async t => {
  await using queue = await new JobQueue().start()
  const id = await queue.putFlow({ topic: 'parent', body: '', keep: '1m', children: [{ topic: 'child', body: '' }] })
  const waiting = queue.reserve('parent')
  await queue.release((await queue.reserve('child'))!, { error: new Error('ü'.repeat(500)) })
  const child = (await queue.reserve('child'))!
  await queue.touch(child, { progress: 'half' })
  const { error, progress } = await queue.status(child.id)
  t.ok(error!.startsWith('Error: üü') && Buffer.byteLength(error!) <= 256)
  t.equal(String(progress), 'half')
  await t.rejects(queue.complete(child, Buffer.alloc(65_537)), { code: 'MESSAGE_TOO_LARGE' })
  await queue.complete(child, 'small')
  await queue.bury((await waiting)!, { error: 'no space' })
  t.strictSame(await queue.waitFor(id), { state: 'buried', error: 'no space' })
  t.match(await queue.children(id), [{ state: 'done', result: Buffer.from('small') }])

  const other = await queue.putFlow({ topic: 'b', body: '', keep: '1m', children: [{ topic: 'b', body: '' }] })
  await queue.delete(other)
  t.strictSame([await queue.waitFor(other), await queue.peekNext('b')], [{ state: 'cancelled' }, undefined])
})

t.test('waiting workers get their jobs when a limit admits them', async t => {
  await using queue = await new JobQueue().start()
  await queue.setLimits('rated', { rate: 1, per: '20ms' })
  t.strictSame(await queue.limits('rated'), { rate: 1, per: '20ms' })
  await queue.setLimits('single', { concurrency: 1 })
  await queue.putBatch(['rated', 'rated', 'rated', 'single', 'single'].map(topic => ({ topic, body: '', ttr: '1h' })))
  const rated = await Promise.all([1, 2, 3].map(async () => (await queue.reserve('rated'))!))
  t.strictSame(await queue.deleteBatch(rated), [])
  const [first, second] = [queue.reserve('single'), queue.reserve('single')]
  await queue.delete((await first)!)
  await queue.delete((await second)!)
})

t.test('a schedule runs in virtual time, also after the clock has jumped ahead and back', async t => {
  const clock = new VirtualClock()
  await using queue = await new JobQueue({ storage: new MemoryStorage({ clock }) }).start()
  const reports = new Task<string>(queue, { topic: 'reports', handler: ignore })
  await reports.setSchedule('nightly', 'pdf', { cron: '0 3 * * *', timeZone: 'Europe/Berlin', overlap: 'allow' })
  const dayMs = 86_400_000
  const runsAfter = async (ms: number): Promise<number> => {
    clock.advance(ms)
    return (await queue.stats('reports')).ready
  }
  t.strictSame([await runsAfter(0), await runsAfter(dayMs), await runsAfter(100 * dayMs)], [0, 1, 2])
  t.match(await queue.listSchedules(), [{ name: 'nightly', droppedTicks: 99 }])
  t.equal(String((await queue.peekNext('reports'))!.body), '"pdf"')
  clock.putBack(100 * dayMs)
  t.strictSame([await runsAfter(0), await runsAfter(dayMs)], [2, 3])
})

t.test('missed ticks and a clock that is set back cause one warning each', async t => {
  const clock = new VirtualClock()
  await using queue = await new JobQueue({ storage: new MemoryStorage({ clock }) }).start()
  for (const name of ['first', 'second']) await queue.setSchedule(name, { topic: 'a', body: '' }, { every: '1m' })
  const warnings = t.capture(process, 'emitWarning')
  clock.advance(3_600_000)
  await queue.stats('a')
  t.match(warnings(), [{ args: [/"first" of "a": 58 of its ticks did not run/, 'RingMQWarning'] }])
  clock.putBack(7_200_000)
  await queue.stats('a')
  t.match(warnings(), [{ args: [/the clock was set back/, 'RingMQWarning'] }])
})

t.test('schedules keep ticking while all workers are busy', async t => {
  const clock = new VirtualClock()
  await using queue = await new JobQueue({ storage: new MemoryStorage({ clock }) }).start()
  await queue.setSchedule('slow', { topic: 'a', body: 'slow', ttr: '1d' }, { every: '1h', overlap: 'skip' })
  clock.advance(3_600_000)
  const job = await queue.reserve('a')
  clock.advance(3_600_000)
  await until(async () => (await queue.listSchedules())[0]!.droppedTicks === 1, 'the overlapping tick is dropped')
  await queue.delete(job!)
  t.equal(await queue.reserve('a', { timeout: 0 }), undefined)
})

t.test('a sweep that fails while claims succeed causes a warning', async t => {
  const storage = new MemoryStorage()
  storage.sweep = async () => await Promise.reject(new RingMQError('STORAGE_FAILED', 'SELECT command denied'))
  const warnings = t.capture(process, 'emitWarning')
  await using queue = await new JobQueue({ storage }).start()
  for (let round = 0; round < 2; round++) await queue.reserve('a', { timeout: 0 })
  t.match(warnings(), [{ args: [/SELECT command denied/, 'RingMQWarning'] }])
})

t.test('a blocked job fits the types of programs that know no flows', async t => {
  await using queue = await new JobQueue().start()
  const id = await queue.putFlow({ topic: 'a', body: '', children: [{ topic: 'b', body: '' }] })
  const job = (await queue.peek(id))!
  const state: JobState = job.state
  const counts: Record<string, number> = await queue.stats('a')
  t.strictSame([state, job.isBlocked, counts['blocked']], ['delayed', true, 1])
  await t.rejects(queue.kick(id), { code: 'NOT_FOUND', message: /waits for its children/ })
})

t.test('a wait outlasts an outage, and ends with its timeout, its signal or the queue', async t => {
  const storage = new MemoryStorage()
  const queue = await new JobQueue({ storage }).start()
  const id = await queue.put('a', '', { keep: '1m' })
  const status = storage.status.bind(storage)
  storage.status = async () => await Promise.reject(new RingMQError('UNAVAILABLE', 'away', { canRetry: true }))
  await t.rejects(queue.waitFor(id, { timeout: 1 }), { code: 'UNAVAILABLE' })
  const waiting = queue.waitFor(id)
  storage.status = status
  await queue.complete((await queue.reserve('a'))!)
  t.strictSame(await waiting, { state: 'done' })

  const next = await queue.put('a', '', { keep: '1m' })
  t.strictSame(await queue.waitFor(next, { timeout: 1 }), { state: 'pending' })
  const leaving = new AbortController()
  const [left, stopped] = [queue.waitFor(next, { signal: leaving.signal }), queue.waitFor(next)]
  leaving.abort(new Error('the request was closed'))
  await t.rejects(left, { message: 'the request was closed' })
  await Promise.all([t.rejects(stopped, { code: 'CLOSED' }), queue.stop()])
})

t.test("a program's own storage is refused for control first, and gets a schedule's job with fixed keys", async t => {
  const storage = Object.assign(new MemoryStorage(), { cancel: undefined, setLimits: undefined })
  await using queue = await new JobQueue({ storage: storage as unknown as JobStorage }).start()
  await t.rejects(queue.put('a', '', { key: 'anna', keepFailed: '1d' }), { message: /not support control of jobs/ })

  const keysWith = (options: object): string[] =>
    Object.keys(newSchedule('nightly', { topic: 'a', body: '', ...options }, { every: '1h' }).job)
  const always = ['topic', 'body', 'priority', 'ttrMs', 'key', 'keepMs']
  t.strictSame(keysWith({}), always)
  t.strictSame(keysWith({ keep: '1h' }), always)
  t.strictSame(keysWith({ keepFailed: '1h' }), [...always, 'keepFailedMs'])
})

t.test('a storage that rejects progress does not cost the job its reservation', async t => {
  const storage = new MemoryStorage()
  const extend = storage.extend.bind(storage)
  const touched = Promise.withResolvers<boolean>()
  storage.extend = async (job, token, progress) => {
    if (progress !== undefined) throw new RingMQError('NOT_SUPPORTED', 'the brokers are too old')
    touched.resolve(true)
    return await extend(job, token)
  }
  await using queue = await new JobQueue({ storage }).start()
  const errors: unknown[] = []
  const task = new Task<void, boolean>(queue, {
    topic: 'a',
    onError: error => errors.push(error),
    handler: async (_, { progress }) => {
      progress(1)
      return await touched.promise
    }
  })
  task.start()
  t.strictSame(await task.waitFor(await task.put(undefined, { keep: '1m' })), { state: 'done', result: true })
  t.match(errors, { length: 1, 0: { code: 'NOT_SUPPORTED' } })
})

t.test('a task repeats its progress with the next touch, because a failover loses it', async t => {
  const storage = new MemoryStorage()
  const sent: Array<string | undefined> = []
  const touchedTwice = Promise.withResolvers<void>()
  storage.extend = async (_job, _token, progress) => {
    if (sent.push(progress?.toString()) === 2) touchedTwice.resolve()
    return true
  }
  await using queue = await new JobQueue({ storage }).start()
  const task = new Task<void>(queue, {
    topic: 'a',
    handler: async (_, { progress }) => {
      progress(1)
      await touchedTwice.promise
    }
  })
  task.start()
  await task.put(undefined, { ttr: '3s' })
  await touchedTwice.promise
  t.same(sent, ['1', '1'])
})

t.test('invalid arguments are named, and nothing is stored', async t => {
  await using queue = await new JobQueue().start()
  const job = { topic: 'a', body: '' }
  const withChildren = (count: number, child: FlowChild = job): FlowChild => ({
    ...job,
    children: Array(count).fill(child)
  })
  const cycle = { ...job, children: [] as FlowChild[] }
  cycle.children.push(cycle)
  const flows: ReadonlyArray<[Flow, RegExp]> = [
    [cycle, /100 jobs deep/],
    [withChildren(1001), /1001 children/],
    [withChildren(1000, withChildren(1000)), /more than 10000 jobs/],
    [withChildren(25, { ...job, body: Buffer.alloc(2 ** 20) }), /24 MiB/],
    [withChildren(1, { ...job, idempotencyKey: 'x' } as FlowChild), /only the root/],
    [withChildren(1, { ...job, onChildFailure: 'run' } as FlowChild), /onChildFailure/],
    [withChildren(1, null as never), /a job of a flow/],
    [{ ...job, onChildFailure: 'ignore' as 'run' }, /'fail' or 'run'/]
  ]
  const calls: ReadonlyArray<[() => Promise<unknown>, RegExp]> = [
    ...flows.map(([flow, message]): [() => Promise<unknown>, RegExp] => [() => queue.putFlow(flow), message]),
    [() => queue.put('a', '', { keep: '31d' }), /keep.*30d/],
    [() => queue.put('a', '', { delay: '30' as never }), /a text needs a unit, such as '30s'/],
    [() => queue.put('a', '', { jobId: 'x' } as never), /jobId; .* idempotencyKey$/],
    [() => queue.put('a', '', { sizeLimit: 1 } as never), /sizeLimit; the options are priority, delay/],
    [() => queue.setLimits('a', { max: 5, duration: 1000 } as never), /max; .*rate and per$/],
    [() => queue.setSchedule('s', job, { pattern: '@daily' } as never), /pattern; use cron$/],
    [async () => new JobQueue(new MemoryStorage() as never), /\{ storage \}/],
    [() => queue.put('a', '', { key: 'ü'.repeat(101) }), /key.*200 bytes/],
    [() => queue.setLimits('a', { concurrency: 0 }), /concurrency/],
    [() => queue.setLimits('a', { attemptsMax: 65_536 }), /attemptsMax.*65535/],
    [() => queue.setLimits('a', { per: '1s' }), /need a rate/],
    [() => queue.setLimits('a', { rate: 1, per: '25h' }), /per/],
    [() => queue.setSchedule('s', job, { cron: '61 * * * *' }), /cron expression/],
    [() => queue.setSchedule('s', job, { cron: '@daily', timeZone: 'Europe/Atlantis' }), /Atlantis/],
    [() => queue.setSchedule('s', job, { every: '10ms' }), /interval/],
    [() => queue.setSchedule('', job, { every: '1h' }), /name/],
    [() => queue.setSchedule('s', { ...job, delay: 5 } as typeof job, { every: '1h' }), /delay/]
  ]
  for (const [call, message] of calls) await t.rejects(call(), { code: 'INVALID_ARGUMENT', message })
  t.strictSame([await queue.allStats(), await queue.listSchedules(), await queue.limits('a')], [new Map(), [], {}])
})

t.test('schedules, limited topics and waits are bounded', async t => {
  const storage = new MemoryStorage()
  const queue = await new JobQueue({ storage }).start()
  const [job, timing] = [{ topic: 'a', body: '' }, { every: '1h' }] as const
  const id = await queue.put('a', '', { keep: '1m' })
  const schedule = newSchedule('first', job, timing)
  storage.status = async () => await new Promise(ignore)
  for (let index = 0; index < 10_000; index++) {
    await storage.setSchedule({ ...schedule, name: String(index) })
    await storage.setLimits(String(index), { concurrency: 1 })
    queue.waitFor(id).catch(ignore)
  }
  await t.rejects(queue.setSchedule('more', job, timing), { code: 'QUEUE_FULL', message: /10000 schedules/ })
  await t.rejects(queue.setLimits('more', { concurrency: 1 }), { code: 'QUEUE_FULL', message: /10000 topics/ })
  await t.rejects(queue.waitFor(id), { code: 'TOO_MANY_WAITING' })
  await t.resolves(Promise.all([queue.setSchedule('0', job, timing), queue.setLimits('0', { concurrency: 2 })]))
  await queue.stop()
})

t.test('a tick waits while the storage is full', async t => {
  const clock = new VirtualClock()
  await using queue = await new JobQueue({ storage: new MemoryStorage({ clock, bytesMax: 10_000 }) }).start()
  await queue.setSchedule('report', { topic: 'a', body: Buffer.alloc(3000) }, { every: '1h' })
  const id = await queue.put('b', Buffer.alloc(5000))
  clock.advance(3_600_000)
  t.match(await queue.stats('a'), { ready: 0 })
  await queue.delete(id)
  t.match(await queue.stats('a'), { ready: 1 })
})
