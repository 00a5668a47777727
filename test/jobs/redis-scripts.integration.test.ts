/** The sequences that could break a Redis storage that runs one script for a put, and one for outcomes and a claim. */
import { Redis } from 'ioredis'
import t, { type Test } from 'tap'
import { timingOf } from '../../src/client/schedule-timing.ts'
import { JobQueue, RedisStorage, Task } from '../../src/jobs/index.ts'
import type { Outcome } from '../../src/jobs/storage/storage.ts'
import { OutageProxy } from '../support/outage-proxy.ts'
import { until } from '../support/until.ts'
import { newJob } from './kit.ts'
import { RedisServer, withoutRedis } from './redis-server.ts'

t.jobs = 8

const skip = withoutRedis ?? false
const deleted: Outcome = { to: 'deleted' }
const hourMs = 3_600_000

/** Only `storage` is behind the proxy, unless the server is a cluster. */
async function start (t: Test, { isCluster = false, timeout = 120_000 } = {}) {
  const proxy = await OutageProxy.open(t)
  const server = await RedisServer.start(t, { isCluster, announcedPort: proxy.port })
  proxy.targetPort = server.port
  const storage = new RedisStorage({ url: `redis://${proxy.address}`, isCluster, timeout })
  const other = new RedisStorage({ url: server.url, isCluster })
  const client = new Redis(server.url)
  t.teardown(async () => await Promise.all([storage.close(), other.close(), client.disconnect()]))
  await Promise.all([storage.open(), other.open()])
  const scriptsOf = async (work: () => Promise<unknown>): Promise<number> => {
    await client.config('RESETSTAT')
    await work()
    const counts = (await client.info('commandstats')).matchAll(/cmdstat_eval\w*:calls=(\d+)/g)
    return counts.reduce((sum, [, calls]) => sum + Number(calls), 0)
  }
  const untilCount = (key: string, count: number): Promise<unknown> =>
    until(async () => await client.zcard(`ringmq:{topic:a}:${key}`) === count)
  return { proxy, server, storage, other, client, scriptsOf, untilCount }
}

const jobsOf = (count: number) => Array.from({ length: count }, () => newJob('a', { ttrMs: hourMs }))

t.test('a put runs one script, and so does each job of a task', { skip }, async t => {
  const { server, scriptsOf } = await start(t)
  await using queue = await new JobQueue({ storage: new RedisStorage({ url: server.url }) }).start()
  const count = 100
  let completed = 0
  const task = new Task(queue, { topic: 'a', handler: async () => {} }).on('completed', () => completed++)
  const forPuts = await scriptsOf(async () => {
    for (let index = 0; index < count; index++) await task.put(index)
  })
  t.equal(forPuts, count)
  const forJobs = await scriptsOf(async () => {
    task.start()
    await until(() => completed === count)
  })
  t.ok(forJobs < 1.5 * count, 'the rest are sweeps, polls and registrations')
})

for (const isCluster of [false, true]) {
  const where = isCluster ? ', in a cluster' : ''
  t.test(`the response to outcomes and their claim is lost: the retry gets the same${where}`, { skip }, async t => {
    const { proxy, storage, untilCount } = await start(t, { isCluster })
    await storage.put(jobsOf(4))
    const [first, second] = await storage.claim(['a'], 2, 'old')
    proxy.dropResponses()
    const calls = Promise.all([
      storage.finish(first!, 'old', deleted),
      storage.finish(second!, 'wrong', deleted),
      storage.claim(['a'], 1, 'new')
    ])
    await untilCount('ready', 1)
    proxy.goAway()
    proxy.recover()
    t.match(await calls, [true, false, [{ id: 3, attempts: 1 }]])
    t.match((await storage.counts()).get('a'), { ready: 1, reserved: 2 })
  })
}

t.test('the lost claim had found nothing: its outcome keeps its answer, and a new job is found', { skip }, async t => {
  const { proxy, storage, other, untilCount } = await start(t)
  await storage.put(jobsOf(1))
  const [job] = await storage.claim(['a'], 1, 'old')
  proxy.dropResponses()
  const calls = Promise.all([storage.finish(job!, 'old', deleted), storage.claim(['a'], 1, 'new')])
  await untilCount('reserved', 0)
  await other.put(jobsOf(1))
  proxy.goAway()
  proxy.recover()
  t.match(await calls, [true, [{ id: 2, attempts: 1 }]])
})

