/** How the Redis storage meets failovers, outages and wrong addresses. More outages are in the matrix test. */
import { execFile } from 'node:child_process'
import { inspect, promisify } from 'node:util'
import t, { type Test } from 'tap'
import type { RingMQError } from '../../src/client/errors/error.ts'
import { RedisStorage, type RedisStorageOptions } from '../../src/jobs/redis/storage.ts'
import { serve } from '../client/kit.ts'
import { blockEventLoop } from '../client/outage-kit.ts'
import { OutageProxy } from '../support/outage-proxy.ts'
import { freePort } from '../support/ports.ts'
import { until } from '../support/until.ts'
import { newJob } from './kit.ts'
import { RedisServer, withoutRedis } from './redis-server.ts'

t.jobs = 8

const skip = withoutRedis ?? false
const unavailable = { code: 'UNAVAILABLE', canRetry: true }

async function open (t: Test, options: RedisStorageOptions): Promise<RedisStorage> {
  const storage = new RedisStorage(options)
  t.teardown(async () => await storage.close())
  await storage.open()
  return storage
}

/** Opens a storage whose timeout is so short that a busy machine may need several attempts. */
async function openImpatient (t: Test, options: RedisStorageOptions): Promise<RedisStorage> {
  let storage: RedisStorage | undefined
  await until(async () => {
    storage = await open(t, options).catch((error: RingMQError) => error.canRetry ? undefined : Promise.reject(error))
    return storage !== undefined
  }, 'the storage is open')
  return storage!
}

const canPut = async (storage: RedisStorage): Promise<boolean> =>
  await storage.put([newJob('a')]).then(() => true, () => false)

t.test('after a failover the address leads to the new primary, and so does the storage', { skip }, async t => {
  const [before, after] = await Promise.all([RedisServer.start(t), RedisServer.start(t)])
  const proxy = await OutageProxy.open(t, before.port)
  const storage = await open(t, { url: `redis://${proxy.address}` })
  proxy.targetPort = after.port
  await before.call('REPLICAOF', '127.0.0.1', String(await freePort()))
  await storage.put([newJob('a')])
  t.equal(await after.call('HLEN', 'ringmq:{topic:a}:jobs'), ':1')
})

t.test('calls for many tubes wait while the address still leads to the old primary', { skip }, async t => {
  const server = await RedisServer.start(t)
  const proxy = await OutageProxy.open(t, server.port)
  const storage = await open(t, { url: `redis://${proxy.address}`, timeout: '2m' })
  const topics = [...'abcdefghij']
  await storage.put(topics.map(topic => newJob(topic)))
  await server.call('REPLICAOF', '127.0.0.1', String(await freePort()))
  const claims = Promise.allSettled(topics.map(async topic => (await storage.claim([topic], 1, topic)).length))
  await until(() => proxy.accepted > 6)
  await server.call('REPLICAOF', 'NO', 'ONE')
  t.same(await claims, topics.map(() => ({ status: 'fulfilled', value: 1 })))
})

t.test('however long the timeout, links that ask a silent node for the slots do not pile up', { skip }, async t => {
  const server = await RedisServer.start(t, { isCluster: true })
  const seed = new OutageProxy(server.port)
  let ended = 0
  const { port } = await serve(t, socket => seed.accept(socket.on('close', () => ended++)))
  const storage = await open(t, { url: `redis://127.0.0.1:${port}`, isCluster: true, timeout: '1h' })
  seed.goSilent()
  await server.call('CLUSTER', 'DELSLOTS', '0')
  await until(async () => (await server.call('GET', 'a')).startsWith('-CLUSTERDOWN'))
  const asking = storage.isPaused('a')
  await until(() => ended > 1 || seed.accepted > 30)
  t.ok(ended > 1)
  await server.call('CLUSTER', 'ADDSLOTS', '0')
  t.equal(await asking, false)
})

for (const event of ['goAway', 'goSilent'] as const) {
  t.test(`a cluster fails in time and recovers, and a failed claim does not run later: ${event}`, { skip }, async t => {
    const proxy = await OutageProxy.open(t)
    proxy.targetPort = (await RedisServer.start(t, { isCluster: true, announcedPort: proxy.port })).port
    const storage = await openImpatient(t, { url: `redis://${proxy.address}`, isCluster: true, timeout: '2s' })
    await storage.put([newJob('a')])
    proxy[event]()
    for (const token of ['in flight', 'waiting']) await t.rejects(storage.claim(['a'], 1, token), unavailable)
    proxy.recover({ keepLost: true })
    await until(async () => await canPut(storage))
    t.match(await storage.find(1), { state: 'ready', attempts: 0 })
  })
}

t.test(
  'a cluster gets the password for nodes that the URL does not name, and outlives the node that it names',
  { skip },
  async t => {
    const server = await RedisServer.start(t, { isCluster: true })
    const seed = await OutageProxy.open(t, server.port)
    await server.call('CONFIG', 'SET', 'requirepass', 's@cret')
    const url = `redis://:s%40cret@${seed.address}`
    const storage = await open(t, { url, isCluster: true })
    t.strictSame(await storage.put([newJob('a')]), [1])
    await t.rejects(open(t, { url: url.replace('%40', ''), isCluster: true }), {
      code: 'STORAGE_FAILED',
      message: /WRONGPASS/
    })
    seed.goAway()
    await server.kill()
    await t.rejects(open(t, { url: server.url, isCluster: true }), { ...unavailable, message: /ECONNREFUSED/ })
    // It restarts without a password, and a password that is not needed is only a warning.
    t.capture(console, 'warn', () => {})
    await server.run()
    await until(async () => await canPut(storage))
  }
)

