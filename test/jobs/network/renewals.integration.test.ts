/** A reservation is renewed while an earlier upload of its queue is stuck, or no connection can be made. */
import t, { type Test } from 'tap'
import { BrokerStorage, JobQueue, type JobStorage, MySQLStorage, RedisStorage, Task } from '../../../src/jobs/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { serve } from '../../client/kit.ts'
import { OutageProxy } from '../../support/outage-proxy.ts'
import { until } from '../../support/until.ts'
import { Detour, MySQLServer, withoutMySQL } from '../mysql-server.ts'
import { checkOutcomeOrder } from '../outcome-order.ts'
import { RedisCluster } from '../redis-cluster.ts'
import { RedisServer, withoutRedis } from '../redis-server.ts'

const timeout = '10m'

/** A proxy that stops a connection at its next large upload, and that can refuse new ones. */
async function stallingProxy (t: Test) {
  let stalled: PromiseWithResolvers<() => void> | undefined
  const limit = { isReached: false, refusals: 0 }
  const proxy = new OutageProxy(0)
  proxy.onRequest = bytes => {
    if (stalled === undefined || bytes.length < 30_000) return
    const held = Promise.withResolvers<void>()
    stalled.resolve(held.resolve)
    stalled = undefined
    return held.promise
  }
  const { port } = await serve(t, client => {
    if (!limit.isReached) return proxy.accept(client)
    limit.refusals++
    client.destroy()
  })
  /** Starts a call, and returns a function that lets it end. */
  const stall = async (call: () => Promise<unknown>): Promise<() => Promise<unknown>> => {
    stalled = Promise.withResolvers()
    const calling = call()
    const resume = await stalled.promise
    return async () => await Promise.all([resume(), calling])
  }
  return { proxy, port, stall, limit }
}

async function check (
  t: Test,
  startServer: (proxyPort: number) => Promise<number>,
  storageAt: (port: number) => JobStorage
): Promise<void> {
  const { proxy, port, stall, limit } = await stallingProxy(t)
  proxy.targetPort = await startServer(port)
  await using queue = await new JobQueue({ storage: storageAt(port) }).start()
  await queue.putBatch(Array(3).fill({ topic: 'a', body: '', ttr: '1h', keep: '1h' }))
  const [running, small, large] = await queue.reserveBatch('a', 3)
  const endPut = await stall(() => queue.put('b', Buffer.alloc(500_000)))
  await t.resolves(queue.touch(running!), 'a renewal overtakes a put')
  const completing = queue.complete(small!)
  const renewed = queue.touch(running!).then(() => queue.touch(running!)).then(() => 'waits')
  t.equal(await Promise.race([completing, renewed]), 'waits', 'a completion waits for a put')
  await Promise.all([endPut(), completing])
  const endCompletion = await stall(() => queue.complete(large!, Buffer.alloc(60_000)))
  await t.resolves(queue.touch(running!), 'a renewal overtakes a completion')
  await Promise.all([endCompletion(), queue.delete(running!)])
  t.same([...await queue.allStats()], [['b', { delayed: 0, ready: 1, reserved: 0, buried: 0 }]])
  await checkOutcomeOrder(t, queue)

  const [storage, upload] = [storageAt(port), Buffer.alloc(60_000)]
  await using limited = await new JobQueue({ storage }).start()
  await limited.putBatch(Array(2).fill({ topic: 'c', body: '', ttr: '1h', keep: '1h' }))
  const [first, second] = await limited.reserveBatch('c', 2)
  // Brokers have a connection for puts anyway, so only a completion keeps a renewal from its usual one.
  const endUpload = await stall(() =>
    storage instanceof BrokerStorage ? limited.complete(second!, upload) : limited.put('d', upload)
  )
  limit.isReached = true
  let isDone = false
  const putting = (async () => {
    for (let left = 500; left > 0; left--) {
      if (isDone) return true
      await limited.put('d', '')
    }
    return false
  })()
  const finishing = limited.touch(first!).then(async () => {
    await limited.complete(first!)
    isDone = true
  })
  await until(() => limit.refusals > 0, 'a connection is refused')
  await endUpload()
  t.ok(await putting, 'if new connections are refused, a renewal and a completion share those that are open')
  limit.isReached = false
  await finishing
  await limited.stop({ timeout: 0 })
}

