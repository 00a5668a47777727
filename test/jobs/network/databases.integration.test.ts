/** Redis and MySQL behind a network that is late, forgets connections or loses responses. */
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { JobQueue, type JobStorage, MySQLStorage, RedisStorage } from '../../../src/jobs/index.ts'
import { OutageProxy } from '../../support/outage-proxy.ts'
import { until } from '../../support/until.ts'
import { Detour, MySQLServer, withoutMySQL } from '../mysql-server.ts'
import { RedisServer, withoutRedis } from '../redis-server.ts'

t.jobs = 8

async function open (t: Test, storage: JobStorage): Promise<JobQueue> {
  const queue = await new JobQueue({ storage }).start()
  t.teardown(async () => await queue.close({ timeout: 0 }))
  return queue
}

async function startRedis (t: Test, timeout = 120_000) {
  const server = await RedisServer.start(t)
  const proxy = await OutageProxy.open(t, server.port)
  const storage = new RedisStorage({ url: `redis://${proxy.address}`, timeout })
  const direct = await open(t, new RedisStorage({ url: server.url }))
  return { server, proxy, storage, direct, queue: await open(t, storage) }
}

// Concurrent tests must not share their options, in which tap keeps a test's output.
const skip = withoutRedis ?? false
const putEach = (queue: JobQueue): Promise<number[]> =>
  Promise.all([
    queue.put('a', 'plain'),
    queue.put('a', 'keyed', { idempotencyKey: 'key', keep: 0 }),
    queue.put('a', 'old', { debounceId: 'page' }),
    queue.put('a', 'new', { debounceId: 'page' }),
    queue.putFlow({ topic: 'b', body: '', children: [{ topic: 'a', body: 'child' }] })
  ])
const stored = ['plain', 'keyed', 'new', 'child']
const bodiesOf = async (queue: JobQueue): Promise<string[]> =>
  (await queue.peekBatch('a', 'ready', 99)).map(({ body }) => String(body))

t.test('Redis: puts in flight outlast a restart', { skip }, async t => {
  const { server, proxy, queue } = await startRedis(t)
  proxy.goSilent()
  const putting = putEach(queue)
  await server.kill()
  proxy.goAway()
  await server.run()
  proxy.recover()
  await putting
  t.same(await bodiesOf(queue), stored)
})

t.test('Redis: repeated puts do not bring back jobs that have ended meanwhile', { skip }, async t => {
  const { proxy, queue, direct } = await startRedis(t)
  proxy.delay('responses', 1000)
  const putting = putEach(queue)
  await until(async () => (await bodiesOf(direct)).includes('child'))
  proxy.goAway()
  await direct.deleteBatch(await direct.reserveBatch('a', 9))
  proxy.recover()
  t.same(await putting, [1, 2, 3, 4, 6])
  t.same(await bodiesOf(queue), [])
})

t.test('Redis: a lost claim gets its job, and a late copy takes none', { skip }, async t => {
  const { proxy, storage, direct } = await startRedis(t)
  await direct.put('a', '')
  proxy.dropResponses()
  const claiming = storage.claim(['a'], 1, 'lost')
  await until(async () => (await direct.stats('a')).reserved === 1)
  proxy.goAway()
  proxy.recover()
  t.match(await claiming, [{ id: 1, attempts: 1 }])
  proxy.delay('requests', 2000)
  const late = storage.claim(['a'], 1, 'late')
  await sleep(200)
  proxy.goAway()
  proxy.recover()
  t.same(await late, [])
  await direct.put('a', 'free')
  await sleep(2000)
  t.same(await bodiesOf(direct), ['free'])
})

