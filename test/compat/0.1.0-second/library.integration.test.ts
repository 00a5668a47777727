/** What the job library of 50de253 stored (`write.ts`), opened by today's. */
import t, { type Test } from 'tap'
import type { FullStorage } from '../../jobs/features/kit.ts'
import { newJob } from '../../jobs/kit.ts'
import { MySQLServer, withoutMySQL } from '../../jobs/mysql-server.ts'
import { RedisServer, withoutRedis } from '../../jobs/redis-server.ts'
import { Archive } from '../kit/archive.ts'
import { type LibraryHolds, type Load, loadingMySQL, loadingRedis, loadingSQLite, openAged } from '../kit/databases.ts'
import { checkJobs, dayMs, type JobIds, work } from './jobs.ts'

const archive = new Archive(import.meta.dirname)
const { writtenAtMs, ids } = archive.readJson<LibraryHolds<Record<string, JobIds>>>('library')

async function check (t: Test, name: string, load: Load): Promise<void> {
  await t.test('a minute later', async t => {
    const storage = await openAged(t, load, writtenAtMs, 60_000)
    t.same([...(await storage.counts()).keys()].sort(), Object.keys(ids[name]!).sort())
    for (const [topic, jobs] of Object.entries(ids[name]!)) await checkJobs(t, storage, topic, jobs)
  })
  await t.test('the first flow, which needs newer tables, leaves them alone', async t => {
    const storage = await openAged(t, load, writtenAtMs, 60_000) as FullStorage
    await storage.putFlow([{ ...newJob('flow'), parent: 1 }, newJob('flow')], 'fail')
    await checkJobs(t, storage, 'mail', ids[name]!['mail']!)
  })
  await t.test('two days later, delays and the reservation are over', async t => {
    const storage = await openAged(t, load, writtenAtMs, 2 * dayMs)
    for (const [topic, { urgent, reserved, delayed, ready, released }] of Object.entries(ids[name]!)) {
      await storage.sweep([topic])
      t.same(await work(storage, topic, 10), [urgent, reserved, delayed, ready, released])
    }
  })
}

t.test('SQLite', async t => await check(t, 'sqlite', loadingSQLite(t, archive)))

t.test('MySQL', { skip: withoutMySQL ?? false }, async t => {
  const server = await MySQLServer.start(t)
  await check(t, 'mysql', loadingMySQL(server, archive))
})

t.test('Redis', { skip: withoutRedis ?? false }, async t => {
  const server = await RedisServer.start(t)
  await check(t, 'redis', loadingRedis(server, archive))
})
