import t from 'tap'
import { RedisStorage, type RedisStorageOptions } from '../../src/jobs/redis/storage.ts'
import { until } from '../support/until.ts'
import { OutageProxy } from '../support/outage-proxy.ts'
import { besideRelease } from './beside-release.ts'
import { conformance } from './conformance.ts'
import { newJob } from './kit.ts'
import { RedisCluster } from './redis-cluster.ts'
import { redisFeatures } from './redis-features.ts'
import { RedisServer, withoutRedis } from './redis-server.ts'
import { releasedSchedules } from './released-schedules.ts'

const options = withoutRedis === undefined ? {} : { skip: withoutRedis }

for (const isCluster of [false, true]) {
  t.test(isCluster ? 'a cluster of three nodes' : 'one server', options, async t => {
    const server = await (isCluster ? RedisCluster.start(t) : RedisServer.start(t))
    let subjects = 0
    conformance(t, async t => {
      // The hash tag lets a cluster store batches with several topics.
      const prefix = isCluster ? `{test-${++subjects}}` : `test-${++subjects}`
      return {
        connect: async () => {
          const storage = new RedisStorage({ url: server.url, prefix, isCluster })
          t.teardown(async () => await storage.close())
          await storage.open()
          return storage
        },
        advance: async ms => await server.age(prefix, ms),
        putBack: async ms => await server.age(prefix, -ms),
        isPersistent: true
      }
    }, 8)
    releasedSchedules(t, library => new library.RedisStorage({ url: server.url, prefix: 'schedules', isCluster }))
    if (!isCluster) besideRelease(t, library => new library.RedisStorage({ url: server.url, prefix: 'beside' }))
    redisFeatures(t, server, isCluster)
  })
}

t.test('a full memory refuses jobs, and everything else goes on', options, async t => {
  const server = await RedisServer.start(t)
  const storage = new RedisStorage({ url: server.url })
  await storage.open()
  t.teardown(async () => await storage.close())
  await storage.put([newJob('a'), newJob('a'), newJob('a', { delayMs: 1 })])
  await server.call('CONFIG', 'SET', 'maxmemory', '1')
  await t.rejects(storage.put([newJob('a')]), { code: 'QUEUE_FULL', canRetry: true })
  const [first, second] = await storage.claim(['a'], 2, 'token')
  t.equal(await storage.extend(first!, 'token'), true)
  t.equal(await storage.finish(first!, 'token', { to: 'deleted' }), true)
  t.equal(await storage.finish(second!, 'token', { to: 'buried' }), true)
  await server.call('CONFIG', 'SET', 'maxmemory', '0')
  t.equal((await storage.put([newJob('a')])).length, 1)
})

t.test('a claim gets the job of a put that was not awaited', options, async t => {
  const server = await RedisServer.start(t)
  const storage = new RedisStorage({ url: server.url })
  await storage.open()
  t.teardown(async () => await storage.close())
  for (const topics of [['a'], ['a'], ['a', 'b']]) {
    const [ids, jobs] = await Promise.all([storage.put([newJob('a')]), storage.claim(topics, 1, 'token')])
    t.same(jobs.map(({ id }) => id), ids)
  }
})

t.test('an earlier version deletes a job, and knows nothing of its unique id', options, async t => {
  const server = await RedisServer.start(t)
  const storage = new RedisStorage({ url: server.url })
  await storage.open()
  t.teardown(async () => await storage.close())
  const job = newJob('a', { uniqueId: 'x' })
  t.strictSame(await storage.put([job, job]), [1, 1])
  const id = '1'.padStart(16, '0')
  await server.call('ZREM', 'ringmq:{topic:a}:ready', id)
  for (const name of ['jobs', 'bodies']) await server.call('HDEL', `ringmq:{topic:a}:${name}`, id)
  t.strictSame(await storage.put([job, job]), [3, 3])
})

t.test('a claim that fails for one topic still returns the jobs that it has reserved in another', options, async t => {
  const server = await RedisServer.start(t)
  const storage = new RedisStorage({ url: server.url })
  await storage.open()
  t.teardown(async () => await storage.close())
  await storage.put([newJob('a'), newJob('b')])
  await server.call('SET', 'ringmq:{topic:a}:jobs', 'no hash')
  t.match(await storage.claim(['a', 'b'], 2, 'first'), [{ id: 2 }])
  await t.rejects(storage.claim(['a', 'b'], 2, 'second'), { code: 'STORAGE_FAILED', message: /WRONGTYPE/ })
})

