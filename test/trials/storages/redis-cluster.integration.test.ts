/**
 * A Redis Cluster of three primaries with replicas. `FAULT_ROUNDS` repeats the faults under load. With `MIN_REPLICAS=0`
 * the storage waits for no replica, so a kill may lose the latest changes.
 */
import { readFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { JobQueue, RedisStorage, type RedisStorageOptions } from '../../../src/jobs/index.ts'
import { slotOf } from '../../../src/jobs/redis/cluster.ts'
import { until } from '../../support/until.ts'
import { type Member, RedisCluster } from '../../jobs/redis-cluster.ts'
import { withoutRedis } from '../../jobs/redis-server.ts'
import { everyCall, Load, ownTubes, sharedTubes } from './load.ts'

t.jobs = 2
const rounds = Number(process.env.FAULT_ROUNDS ?? 1)
const skip = withoutRedis ?? false
const keyOf = (tube: string): string => `ringmq:{topic:${tube}}:jobs`

async function open (t: Test, url: string, more?: Partial<RedisStorageOptions>): Promise<JobQueue> {
  const storage = new RedisStorage({ url, isCluster: true, timeout: '2m', ...more })
  const queue = await new JobQueue({ storage }).start()
  t.teardown(async () => await queue.close({ timeout: 0 }))
  return queue
}

const isPrimary = async ({ client }: Member): Promise<boolean> => (await client.role())[0] === 'master'

async function handOver (cluster: RedisCluster, replica: Member): Promise<void> {
  await replica.client.call('CLUSTER', 'FAILOVER')
  await until(async () => await isPrimary(replica))
  await cluster.settle()
}

t.test('Redis Cluster through reshardings and failovers', { skip }, async t => {
  const cluster = await RedisCluster.start(t, { replicas: 3, nodeTimeoutMs: 2000 })
  const minReplicas = Number(process.env.MIN_REPLICAS ?? 1)
  const load = await Load.start(
    t,
    () => new RedisStorage({ url: cluster.url, isCluster: true, minReplicas, timeout: '2m' })
  )
  const keys = ['ringmq:ids', ...[...sharedTubes, ...ownTubes].map(keyOf), 'ringmq:leases', 'ringmq:{schedules}:topics']
  for (let round = 0; round < rounds; round++) {
    const [key, ...others] = [0, 1, 4].map(step => keys[(round + step) % keys.length]!)
    for (const moved of [key!, ...others]) {
      const [from, to] = [await cluster.ownerOf(moved), await cluster.ownerOf(keyOf(String(round)))]
      if (from !== to) await cluster.migrate(moved, to, async () => await sleep(50))
    }
    await cluster.settle()
    await handOver(cluster, await cluster.replicaOf(await cluster.ownerOf(key!)))
    await load.advance()

    const primary = await cluster.ownerOf(key!)
    const replica = await cluster.replicaOf(primary)
    // A frozen node keeps its connections open, as a machine does that has lost its power.
    if (round % 2 === 0) await primary.server.kill()
    else primary.server.freeze()
    await until(async () => await isPrimary(replica))
    await primary.server.kill()
    await primary.server.run()
    await cluster.settle()
    await load.advance()
  }
  await load.check(t)
})

t.test('a cluster with one replica', { skip }, async t => {
  const cluster = await RedisCluster.start(t, { replicas: 1 })
  const [first, second, third, replica] = cluster.members as [Member, Member, Member, Member]
  const setPolicy = ({ client }: Member, policy: string) => client.config('SET', 'maxmemory-policy', policy)
  const evicts = ({ server }: Member) => ({
    code: 'STORAGE_FAILED',
    message: `Redis at 127.0.0.1:${server.port} may delete jobs when its memory is full`
  })

  t.test('keys have the slots that Redis gives them', async t => {
    for (const key of ['', '123456789', 'a{}{b}', 'a{{b}}', '{a', 'a}{订\n}:b', keyOf('}')]) {
      t.equal(slotOf(key), await first.client.cluster('KEYSLOT', key))
    }
  })

  t.test('errors name the option isCluster', async t => {
    await t.rejects(async () => await (await open(t, cluster.url, { isCluster: false })).put('a', ''), {
      code: 'STORAGE_FAILED',
      message: /give RedisStorage the option isCluster: true/
    })
  })

  t.test('no script runs on a slot that migrates, even if all keys of a plain tube exist', async t => {
    const queue = await open(t, cluster.url)
    await cluster.migrate(keyOf('full'), second)
    await queue.put('full', '', { delay: '1h', idempotencyKey: 'key', keep: 0 })
    const [id] = await queue.putBatch([1, 2, 3, 4].map(() => ({ topic: 'full', body: '', keep: '1h', ttr: '1h' })))
    const [done, buried] = await queue.reserveBatch('full', 3)
    await queue.bury(buried!)
    let completing: Promise<void> | undefined
    await cluster.migrate(keyOf('full'), third, async () => {
      completing ??= queue.complete(done!, 'result')
      // Together, these pauses outlast the retries of ioredis.
      await sleep(200)
    })
    await completing
    t.match(await queue.status(id!), { state: 'done' })
  })

  t.test('puts go on while the counter of ids migrates', async t => {
    const queue = await open(t, cluster.url)
    const ids: number[] = []
    await cluster.migrate('ringmq:ids', await cluster.ownerOf('ringmq:ids') === third ? second : third, async () => {
      ids.push(...await Promise.all([1, 2, 3].map(() => queue.put('a', ''))))
    })
    t.same([ids.length, ids], [6, ids.toSorted((a, b) => a - b)])
  })

  t.test('a counter that has lost writes overwrites no job', async t => {
    const [queue, other] = [await open(t, cluster.url), await open(t, cluster.url)]
    const id = await queue.put('counted', 'first')
    for (const [putter, body] of [[other, 'second'], [queue, 'third']] as const) {
      await cluster.call('SET', 'ringmq:ids', String(id - 1))
      await putter.put('counted', body)
    }
    t.same((await queue.peekBatch('counted', 'ready', 9)).map(({ body }) => String(body)).sort(), [
      'first',
      'second',
      'third'
    ])
  })

  t.test('with minReplicas, a change waits for a replica that lags', async t => {
    await cluster.migrate(keyOf('copied'), first)
    const queue = await open(t, cluster.url, { minReplicas: 1, prefix: '{topic:copied}', timeout: '3s' })
    replica.server.freeze()
    await t.rejects(queue.put('a', ''), { code: 'UNAVAILABLE', message: /fewer than 1 replicas/ })
    replica.server.goOn()
  })

  t.test('each node is checked at the start', async t => {
    // A node lists a replica only after gossip has said that it is up and has replicated something.
    await until(async () => (await first.client.cluster('SLOTS')).flat(2).includes(replica.server.port))
    for (const member of cluster.members) {
      await setPolicy(member, 'allkeys-lru')
      await t.rejects(open(t, cluster.url), evicts(member))
      await setPolicy(member, 'noeviction')
    }
  })

  t.test('a new prefix needs an append-only file or a replica on each primary', async t => {
    await first.client.config('SET', 'appendonly', 'no')
    await t.resolves(open(t, cluster.url, { prefix: 'new' }))
    await third.client.config('SET', 'appendonly', 'no')
    await t.rejects(open(t, cluster.url, { prefix: 'new' }), {
      code: 'STORAGE_FAILED',
      message: `Redis at 127.0.0.1:${third.server.port} loses jobs when it crashes`
    })
  })

  t.test('a promoted replica and a new node take no jobs while they may evict them, but hand them out', async t => {
    t.capture(process, 'emitWarning', () => {})
    const queue = await open(t, cluster.url)
    await setPolicy(replica, 'allkeys-lru')
    const added = await cluster.add()
    await setPolicy(added, 'volatile-ttl')
    await cluster.settle()
    for (const member of [replica, added]) {
      const id = await queue.put('copied', '')
      await (member === replica ? handOver(cluster, replica) : cluster.migrate(keyOf('copied'), added))
      await t.rejects(queue.put('copied', ''), evicts(member))
      await queue.delete((await queue.reserve('copied'))!)
      await setPolicy(member, 'noeviction')
      await queue.delete(await queue.put('copied', ''))
      t.equal(await queue.peek(id), undefined)
    }
  })

  t.test('the commands that the manual lists are enough, and a prefix in use needs no INFO', async t => {
    const page = await readFile(new URL('../../../docs/reference/jobs.md', import.meta.url), 'utf8')
    const [user, ...rules] = /ACL SETUSER ([^`]+)/.exec(page)![1]!.split(/[\s\\']+/).filter(word => word !== '')
    for (const more of [[], ['-info']]) {
      for (const { client } of cluster.members) await client.call('ACL', 'SETUSER', user!, ...rules, ...more)
      await t.resolves(everyCall(await open(t, cluster.url.replace('//', `//${user}:PASSWORD@`)), 'limited'))
    }
  })
})