t.test('an outcome and its claim time out: a recall gives back the job, and the outcome stays', { skip }, async t => {
  const { proxy, storage, other, untilCount } = await start(t, { timeout: 3000 })
  await storage.put(jobsOf(2))
  const [job] = await storage.claim(['a'], 1, 'old')
  proxy.dropResponses()
  await Promise.all([
    t.rejects(storage.finish(job!, 'old', { to: 'buried' }), { code: 'UNAVAILABLE' }),
    t.rejects(storage.claim(['a'], 1, 'new'), { code: 'UNAVAILABLE' })
  ])
  t.match((await other.counts()).get('a'), { buried: 1, reserved: 1 })
  proxy.recover()
  await untilCount('ready', 1)
  t.match(await Promise.all([other.find(1), other.find(2)]), [{ state: 'buried' }, { state: 'ready', attempts: 0 }])
})

t.test('a claim sees the outcomes of its turn, also those of a child in another topic', { skip }, async t => {
  const { storage } = await start(t)
  const root = await storage.putFlow([{ ...newJob('a'), parent: 1 }, newJob('b')], 'fail')
  const [child] = await storage.claim(['a'], 1, 'token')
  let [, found] = await Promise.all([storage.finish(child!, 'token', deleted), storage.claim(['b'], 1, 'token')])
  t.match(found, [{ id: root }])
  for (const topics of [['b'], ['a', 'b']]) {
    const releasing = storage.finish(found[0]!, 'token', { to: 'ready', delayMs: 0 })
    found = await storage.claim(topics, 1, 'token')
    t.match([await releasing, found], [true, [{ id: root }]])
  }
})

t.test('a due job with a better priority goes first, without a sweep', { skip }, async t => {
  const { server, storage } = await start(t)
  await storage.put([newJob('a', { priority: 9 })])
  for (const topics of [['a'], ['a', 'b']]) {
    const [id] = await storage.put([newJob('a', { priority: 1, delayMs: hourMs, ttrMs: 9 * hourMs })])
    await server.age('ringmq', hourMs)
    t.match(await storage.claim(topics, 1, 'token'), [{ id }])
  }
})

t.test('a job that becomes due between a claim and its sweep is not slept over', { skip }, async t => {
  const { server, storage } = await start(t)
  await storage.put([newJob('a', { delayMs: hourMs })])
  t.same(await storage.claim(['a'], 1, 'token'), [])
  await server.age('ringmq', hourMs)
  t.equal(await storage.sweep(['a']), 0)
})

t.test('a schedule runs although every claim is full', { skip }, async t => {
  const { storage } = await start(t)
  await storage.setSchedule({ name: 'report', timing: timingOf({ every: '1s' }, 'jobs'), job: newJob('a') })
  await storage.put(jobsOf(1))
  await until(async () => {
    const [job] = await storage.claim(['a'], 1, 'token')
    await storage.finish(job!, 'token', { to: 'ready', delayMs: 0 })
    return (await storage.first('a', 'ready', 2)).length === 2
  })
})

t.test('the counter of ids goes back: no job is overwritten, and no known id is used again', { skip }, async t => {
  const { storage, other, client } = await start(t)
  const [first] = await storage.put([newJob('a')])
  await client.set('ringmq:ids', 0)
  const [second] = await other.put([newJob('a')])
  t.ok(second! > first!, 'a program that has seen no id')
  await client.set('ringmq:ids', 0)
  t.ok((await other.put([newJob('b')]))[0]! > second!, 'in another topic')
  t.match((await storage.counts()).get('a'), { ready: 2 })
})

t.test('a topic is registered with its first job, even if its program dies at once', { skip }, async t => {
  const { proxy, storage, client, untilCount } = await start(t)
  proxy.dropResponses()
  const putting = storage.put([newJob('a'), newJob('{订}:')])
  await untilCount('ready', 1)
  await Promise.all([t.rejects(putting, { code: 'CLOSED' }), storage.close()])
  t.same((await client.smembers('ringmq:topics')).sort(), ['a', '{订}:'])
  t.equal(await client.zcard('ringmq:leases'), 2)
})

t.test('a put does not overtake one that draws its ids first', { skip }, async t => {
  const { storage } = await start(t)
  for (const [topic, options] of [['a', { keepMs: hourMs }], ['b', { debounceId: 'page' }]] as const) {
    const keyed = newJob(topic, { uniqueId: 'key' })
    const [first, second] = await Promise.all([storage.add([newJob(topic, options), keyed]), storage.add([keyed])])
    t.same(second, [{ id: first[1]!.id, isNew: false }])
  }
})

