/** Tests results, flows and schedules on a Redis that the caller has started. */
import type { Test } from 'tap'
import { jobBounds } from '../../src/protocol/domain/job-bounds.ts'
import { timingOf } from '../../src/client/schedule-timing.ts'
import { resultsMax } from '../../src/jobs/storage/bounds.ts'
import { RedisConnection } from '../../src/jobs/redis/connection.ts'
import { keyNamesOf } from '../../src/jobs/redis/lua.ts'
import { scripts } from '../../src/jobs/redis/scripts.ts'
import { RedisStorage } from '../../src/jobs/redis/storage.ts'
import { RedisTopics } from '../../src/jobs/redis/topics.ts'
import type { NewSchedule } from '../../src/jobs/storage/storage-features.ts'
import { until } from '../support/until.ts'
import { featureConformance } from './features/conformance.ts'
import { end, hourMs, resultOf, take } from './features/kit.ts'
import { sharedFeatures, type SharedSubject } from './features/shared.ts'
import { newJob } from './kit.ts'
import type { RedisServer } from './redis-server.ts'

/** Ticks depend on the date, so ageing the keys would not do. Until the test ends, scripts read a shifted clock. */
function shiftClock (t: Test): Pick<SharedSubject, 'advance' | 'putBack' | 'wallMs'> {
  let shiftMs = 0
  const { runAt } = RedisTopics.prototype
  t.teardown(() => Object.assign(RedisTopics.prototype, { runAt }))
  RedisTopics.prototype.runAt = async function (name, base, words) {
    if (shiftMs === 0) return await runAt.call(this, name, base, words)
    const lua = scripts[name].replace('local now = ', 'local now = table.remove(ARGV) + ')
    const keys = keyNamesOf(false).map(key => base + key)
    const drawing = name.startsWith('put') ? this.registry.drawingWords : []
    return await this.request(
      'change',
      base,
      async (client: any) => await client.evalBuffer(lua, keys.length, keys, words, drawing, shiftMs)
    )
  }
  const advance = async (ms: number): Promise<void> => {
    shiftMs += ms
  }
  return { advance, putBack: async ms => await advance(-ms), wallMs: () => Date.now() + shiftMs }
}

/** Counts the keys of topics, except for the receipts, which expire by themselves. */
const countingKeys = `local count = 0
for _, key in ipairs(redis.call('KEYS', 'ringmq:{topic:*')) do
  if redis.call('PTTL', key) == -1 then count = count + 1 end
end
return count`

/** Ticks once a day, first in an hour. */
const timing = timingOf({ every: '1d', offset: (Date.now() + hourMs) % (24 * hourMs), overlap: 'allow' }, 'jobs')
const reportOn = (topic: string): NewSchedule => ({ name: 'report', timing, job: newJob(topic) })

