/** The queue on top of the memory storage: argument validation, waiting workers, and stopping. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { realTimers } from '../../src/base/host/real-timers.ts'
import type { Job } from '../../src/jobs/job.ts'
import { JobQueue } from '../../src/jobs/job-queue.ts'
import { MemoryStorage } from '../../src/jobs/memory/storage.ts'
import { SQLiteStorage } from '../../src/jobs/sqlite/storage.ts'
import { VirtualClock } from './virtual-clock.ts'

const start = async (): Promise<JobQueue> => await new JobQueue().start()

t.test('put, reserve, delete', async t => {
  await using queue = await start()
  t.equal(await queue.put('orders', 'one'), 1)
  t.equal(await queue.put('orders', new Uint8Array([1, 2]), { priority: 1, ttr: '5s' }), 2)
  const job = await queue.reserve('orders')
  t.match(job, { id: 2, topic: 'orders', body: Buffer.from([1, 2]), priority: 1, ttrMs: 5000, attempts: 1 })
  await queue.delete(job!)
  await t.rejects(queue.delete(job!), { name: 'RingMQError', code: 'NOT_RESERVED' })
  const next = await queue.reserve(['other', 'orders'])
  t.equal(String(next!.body), 'one')
  await queue.delete(next!)
  t.equal(await queue.reserve('orders', { timeout: 0 }), undefined)
})

t.test('several jobs are reserved and deleted at once', async t => {
  await using queue = await start()
  const waiting = [queue.reserveBatch('a', 2), queue.reserve('a'), queue.reserveBatch(['a'], 5)]
  await queue.putBatch(['1', '2', '3', '4'].map(body => ({ topic: 'a', body })))
  const [two, one, rest] = await Promise.all(waiting) as [Job[], Job, Job[]]
  t.strictSame([two.map(({ id }) => id), one.id, rest.map(({ id }) => id)], [[1, 2], 3, [4]])
  await queue.delete(one)
  t.strictSame(await queue.deleteBatch([...two, one, ...rest]), [one], 'it was deleted before')
  t.strictSame(await queue.deleteBatch([]), [])
  t.strictSame(await queue.reserveBatch('a', 10, { timeout: 0 }), [])
  t.strictSame(await queue.allStats(), new Map())
})

t.test('a job with a unique id is put once', async t => {
  await using queue = await start()
  t.equal(await queue.put('a', 'x', { idempotencyKey: 'order-17', keep: 0 }), 1)
  t.strictSame(
    await queue.putBatch([{ topic: 'a', body: 'x', idempotencyKey: 'order-17', keep: 0 }, { topic: 'a', body: 'z' }]),
    [
      1,
      2
    ]
  )
  t.equal((await queue.stats('a')).ready, 2)
})

t.test('workers wait for a job, the first one first', async t => {
  await using queue = await start()
  const waiting = [queue.reserve('a'), queue.reserve(['b', 'a']), queue.reserve('b')]
  const ids = await queue.putBatch([{ topic: 'a', body: '1' }, { topic: 'a', body: '2' }, { topic: 'b', body: '3' }])
  t.strictSame(ids, [1, 2, 3])
  const jobs = await Promise.all(waiting)
  t.strictSame(jobs.map(job => job!.id), [1, 2, 3])
  for (const job of jobs) await queue.delete(job!)
})

t.test('a waiting worker gets a job when its delay or the TTR of another worker is over', async t => {
  const clock = new VirtualClock()
  await using queue = await new JobQueue({ storage: new MemoryStorage({ clock }) }).start()
  const reserveDuring = async (ms: number): Promise<Job | undefined> =>
    (await Promise.all([queue.reserve('a'), sleep(5).then(() => clock.advance(ms))]))[0]
  await queue.put('a', 'later', { delay: 20 })
  const job = await reserveDuring(21)
  t.match(job, { attempts: 1, body: Buffer.from('later') })
  await queue.delete(job!)
  await queue.put('a', 'abandoned', { ttr: '20ms' })
  const [first, second] = [await queue.reserve('a'), await reserveDuring(21)]
  t.match(second, { id: first!.id, attempts: 2 })
  await t.rejects(queue.release(first!), { code: 'NOT_RESERVED' })
  await t.rejects(queue.touch(first!), { code: 'NOT_RESERVED' })
  await queue.delete(second!)
})

t.test('a waiting worker gets a job that another process puts', async t => {
  const path = join(t.testdir(), 'jobs.db')
  await using here = await new JobQueue({ storage: new SQLiteStorage({ path }) }).start()
  await using there = await new JobQueue({ storage: new SQLiteStorage({ path }) }).start()
  const waiting = here.reserve('a')
  await there.put('a', 'x')
  const job = await waiting
  t.equal(job?.id, 1)
  await there.delete(job!)
  await here.stop({ timeout: 0 })
})

t.test('a wait ends by its signal or its time', async t => {
  await using queue = await start()
  const cancelling = new AbortController()
  const waiting = queue.reserve('a', { signal: cancelling.signal })
  cancelling.abort(new Error('enough'))
  await t.rejects(waiting, { message: 'enough' })
  await t.rejects(queue.reserve('a', { signal: cancelling.signal }), { message: 'enough' })
  t.equal(await queue.reserve('a', { timeout: 5 }), undefined)
  await queue.put('a', 'x')
  const job = await queue.reserve('a', { timeout: 0 })
  t.equal(job?.id, 1)
  await queue.delete(job!)
})

t.test('release, bury and kick', async t => {
  await using queue = await start()
  await queue.put('a', 'x')
  await queue.release((await queue.reserve('a'))!, { priority: 3, delay: '1h' })
  t.match(await queue.peek(1), { state: 'delayed', priority: 3 })
  await queue.kick(1)
  await queue.bury((await queue.reserve('a'))!, { priority: 4 })
  t.strictSame(await queue.stats('a'), { delayed: 0, ready: 0, reserved: 0, buried: 1, failed: 1 })
  t.match(await queue.peekNext('a', 'buried'), { id: 1, priority: 4 })
  t.equal(await queue.peekNext('a'), undefined)
  t.equal(await queue.kickBuried('a', 10), 1)
  t.equal(await queue.kickBuried('a', 10), 0)
  await t.rejects(queue.kick(1), { code: 'NOT_FOUND', message: /buried or delayed/ })
  t.match(await queue.peekNext('a'), { id: 1, state: 'ready' })
  await queue.delete(1)
  await t.rejects(queue.delete(1), { code: 'NOT_FOUND' })
  t.equal(await queue.peek(1), undefined)
  t.strictSame(await queue.allStats(), new Map())
})

t.test('deleting by id completes a job that this queue has reserved, and cancels one that another queue holds', async t => {
  const path = join(t.testdir(), 'jobs.db')
  await using queue = await new JobQueue({ storage: new SQLiteStorage({ path }) }).start()
  await using other = await new JobQueue({ storage: new SQLiteStorage({ path }) }).start()
  const [id, second] = [await queue.put('a', 'x', { keep: '1h' }), await queue.put('a', 'y', { keep: '1h' })]
  const [job] = await queue.reserveBatch('a', 2)
  await other.delete(second)
  await t.rejects(queue.delete(second), { code: 'NOT_FOUND' })
  await queue.delete(id)
  t.strictSame([queue.holds(job!), await queue.peek(id)], [false, undefined])
  t.strictSame([await queue.status(id), await queue.status(second)], [{ state: 'done' }, { state: 'cancelled' }])
})

t.test('what is due is shown as ready, although nobody waits', async t => {
  const clock = new VirtualClock()
  await using queue = await new JobQueue({ storage: new MemoryStorage({ clock }) }).start()
  await queue.put('a', 'x', { delay: '1h' })
  clock.advance(3_600_000)
  t.match(await queue.peek(1), { state: 'ready' })
  await queue.put('a', 'y', { delay: '1h' })
  clock.advance(3_600_000)
  t.match(await queue.stats('a'), { ready: 2 })
  await queue.delete(2)
})

t.test('a stop ends waits, lets workers finish, and then refuses everything', async t => {
  const queue = await start()
  await queue.put('a', 'x')
  const job = await queue.reserve('a')
  const waiting = queue.reserve('a')
  let isStopped = false
  const stopping = queue.stop().then(() => {
    isStopped = true
  })
  t.equal(await waiting, undefined)
  t.equal(await queue.put('a', 'y'), 2, 'the worker may put jobs as part of its work')
  await t.rejects(queue.reserve('a'), { code: 'CLOSED' })
  await queue.touch(job!)
  t.equal(isStopped, false)
  await queue.delete(job!)
  await stopping
  await t.rejects(queue.put('a', 'z'), { code: 'CLOSED' })
  await t.rejects(queue.stats('a'), { code: 'CLOSED' })
  await t.rejects(queue.start(), { code: 'CLOSED' })
  await queue.stop()
})

t.test('a stop does not wait for ever for a worker that never finishes', async () => {
  const queue = await start()
  await queue.putBatch([{ topic: 'a', body: 'x' }, { topic: 'b', body: 'y', ttr: '1ms' }])
  await queue.reserve('b')
  await queue.reserve('a')
  await queue.stop({ timeout: 1 })
})

t.test('a stop finishes the calls that were made before it, also those with several steps', async t => {
  const storage = new SQLiteStorage({ path: join(t.testdir(), 'jobs.db'), flush: 'os' })
  const queue = await new JobQueue({ storage }).start()
  await queue.putBatch([{ topic: 'a', body: '1' }, { topic: 'a', body: '2', delay: '1h' }])
  const calls = Promise.all([queue.delete(1), queue.kick(2), queue.put('a', '3')])
  await queue.stop()
  await calls
  await using next = await new JobQueue({ storage }).start()
  t.strictSame(await next.stats('a'), { delayed: 0, ready: 2, reserved: 0, buried: 0 })
})

t.test('a job that was handed to another process stays reserved after a stop', async t => {
  const storage = new MemoryStorage()
  const here = await new JobQueue({ storage }).start()
  await here.put('a', 'x')
  const job = await here.reserve('a')
  await here.stop({ timeout: 0 })
  await using there = await new JobQueue({ storage }).start()
  t.equal(await there.reserve('a', { timeout: 0 }), undefined)
  await t.resolves(there.delete(job!))
})

t.test('a stop while the storage opens closes it', async t => {
  const storage = new SQLiteStorage({ path: join(t.testdir(), 'jobs.db') })
  const queue = new JobQueue({ storage })
  await Promise.all([queue.start(), queue.stop()])
  await t.rejects(storage.counts(), { code: 'CLOSED' })
})

t.test('the default timeout of a second stop does not shorten the first', async t => {
  const queue = await start()
  await queue.put('a', 'x', { ttr: '1h' })
  const job = await queue.reserve('a')
  const timers = t.capture(realTimers, 'setTimeout', setTimeout)
  const stops = [queue.stop({ timeout: '1m' }), queue.stop()]
  t.strictSame(timers().map(({ args }) => args[1]), [60_000])
  await queue.delete(job!)
  await Promise.all(stops)
})

t.test('a release by hand counts as an attempt unless it postpones', async t => {
  await using queue = await start()
  await queue.put('a', 'x')
  await queue.release((await queue.reserve('a'))!)
  await queue.release((await queue.reserve('a'))!, { postpone: true })
  t.match(await queue.peek(1), { state: 'ready', attempts: 1 })
})

t.test('a worker with a backlog in memory lets timers run', async t => {
  await using queue = await start()
  await queue.put('a', 'x')
  const fired = AbortSignal.timeout(1)
  for (let left = 1_000_000; left > 0 && !fired.aborted; left--) await queue.release((await queue.reserve('a'))!)
  t.equal(fired.aborted, true)
})

t.test('a storage has one queue at a time', async t => {
  const storage = new MemoryStorage()
  const queue = await new JobQueue({ storage }).start()
  const second = new JobQueue({ storage })
  await t.rejects(second.start(), { code: 'INVALID_ARGUMENT' })
  await second.stop()
  await queue.put('a', 'x')
  await queue.stop()
  const next = await new JobQueue({ storage }).start()
  await next.stop()
})

t.test('wrong values are refused, with what is allowed', async t => {
  await using queue = await start()
  const rejected = async (call: () => unknown, message: RegExp): Promise<void> => {
    await t.rejects(async () => await call(), { code: 'INVALID_ARGUMENT', message })
  }
  const anything = (value: unknown): never => value as never
  await rejected(() => queue.put('', 'x'), /^topic: ""/)
  await rejected(() => queue.put('\ud800', 'x'), /^topic/)
  await rejected(() => queue.put('a', anything({})), /^body: an object .*JSON.stringify/)
  await rejected(() => queue.put('a', 'x'.repeat(2 ** 24 + 1)), /^body: .*at most/)
  await rejected(() => queue.put('a', 'x', { priority: -1 }), /^priority: -1/)
  await rejected(() => queue.put('a', 'x', { ttr: 0 }), /^ttr: 0/)
  await rejected(() => queue.put('a', 'x', { delay: anything('5 years') }), /^delay/)
  await rejected(() => queue.put('a', 'x', anything({ dealy: 5 })), /did you mean delay\?/)
  await rejected(() => queue.putBatch([anything({ topic: 'a', boddy: 'x' })]), /did you mean body\?/)
  await rejected(() => queue.put('a', 'x', { idempotencyKey: 'ä'.repeat(128) }), /^idempotencyKey: .*1 to 255 bytes/)
  await rejected(() => queue.reserve([]), /^topics/)
  await rejected(() => queue.reserveBatch('a', 1001), /^count: 1001/)
  await rejected(() => queue.deleteBatch(anything([1])), /^job: 1/)
  await rejected(() => queue.reserve('a', { timeout: -1 }), /^timeout/)
  await rejected(() => queue.release(anything(1)), /^job: 1 .* reserve returned/)
  await rejected(() => queue.peekNext('a', anything('done')), /^state/)
  await rejected(() => queue.kickBuried('a', 0), /^count/)
  await rejected(() => new JobQueue(anything({ storage: 'redis://127.0.0.1' })), /^storage/)
  await t.rejects(new JobQueue().put('a', 'x'), { code: 'NOT_STARTED' })
  t.strictSame(await queue.putBatch([]), [])
})

t.test('so many may wait, and no more', async t => {
  await using queue = await start()
  const waiting = Array.from({ length: 10_000 }, async () => await queue.reserve('a'))
  await t.rejects(queue.reserve('a'), { code: 'TOO_MANY_WAITING', canRetry: true })
  await queue.putBatch(Array.from({ length: 10_000 }, () => ({ topic: 'a', body: 'x' })))
  const jobs = await Promise.all(waiting)
  t.equal(new Set(jobs.map(job => job!.id)).size, 10_000)
  await Promise.all(jobs.map(async job => await queue.delete(job!)))
})

t.test('reserves that share a claim all get a job, although the storage returns fewer than are ready', async t => {
  const storage = new MemoryStorage()
  const claim = storage.claim.bind(storage)
  storage.claim = async (topics, _, token) => await claim(topics, 1, token)
  await using queue = await new JobQueue({ storage }).start()
  await queue.putBatch(['1', '2', '3'].map(body => ({ topic: 'a', body })))
  const jobs = await Promise.all(Array.from({ length: 4 }, async () => await queue.reserve('a', { timeout: 0 })))
  t.same(jobs.map(job => job?.id), [1, 2, 3, undefined])
})