t.test('Redis', { skip: withoutRedis ?? false }, async t => {
  const start = async (): Promise<number> => (await RedisServer.start(t)).port
  await check(t, start, port => new RedisStorage({ url: `redis://127.0.0.1:${port}`, timeout }))
})

t.test('Redis Cluster', { skip: withoutRedis ?? false }, async t => {
  const cluster = await RedisCluster.start(t)
  const storage = new RedisStorage({ url: cluster.url, isCluster: true, timeout })
  const [healthy, , lost] = cluster.members
  for (const key of ['ringmq:ids', 'ringmq:leases', 'ringmq:topics', '{topic:up}']) await cluster.migrate(key, healthy!)
  await cluster.migrate('{topic:down}', lost!)
  await using queue = await new JobQueue({ storage }).start()
  await checkOutcomeOrder(t, queue)

  await queue.putBatch([{ topic: 'up', body: '1', idempotencyKey: 'own', keep: 0 }, { topic: 'up', body: '2' }])
  const job = (await queue.reserve('up'))!
  lost!.server.freeze()
  const earlier = [queue.put('down', ''), queue.complete(job)]
  await t.resolves(
    queue.put('up', '3', { idempotencyKey: 'other', keep: 0 }),
    'a put with another key passes a waiting outcome'
  )
  const adding = queue.add('up', '4', { idempotencyKey: 'own', keep: 0, delay: '1h' })
  lost!.server.goOn()
  await Promise.all(earlier)
  t.ok((await adding).isNew, "a put with the job's key follows its outcome")

  await lost!.server.kill()
  queue.put('down', '').catch(() => {})
  await until(() => storage.isPartlyDown)
  await t.resolves(queue.complete((await queue.reserve('up'))!), 'a dead node holds up no outcome on another')
  let isStored = false
  const handler = (): void => {
    queue.put('up', '5', { delay: '1h' }).then(() => (isStored = true))
  }
  const task = new Task(queue, { topic: 'up', handler })
  const wasStored = await new Promise(resolve => task.on('completed', () => resolve(isStored)).start())
  t.ok(wasStored, "an outcome still follows its handler's put")
  await queue.close({ timeout: 0 })
})

t.test('MySQL', { skip: withoutMySQL ?? false }, async t => {
  const storageAt = (port: number): JobStorage =>
    new MySQLStorage({ url: `mysql://root@127.0.0.1:${port}/test`, timeout })
  const port = Number(new URL((await Detour.open(t, await MySQLServer.start(t))).url).port)
  await check(t, async () => port, storageAt)

  const storage = storageAt(port)
  await using queue = await new JobQueue({ storage }).start()
  const key = { idempotencyKey: 'key', keep: 0 }
  const id = await queue.put('e', '', key)
  const job = (await queue.reserve('e'))!
  const filling = queue.putBatch(Array(2000).fill({ topic: 'f', body: '' }))
  const [added] = await Promise.all([queue.add('e', '', key), queue.delete(job), filling])
  t.same(added, { id, isNew: false }, 'a completion does not overtake a put with its key')

  await queue.put('e', '', key)
  const [held] = await storage.claim(['e'], 1, 'token')
  const add = (uniqueId: string) =>
    storage.add!([{ topic: 'e', body: Buffer.alloc(0), priority: 0, delayMs: 0, ttrMs: 1000, uniqueId }])
  const [first, finishing] = [add('first'), storage.finish(held!, 'token', { to: 'deleted' })]
  const [other, same] = [add('other'), add('key')]
  t.equal(await Promise.race([finishing, other.then(() => 'put')]), 'put', 'a put with another key passes an outcome')
  t.ok((await same)[0]!.isNew, "a put with the job's key follows its outcome")
  await first
})

t.test('brokers', async t => {
  const start = async (advertisedPort: number): Promise<number> =>
    Number((await openBroker(t, { advertisedAddr: '127.0.0.1', advertisedPort })).address.split(':').at(-1))
  await check(t, start, port => new BrokerStorage({ brokers: `127.0.0.1:${port}`, timeout }))
})