export function redisFeatures (t: Test, server: Pick<RedisServer, 'url' | 'call'>, isCluster: boolean): void {
  const connect = async (t: Test, prefix?: string): Promise<RedisStorage> => {
    const storage = new RedisStorage({ url: server.url, isCluster, prefix })
    t.teardown(async () => await storage.close())
    await storage.open()
    return storage
  }
  const start = async (t: Test, prefix?: string): Promise<SharedSubject> => {
    await server.call('FLUSHALL')
    return {
      ...shiftClock(t),
      connect: async () => await connect(t, prefix),
      isPersistent: true,
      leftovers: async () => Number((await server.call('EVAL', countingKeys, '0')).slice(1))
    }
  }
  const limitMemory = async (t: Test, bytes: number): Promise<void> => {
    t.teardown(async () => await server.call('CONFIG', 'SET', 'maxmemory', '0'))
    await server.call('CONFIG', 'SET', 'maxmemory', String(bytes))
  }

  // The hash tag lets a cluster store batches with several topics.
  featureConformance(t, t => start(t, isCluster ? '{ringmq}' : undefined), ['results', 'flows', 'schedules', 'control'])
  sharedFeatures(t, start, isCluster ? ['a'] : ['a', '{订}:'])

  t.test('programs that set and delete one name at once leave no schedule that is listed and silent', async t => {
    const subject = await start(t)
    const storages = [await connect(t), await connect(t), await connect(t)]
    const topics = ['a', 'b', 'c']
    await Promise.all(storages.map(async (storage, index) => {
      for (let round = 0; round < 10; round++) {
        await storage.deleteSchedule('report', topics[round % 3])
        await storage.setSchedule(reportOn(topics[(index + round) % 3]!))
      }
    }))
    const listed = (await storages[0]!.listSchedules()).map(({ topic }) => topic)
    await subject.advance(2 * hourMs)
    t.not(listed.length, 0)
    t.same((await take(storages[0]!, topics, 9)).map(job => job.topic).sort(), listed.sort())
  })

  t.test('a tick waits for the last run if sweeps have failed', async t => {
    const subject = await start(t)
    const storage = await connect(t)
    await storage.setSchedule({ ...reportOn('a'), timing: { ...timing, overlap: 'skip' } })
    await subject.advance(2 * hourMs)
    await storage.sweep(['a'])
    await subject.advance(24 * hourMs)
    const { restore } = t.capture(RedisTopics.prototype, 'runAt', async () => await Promise.reject(new Error('down')))
    await t.rejects(storage.sweep(['a']), /down/)
    restore()
    await end(storage, (await take(storage, 'a'))[0], { to: 'deleted' })
    t.equal((await take(storage, 'a')).length, 1)
  })

  t.test('a record that a crash has left in the former topic does not tick', async t => {
    const subject = await start(t)
    const storage = await connect(t)
    await storage.setSchedule(reportOn('a'))
    await server.call('HSET', 'ringmq:{schedules}:topics', 'report', 'b')
    await storage.setSchedule(reportOn('b'))
    await subject.advance(2 * hourMs)
    t.same([await take(storage, 'a'), await storage.sweep(['a'])], [[], Infinity])
    t.match(await storage.listSchedules(), { length: 1, 0: { topic: 'b' } })
  })

  t.test('a new schedule exists fully or not at all, whichever request fails', async t => {
    const subject = await start(t)
    const storage = await connect(t)
    const { runAt } = RedisTopics.prototype
    let left = Infinity
    RedisTopics.prototype.runAt = async function (...request) {
      if (left-- === 0) throw new Error('the connection is lost')
      return await runAt.apply(this, request)
    }
    await storage.setSchedule(reportOn('a'))
    for (let requests = 0, isSet = false; !isSet; requests++) {
      left = requests
      isSet = await storage.setSchedule(reportOn('b')).then(() => true, () => false)
      left = Infinity
      await subject.advance(24 * hourMs)
      const jobs = await take(storage, 'b', 9)
      t.equal((await storage.listSchedules()).length, 1 + jobs.length, `after ${requests} requests`)
      t.equal(await storage.deleteSchedule('report', 'b'), jobs.length === 1)
      for (const job of jobs) await end(storage, job, resultOf(''))
    }
  })

  t.test('every program finds a job whose topic an older program has unlisted', async t => {
    await start(t)
    const [storage, other] = [await connect(t), await connect(t)]
    const root = await storage.putFlow([{ ...newJob('a'), parent: 1 }, newJob('a')], 'fail')
    await server.call('SREM', 'ringmq:topics', 'a')
    t.match([await other.children(root), await other.find(root)], [{ length: 1 }, { id: root }])
    t.same([await other.status(root), [...(await other.counts()).keys()]], [{ state: 'pending' }, ['a']])
    await until(async () => await server.call('SCARD', 'ringmq:topics') === ':1', 'older programs see it again')
    await server.call('DEL', 'ringmq:topics')
    await server.call('DEL', 'ringmq:leases')
    const worker = await connect(t)
    await take(worker, 'a')
    t.equal((await worker.children(root)).length, 1, 'a worker registers a topic that was lost altogether')
  })

  t.test('a topic without jobs is known while another program works on it', async t => {
    await start(t)
    const [storage, worker] = [await connect(t), await connect(t)]
    await take(worker, 'mail')
    await until(async () => await storage.knowsTopic('mail'))
    t.equal(await storage.knowsTopic('mial'), false)
  })

  t.test('an empty topic leaves the registry, unless a put overlaps any step of that', async t => {
    const connection = await RedisConnection.open({ url: server.url, isCluster, minReplicas: 0, timeoutMs: 10_000 })
    t.teardown(() => connection.close())
    const { registry } = new RedisTopics(connection, 'ringmq')
    const storage = await connect(t)
    for (const step of [1, 2, undefined]) {
      await server.call('FLUSHALL')
      await server.call('ZADD', 'ringmq:leases', '0', 'a')
      await registry.remember(['a'])
      let checks = 0
      await registry.prune(async () => {
        if (++checks === step) await storage.put([newJob('a')])
        return false
      })
      t.same(await registry.list(), step === undefined ? [] : ['a'])
    }
  })

  t.test('a flow that fills the memory is stored and found, and so is a whole batch', async t => {
    await start(t)
    const storage = await connect(t)
    const { runAt } = RedisTopics.prototype
    RedisTopics.prototype.runAt = async function (name, ...rest) {
      const [response] = await Promise.all([
        runAt.call(this, name, ...rest),
        name.startsWith('put') && this.request('read', rest[0], (client: any) => client.config('SET', 'maxmemory', 1))
      ])
      return response
    }
    const root = await storage.putFlow([{ ...newJob('a'), parent: 1 }, newJob('a')], 'fail')
    const other = await connect(t)
    // The brace ends the hash tag, so these topics are on the same node as the first.
    const [b, c] = ['a}b', 'a}c']
    await t.rejects(other.put([newJob(b)]), { code: 'QUEUE_FULL' })
    t.equal((await other.children(root)).length, 1)
    await other.setPaused('a', true)
    t.equal(await other.cancel(root), 'cancelled')
    await limitMemory(t, 0)
    await storage.put([newJob(b), newJob(c)])
    t.same([...(await other.counts()).keys()].sort(), [b, c])
  })

  t.test('a debounced put that arrives after a newer one does not replace it', async t => {
    await start(t)
    const storage = await connect(t)
    const job = newJob('a', { debounceId: 'd' })
    await server.call('SET', 'ringmq:ids', '5')
    const newer = await storage.put([job])
    await server.call('SET', 'ringmq:ids', '4')
    await (await connect(t)).put([job])
    t.same((await take(storage, 'a', 9)).map(({ id }) => id), newer)
  })

  t.test('the statuses of a thousand jobs take a few scripts', async t => {
    await start(t)
    const putter = await connect(t)
    const put = (topic: string): Promise<number[]> => putter.put(Array.from({ length: 499 }, () => newJob(topic)))
    const ids = [...await put('a'), ...await put('b')]
    const calls = t.capture(RedisTopics.prototype, 'run', RedisTopics.prototype.run)
    const storage = await connect(t)
    const statuses = await Promise.all([5000, ...ids].map(id => storage.status(id)))
    t.same(statuses.map(({ state }) => state), ['unknown', ...ids.map(() => 'pending')])
    // Storages tidy their topics in the background.
    t.ok(calls().filter(({ args: [script] }) => script !== 'tidy').length <= 4)
  })

  t.test('beyond the budget for stack traces, only the error is stored', async t => {
    await start(t)
    const storage = await connect(t)
    await storage.put([newJob('a'), newJob('a')])
    await server.call('SET', 'ringmq:{topic:a}:stackBytes', String(jobBounds.stacksBytesMax - 5))
    for (const job of await storage.claim(['a'], 2, 'token')) {
      await storage.finish(job, 'token', { to: 'buried', error: 'broken', stack: 'here' })
    }
    t.same((await storage.first('a', 'buried', 2)).map(job => [job.lastError, job.stack]), [
      ['broken', 'here'],
      ['broken', undefined]
    ])
  })

  t.test('beyond the budget, a new result outlasts older ones that are kept for longer', async t => {
    await start(t)
    const storage = await connect(t)
    await server.call('HSET', 'ringmq:{topic:a}:totals', 'count', String(resultsMax - 2))
    const ids = await storage.put([2, 1, 3].map(hours => newJob('a', { keepMs: hours * hourMs })))
    for (const job of await take(storage, 'a', 3)) await end(storage, job, resultOf('x'))
    t.same(await Promise.all(ids.map(async id => (await storage.status(id)).state)), ['unknown', 'done', 'done'])
  })

  t.test('children that wait for their parent do not count towards the million results', async t => {
    await start(t)
    const storage = await connect(t)
    await server.call('HSET', 'ringmq:{topic:a}:totals', 'count', String(resultsMax - 1))
    const root = await storage.putFlow([...[1, 2].map(() => ({ ...newJob('a'), parent: 2 })), newJob('a')], 'fail')
    for (const job of await take(storage, 'a', 2)) await end(storage, job, resultOf('x'))
    t.same((await storage.children(root)).map(({ result }) => String(result)), ['x', 'x'])
  })

  if (isCluster) {
    t.test('a flow or a batch with two topics is rejected, and stores nothing', async t => {
      await start(t)
      await t.rejects((await connect(t)).putFlow([{ ...newJob('a'), parent: 1 }, newJob('b')], 'fail'), {
        code: 'NOT_SUPPORTED',
        message: /Redis Cluster, all jobs of a flow need the same topic/
      })
      await t.rejects((await connect(t)).put([newJob('a'), newJob('b')]), {
        code: 'NOT_SUPPORTED',
        message: /put one batch for each topic/
      })
      t.equal(await server.call('DBSIZE'), ':0')
    })
    return
  }

  t.test('results take at most a quarter of a limited memory, in one topic and in all together', async t => {
    await start(t)
    await limitMemory(t, 32 * 2 ** 20)
    const storage = await connect(t)
    const result = Buffer.alloc(2 ** 16)
    const fill = async (topic: string, count: number): Promise<number[]> => {
      const ids = await storage.put(Array.from({ length: count }, () => newJob(topic, { keepMs: hourMs })))
      for (const job of await take(storage, topic, count)) await end(storage, job, { to: 'deleted', result })
      return ids
    }
    const count = async (topic: string): Promise<number> =>
      Number((await server.call('HLEN', `ringmq:{topic:${topic}}:bodies`)).slice(1))
    const ids = await fill('a', 130)
    t.equal(await count('a'), 127)
    t.same(
      [await storage.status(ids[2]!), await storage.status(ids[3]!)],
      [{ state: 'done', isResultDropped: true }, { state: 'done', result }]
    )
    await storage.put([newJob('keys', { keepMs: hourMs, uniqueId: 'x' })])
    await end(storage, (await take(storage, 'keys'))[0], { to: 'deleted' })
    await fill('b', 50)
    await (await connect(t)).sweep(['c'])
    await until(async () => await count('a') + await count('b') <= 127)
    t.ok(await count('a') > await count('b') && await count('b') > 0)
    t.not(await storage.findId('keys', 'x'), undefined, 'no result has cost another topic a key')
    t.match(await storage.status(ids[0]!), { state: 'done' })
  })

  t.test('while the memory is full, ticks wait and children still finish', async t => {
    const subject = await start(t)
    const storage = await connect(t)
    await storage.setSchedule(reportOn('c'))
    const root = await storage.putFlow([{ ...newJob('a'), parent: 1 }, newJob('b')], 'fail')
    await subject.advance(2 * hourMs)
    await limitMemory(t, 1)
    await t.rejects(storage.setSchedule(reportOn('a')), { code: 'QUEUE_FULL' })
    await t.resolves((await connect(t)).setSchedule(reportOn('c')), 'a worker that sets its schedule can start')
    await end(storage, (await take(storage, 'a'))[0], resultOf('x'))
    t.match(await take(storage, 'b'), [{ id: root }])
    t.same([await storage.sweep(['c']), await take(storage, 'c')], [1000, []])
    await limitMemory(t, 0)
    t.equal((await take(storage, 'c')).length, 1)
  })

  t.test('only results, flows and schedules raise the version', async t => {
    await start(t)
    const storage = await connect(t)
    await storage.put([newJob('a')])
    await end(storage, (await take(storage, 'a'))[0], { to: 'buried', error: 'broken' })
    t.equal(await server.call('EXISTS', 'ringmq:version'), ':0')
    await storage.put([newJob('a', { keepMs: hourMs })])
    t.equal(await server.call('INCR', 'ringmq:version'), ':3')
    await t.rejects(connect(t), { code: 'STORAGE_FAILED', message: /newer version/ })
  })
}