for (const topics of [['a'], ['a', 'b']]) {
  t.test(
    `Redis: a lost claim of ${topics.join(' and ')} whose job has expired reserves it again`,
    { skip },
    async t => {
      const { server, proxy, storage, direct } = await startRedis(t)
      await direct.put('a', '', { ttr: '1h' })
      proxy.onRequest = bytes => {
        if (bytes.includes('lost-token')) proxy.dropResponses()
      }
      const claiming = storage.claim(topics, 1, 'lost-token')
      await until(async () => (await direct.stats('a')).reserved === 1)
      proxy.goAway()
      proxy.onRequest = undefined
      await server.age('ringmq', 3_600_000)
      await until(async () => (await direct.stats('a')).ready === 1)
      proxy.recover()
      t.match(await claiming, [{ id: 1, attempts: 2 }])
      t.notOk(await direct.reserve('a', { timeout: '2s' }), 'the new reservation is not given back as the lost one')
    }
  )
}

t.test('Redis: a claim that times out is given back, and a forgotten connection fails no put', { skip }, async t => {
  const { proxy, storage, queue, direct } = await startRedis(t, 9000)
  proxy.forget('drop')
  await queue.put('a', '', { ttr: '1h' })
  proxy.dropResponses()
  await t.rejects(storage.claim(['a'], 1, 'token'), { code: 'UNAVAILABLE' })
  t.match(await direct.stats('a'), { reserved: 1 })
  proxy.recover()
  t.match(await direct.reserve('a'), { attempts: 1, crashes: 0 })
})

t.test('MySQL: a lost claim is given back, and a forgotten connection fails no put', {
  skip: withoutMySQL ?? false
}, async t => {
  const server = await MySQLServer.start(t)
  const direct = await open(t, new MySQLStorage({ url: server.url }))
  const detour = await Detour.open(t, server)
  const proxy = await OutageProxy.open(t, Number(new URL(detour.url).port))
  const storage = new MySQLStorage({ url: `mysql://root@${proxy.address}/test`, timeout: '5s' })
  const queue = await open(t, storage)
  for (const how of ['drop', 'reset'] as const) {
    proxy.forget(how)
    await sleep(200)
    await queue.put('a', how, { ttr: '1h' })
  }
  await Promise.all([
    detour.loseResponseTo('COMMIT').then(() => proxy.goAway()),
    t.rejects(storage.claim(['a'], 2, 'token'), { code: 'UNAVAILABLE' })
  ])
  proxy.recover()
  await until(async () => (await direct.stats('a')).ready === 2)
  t.match(await direct.peekBatch('a', 'ready', 9), [{ attempts: 0 }, { attempts: 0 }])

  const holding = detour.hold('COMMIT').finally(() => [proxy.forget('drop'), proxy.goSilent()])
  const [commit] = await Promise.all([holding, t.rejects(storage.claim(['a'], 2, 'late'), { code: 'UNAVAILABLE' })])
  proxy.recover({ keepLost: true })
  await sleep(1000)
  await queue.put('b', '')
  const [waits] = await server.database.rows("SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_waits'")
  t.equal(Number(waits!['Value']), 0, 'no call waits behind the locks of a claim whose commit is late')
  commit()
  await server.database.rows('SELECT id FROM ringmq_jobs FOR UPDATE')
  await until(async () => (await direct.stats('a')).ready === 2)
})

t.test('MySQL: a transaction that the network drops is repeated', { skip: withoutMySQL ?? false }, async t => {
  const server = await MySQLServer.start(t)
  const direct = await open(t, new MySQLStorage({ url: server.url }))
  const detour = await Detour.open(t, server)
  const proxy = await OutageProxy.open(t, Number(new URL(detour.url).port))
  const queue = await open(t, new MySQLStorage({ url: `mysql://root@${proxy.address}/test`, timeout: '10s' }))
  const dropCommitOf = async (call: () => Promise<unknown>): Promise<void> => {
    await Promise.all([detour.hold('COMMIT').then(() => proxy.forget('drop')), call()])
  }
  const id = await direct.put('a', '', { keep: '1h', ttr: '1h' })
  const job = (await direct.reserve('a'))!
  await dropCommitOf(() => queue.complete(job, 'result'))
  t.match(await direct.status(id), { state: 'done' })
  await dropCommitOf(() =>
    queue.putBatch(['x', 'y'].map(body => ({ topic: 'a', body, idempotencyKey: body, keep: 0 })))
  )
  t.same(await bodiesOf(direct), ['x', 'y'])
})