t.test('the plain puts of one turn share a script, and no later call overtakes them', { skip }, async t => {
  const { storage, scriptsOf } = await start(t)
  const put = async (options = {}): Promise<number> => (await storage.put([newJob('a', options)]))[0]!
  t.equal(
    await scriptsOf(async () => await Promise.all(Array.from({ length: 10 }, () => put()))),
    2,
    'the first goes at once'
  )
  const ids = await Promise.all([put(), put(), put({ uniqueId: 'key' }), put(), put()])
  t.same(ids, [11, 12, 13, 14, 15])
  const [, , claimed] = await Promise.all([put(), put(), storage.claim(['a'], 100, 'token')])
  t.equal(claimed.length, 17)
})

t.test('a failover loses a put that was answered while the next was in flight: their ids differ', { skip }, async t => {
  const { proxy, storage, client } = await start(t)
  let second: Promise<number[]> | undefined
  proxy.onRequest = () => {
    if (second !== undefined) return new Promise(() => {})
    second = storage.put(jobsOf(2))
    return undefined
  }
  const [lost] = await storage.put(jobsOf(1))
  await client.flushall()
  proxy.onRequest = undefined
  proxy.goAway()
  proxy.recover()
  t.ok((await second)![0]! > lost!)
})

t.test('a large outcome ends every connection: the recall of its claim does not carry it', { skip }, async t => {
  const { proxy, storage } = await start(t)
  await storage.put(jobsOf(1))
  const [job] = await storage.claim(['a'], 1, 'old')
  proxy.onRequest = (bytes, socket) => {
    if (bytes.includes('too large')) socket.destroy()
  }
  const result = Buffer.from('too large'.repeat(100))
  await Promise.allSettled([storage.finish(job!, 'old', { to: 'deleted', result }), storage.claim(['a'], 1, 'new')])
  const sent: Buffer[] = []
  proxy.onRequest = bytes => {
    sent.push(bytes)
  }
  await until(() => Buffer.concat(sent).includes(' recall\r\n'))
  t.notOk(Buffer.concat(sent).includes('too large'))
})

t.test('a schedule runs although every `reserve` times out before its response', { skip }, async t => {
  const { proxy, other } = await start(t)
  await using queue = await new JobQueue({ storage: new RedisStorage({ url: `redis://${proxy.address}` }) }).start()
  await other.setSchedule({ name: 'report', timing: timingOf({ every: '1s' }, 'jobs'), job: newJob('a') })
  proxy.delay('responses', 10)
  let job
  for (let left = 300; left > 0 && job === undefined; left--) job = await queue.reserve('a', { timeout: 0 })
  if (t.ok(job)) await queue.delete(job!)
})

t.test(
  'a put is refused, and the server recovers before the next arrives: they keep their order',
  { skip },
  async t => {
    const { proxy, storage, client } = await start(t)
    await storage.put(jobsOf(1))
    await client.config('SET', 'min-replicas-to-write', 1)
    proxy.dropResponses()
    const first = storage.put(jobsOf(2))
    await until(async () => (await client.info('errorstats')).includes('NOREPLICAS'))
    await client.config('SET', 'min-replicas-to-write', 0)
    const second = storage.put(jobsOf(2))
    await until(async () => (await client.info('errorstats')).includes('TRYAGAIN'))
    proxy.goAway()
    proxy.recover()
    t.same(await Promise.all([first, second]), [[2, 3], [4, 5]])
  }
)

t.test("a child's parent is in a damaged topic: the other jobs are still finished and reserved", { skip }, async t => {
  const { storage, client } = await start(t)
  await storage.putFlow([{ ...newJob('a', { ttrMs: hourMs }), parent: 1 }, newJob('b')], 'fail')
  const [plain, last] = await storage.put(jobsOf(2))
  const [child, job] = await storage.claim(['a'], 2, 'token')
  t.equal(job!.id, plain)
  await client.set('ringmq:{topic:b}:jobs', 'no hash')
  const outcomes = await Promise.allSettled([job!, child!].map(one => storage.finish(one, 'token', deleted)))
  t.match(outcomes, [{ value: true }, { reason: { code: 'STORAGE_FAILED' } }])
  await client.zadd('ringmq:{topic:a}:reserved', 0, String(child!.id).padStart(16, '0'))
  t.ok((await storage.claim(['a'], 2, 'token')).some(({ id }) => id === last))
})
