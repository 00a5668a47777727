/**
 * What the job library of 50de253 stored (`write.ts`), opened by today's. No test can move the clock of a database
 * server, so the stored times are moved instead, in the release's own format and before today's code sees them.
 */
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import t, { type Test } from 'tap'
import { type JobStorage, MySQLStorage, RedisStorage, SQLiteStorage } from '../../../src/jobs/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { MySQLServer, withoutMySQL } from '../../jobs/mysql-server.ts'
import { RedisServer, withoutRedis } from '../../jobs/redis-server.ts'
import { checkJobs, dayMs, type JobIds, work } from './jobs.ts'

t.setTimeout(600_000)

const stored = (name: string): Buffer => readFileSync(join(import.meta.dirname, 'stored', name))
const { writtenAtMs, ids } = JSON.parse(stored('library.json').toString()) as {
  readonly writtenAtMs: number
  readonly ids: Readonly<Record<string, Readonly<Record<string, JobIds>>>>
}

/** Returns a storage with the release's data, as if that had been written `shiftMs` later. */
type Load = (shiftMs: number) => Promise<JobStorage>

async function check (t: Test, name: string, load: Load): Promise<void> {
  const open = async (t: Test, ageMs: number): Promise<JobStorage> => {
    const storage = await load(Date.now() - ageMs - writtenAtMs)
    t.teardown(async () => await storage.close())
    await storage.open()
    return storage
  }
  await t.test('a minute later', async t => {
    const storage = await open(t, 60_000)
    t.same([...(await storage.counts()).keys()].sort(), Object.keys(ids[name]!).sort())
    for (const [topic, jobs] of Object.entries(ids[name]!)) await checkJobs(t, storage, topic, jobs)
  })
  await t.test('two days later, delays and the reservation are over', async t => {
    const storage = await open(t, 2 * dayMs)
    for (const [topic, { urgent, reserved, delayed, ready, released }] of Object.entries(ids[name]!)) {
      await storage.sweep([topic])
      t.same(await work(storage, topic, 10), [urgent, reserved, delayed, ready, released])
    }
  })
}

t.test('SQLite', async t => {
  await check(t, 'sqlite', async shiftMs => {
    const path = join(await temporaryFolder(t), 'jobs.db')
    writeFileSync(path, gunzipSync(stored('library.sqlite.gz')))
    const clock = { wallMs: () => Date.now() - shiftMs, monotonicMs: () => performance.now() }
    return new SQLiteStorage({ path, clock })
  })
})

t.test('MySQL', { skip: withoutMySQL ?? false }, async t => {
  const { socket, url } = await MySQLServer.start(t)
  await check(t, 'mysql', async shiftMs => {
    const input = `DROP DATABASE test; CREATE DATABASE test; USE test;
      ${stored('library.sql')}
      UPDATE ringmq_jobs SET sort_key = sort_key + ${shiftMs} WHERE state IN ('delayed', 'reserved');
      UPDATE ringmq_about SET clock_ms = clock_ms + ${shiftMs};`
    execFileSync('mariadb', ['--no-defaults', `--socket=${socket}`, '--user=root'], { input })
    return new MySQLStorage({ url })
  })
})

t.test('Redis', { skip: withoutRedis ?? false }, async t => {
  const { Redis } = await import('ioredis')
  const { url } = await RedisServer.start(t)
  const client = new Redis(url)
  t.teardown(() => client.disconnect())
  await check(t, 'redis', async shiftMs => {
    await client.flushall()
    for (const [command, key, ...words] of JSON.parse(stored('library.redis.json').toString()) as string[][]) {
      const hasTimes = /:(delayed|reserved|clock)$/.test(key!)
      const shifted = words.map((word, index) => hasTimes && index % 2 === 0 ? String(Number(word) + shiftMs) : word)
      await client.call(command!, ...[key!, ...shifted].map(word => Buffer.from(word, 'latin1')))
    }
    return new RedisStorage({ url })
  })
})