t.test('a Redis that may delete jobs is refused, and one that is not there', options, async t => {
  const server = await RedisServer.start(t)
  await server.call('CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru')
  await t.rejects(new RedisStorage({ url: server.url }).open(), {
    code: 'STORAGE_FAILED',
    message: /set maxmemory-policy to noeviction \(it is allkeys-lru\)/
  })
  await server.kill()
  await t.rejects(new RedisStorage({ url: server.url }).open(), {
    code: 'UNAVAILABLE',
    canRetry: true,
    message: /ECONNREFUSED/
  })
  t.throws(() => new RedisStorage({ url: '127.0.0.1' }), { code: 'INVALID_ARGUMENT' })
})

t.test('a Redis that loses jobs in a crash is refused, unless that is accepted or it has jobs', options, async t => {
  const flags = ['--appendonly', 'no', '--repl-diskless-sync-delay', '0']
  const server = await RedisServer.start(t, { flags })
  const open = async (more: Partial<RedisStorageOptions>): Promise<RedisStorage> => {
    const storage = new RedisStorage({ url: server.url, ...more })
    t.teardown(async () => await storage.close())
    await storage.open()
    return storage
  }
  const refusal = { code: 'STORAGE_FAILED', message: /set appendonly to yes, add a replica, .* acceptJobLoss: true/ }
  await t.rejects(open({}), refusal)
  t.equal(await server.call('DBSIZE'), ':0')
  await t.resolves(open({ minReplicas: 1 }), 'no put succeeds before a replica has it')
  const storage = await open({ prefix: 'used', acceptJobLoss: true })
  await storage.cancel((await storage.put([newJob('a')]))[0]!)
  await t.resolves(open({ prefix: 'used' }), 'a service without waiting jobs is in use too')
  await t.rejects(open({}), refusal)

  await RedisServer.start(t, { flags: [...flags, '--replicaof', '127.0.0.1', String(server.port)] })
  await until(async () => await server.call('WAIT', '1', '10') === ':1')
  await t.resolves(open({}))

  await server.call('ACL', 'SETUSER', 'default', '-info')
  await t.rejects(open({}), { code: 'STORAGE_FAILED', message: /the right \+info, .* acceptJobLoss: true/ })
  await t.resolves(open({ acceptJobLoss: true }))
  await t.resolves(open({ prefix: 'used' }))
})

t.test('Redis dies and comes back: the connection does, too, and nothing is lost', options, async t => {
  const server = await RedisServer.start(t)
  const storage = new RedisStorage({ url: server.url })
  await storage.open()
  t.teardown(async () => await storage.close())
  await storage.put([newJob('a'), newJob('a')])
  const [job] = await storage.claim(['a'], 1, 'token')
  await server.kill()
  const waiting = storage.claim(['a'], 1, 'other')
  await server.run()
  t.match(await waiting, [{ id: 2 }])
  t.equal(await storage.finish(job!, 'token', { to: 'deleted' }), true)
})

for (const isCluster of [false, true]) {
  t.test(
    `a response is lost: the call is repeated, and gets its first result${isCluster ? ', in a cluster' : ''}`,
    options,
    async t => {
      const proxy = await OutageProxy.open(t)
      const redis = await RedisServer.start(t, { isCluster, announcedPort: proxy.port })
      proxy.targetPort = redis.port
      const storage = new RedisStorage({ url: `redis://${proxy.address}`, isCluster })
      await storage.open()
      t.teardown(async () => await storage.close())
      await storage.put([newJob('a'), newJob('a')])
      const [job] = await storage.claim(['a'], 1, 'token')
      proxy.dropResponses()
      const finishing = storage.finish(job!, 'token', { to: 'deleted' })
      await until(async () => await redis.call('HLEN', 'ringmq:{topic:a}:jobs') === ':1')
      proxy.goAway()
      proxy.recover()
      t.equal(await finishing, true)
      await until(
        async () => (await storage.claim(['a'], 1, 'next').catch(() => [])).length === 1,
        'the connection is made again'
      )
    }
  )
}