t.test(
  'a server that is in no cluster says so, and one that evicts after a reconnect takes no jobs',
  { skip },
  async t => {
    const [before, after] = await Promise.all([RedisServer.start(t), RedisServer.start(t)])
    await t.rejects(open(t, { url: before.url, isCluster: true }), {
      code: 'STORAGE_FAILED',
      message: /remove the option isCluster/
    })
    const proxy = await OutageProxy.open(t, before.port)
    const storage = await open(t, { url: `redis://${proxy.address}` })
    const warnings = t.capture(process, 'emitWarning', () => {})
    await after.call('CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru')
    proxy.targetPort = after.port
    await before.kill()
    // A put that is sent on the dead connection may have had its effect, and would fail as UNAVAILABLE.
    await storage.isPaused('a')
    await t.rejects(storage.put([newJob('a')]), { code: 'STORAGE_FAILED', message: /it is allkeys-lru/ })
    t.match(warnings(), [{ args: [/it is allkeys-lru/, 'RingMQWarning'] }])
  }
)

for (const isCluster of [false, true]) {
  t.test(
    `a failed connection is reported while calls still wait${isCluster ? ', in a cluster' : ''}`,
    { skip },
    async t => {
      const proxy = await OutageProxy.open(t)
      proxy.targetPort = (await RedisServer.start(t, { isCluster, announcedPort: proxy.port })).port
      const storage = new RedisStorage({ url: `redis://${proxy.address}`, isCluster, timeout: '2m' })
      t.teardown(async () => await storage.close())
      const failure = new Promise(resolve => storage.onConnectionFailed(resolve))
      await storage.open()
      proxy.goAway()
      const claiming = storage.claim(['a'], 1, 'token')
      t.match(await failure, { ...unavailable, message: `cannot connect to ${proxy.address}` })
      proxy.recover()
      t.same(await claiming, [])
    }
  )
}

t.test('a wrong password or database fails for good, and no error shows the password', { skip }, async t => {
  const server = await RedisServer.start(t)
  await t.rejects(open(t, { url: `${server.url}/16` }), { code: 'STORAGE_FAILED', message: /DB index is out of range/ })
  await (await open(t, { url: `${server.url}/3` })).put([newJob('a')])
  t.equal(await server.call('DBSIZE'), ':0', 'database 0 stays empty')
  await server.call('CONFIG', 'SET', 'requirepass', 'right')
  const address = `127.0.0.1:${server.port}`
  const urls = [
    `redis://${address}`,
    `redis://:s3cret@${address}`,
    `valkey://:s3cret@${address}`,
    `redis://:s3cret%@${address}`,
    `redis://:s3cret@${address}/jobs`
  ]
  const errors = await Promise.all(urls.map(async url => await open(t, { url }).catch(error => error) as RingMQError))
  t.strictSame(errors.map(({ code }) => code), [
    'STORAGE_FAILED',
    'STORAGE_FAILED',
    'INVALID_ARGUMENT',
    'INVALID_ARGUMENT',
    'INVALID_ARGUMENT'
  ])
  t.notMatch(inspect(errors, { depth: 10 }), /s3cret/)
  t.throws(() => new RedisStorage({ url: `${server.url}/1`, isCluster: true }), { code: 'INVALID_ARGUMENT' })
})

t.test('ioredis 5.2 works, too', { skip }, async t => {
  const [one, cluster] = await Promise.all([RedisServer.start(t), RedisServer.start(t, { isCluster: true })])
  const program = `
    import { registerHooks } from 'node:module'
    registerHooks({ resolve: (name, context, next) => next(name === 'ioredis' ? 'ioredis-5.2' : name, context) })
    const { JobQueue, RedisStorage } = await import('${import.meta.resolve('../../src/jobs/index.ts')}')
    const url = 'redis://localhost:${cluster.port}?family=0&keyPrefix=ignored'
    for (const options of [{ url: '${one.url}' }, { url, isCluster: true }]) {
      await using queue = await new JobQueue({ storage: new RedisStorage(options) }).start()
      await queue.put('a', 'done')
      const job = await queue.reserve('a')
      await queue.delete(job)
      console.log(String(job.body))
    }
    await new RedisStorage({ url: '${one.url}/16' }).open().catch(error => console.log(error.code))`
  const env = { ...process.env, NODE_OPTIONS: '' }
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program], { env })
  t.equal(stdout, 'done\ndone\nSTORAGE_FAILED\n')
  t.equal(await cluster.call('EXISTS', 'ringmq:ids'), ':1')
})

t.test('a response that has arrived while the event loop was blocked counts', { skip }, async t => {
  const storage = await openImpatient(t, { url: (await RedisServer.start(t)).url, timeout: '1s' })
  const sweeping = storage.sweep(['a'])
  blockEventLoop(1200)
  t.equal(await sweeping, Infinity)
})
