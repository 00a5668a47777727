/** What the job library of 50de253 stored (`write.ts`), opened by today's. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import t, { type Test } from 'tap'
import { JobQueue, type JobStorage, SQLiteStorage, type SQLiteStorageOptions } from '../../../src/jobs/index.ts'
import * as storages from '../../../src/jobs/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { deleted, end, type FullStorage, take } from '../../jobs/features/kit.ts'
import { newJob } from '../../jobs/kit.ts'
import { MySQLServer, withoutMySQL } from '../../jobs/mysql-server.ts'
import { RedisServer, withoutRedis } from '../../jobs/redis-server.ts'
import { Archive } from '../kit/archive.ts'
import { type LibraryHolds, type Load, loadingMySQL, loadingRedis, loadingSQLite, openAged } from '../kit/databases.ts'
import { checkJobs, dayMs, type JobIds, work } from './jobs.ts'
import { openRelease, withoutRelease } from './release.ts'

const archive = new Archive(import.meta.dirname)
const { writtenAtMs, ids } = archive.readJson<LibraryHolds<Record<string, JobIds>>>('library')

async function check (t: Test, name: string, load: Load): Promise<void> {
  await t.test('a minute later', async t => {
    const storage = await openAged(t, load, writtenAtMs, 60_000)
    t.same([...(await storage.counts()).keys()].sort(), Object.keys(ids[name]!).sort())
    for (const [topic, jobs] of Object.entries(ids[name]!)) await checkJobs(t, storage, topic, jobs)
  })
  await t.test('two days later, delays and the reservation are over', async t => {
    const storage = await openAged(t, load, writtenAtMs, 2 * dayMs)
    for (const [topic, { urgent, reserved, delayed, ready, released }] of Object.entries(ids[name]!)) {
      await storage.sweep([topic])
      t.same(await work(storage, topic, 10), [urgent, reserved, delayed, ready, released])
    }
  })
}

/** Runs the release's own storage on the same server as today's, before and after the first flow. */
async function checkBeside (t: Test, name: 'MySQLStorage' | 'RedisStorage', url: string): Promise<void> {
  await t.test('beside the release', { skip: withoutRelease }, async t => {
    const release = await import(join(openRelease().root, 'src/jobs/index.ts')) as typeof storages
    const open = async (module: typeof storages): Promise<FullStorage> => {
      const storage: JobStorage = new module[name]({ url })
      t.teardown(async () => await storage.close())
      await storage.open()
      return storage as FullStorage
    }
    const storage = await open(storages)
    const [id] = await storage.put([newJob('shared')]) as [number]
    await end(storage, (await take(storage, 'shared'))[0], { to: 'ready', delayMs: 0, error: 'broken' })
    const older = await open(release)
    await end(older, (await take(older, 'shared'))[0], { to: 'buried' })
    t.match(await storage.find(id), { state: 'buried', attempts: 2, lastError: 'broken' })

    const before = await storage.counts()
    const root = await storage.putFlow([{ ...newJob('flow'), parent: 1 }, newJob('flow')], 'fail')
    await t.rejects(open(release).then(async late => await take(late, 'flow')), { code: 'STORAGE_FAILED' })
    await end(storage, (await take(storage, 'flow'))[0], deleted)
    const [parent] = await take(storage, 'flow')
    t.equal(parent?.id, root)
    await end(storage, parent, deleted)
    t.same(await storage.counts(), before, "the release's jobs are still there")
  })
}

t.test('SQLite', async t => await check(t, 'sqlite', loadingSQLite(t, archive)))

t.test("the release shares its SQLite file until a feature is used that it would damage", { skip: withoutRelease }, async t => {
  const release = await import(join(openRelease().root, 'src/jobs/index.ts')) as {
    readonly SQLiteStorage: new(options: SQLiteStorageOptions) => JobStorage
  }
  const job = { topic: 'new', body: '' }
  const uses: Record<string, (queue: JobQueue) => Promise<unknown>> = {
    keep: queue => queue.put('new', '', { keep: '1h' }),
    key: queue => queue.put('new', '', { key: 'anna' }),
    flow: queue => queue.putFlow({ ...job, children: [job] }),
    limits: queue => queue.setLimits('new', { concurrency: 1 }),
    schedule: queue => queue.setSchedule('report', job, { every: '1h' })
  }
  const folder = await temporaryFolder(t)
  for (const [name, use] of Object.entries(uses)) {
    await t.test(name, async t => {
      const path = join(folder, `${name}.db`)
      writeFileSync(path, gunzipSync(archive.read('library.sqlite.gz')))
      const clock = { wallMs: () => writtenAtMs + 60_000, monotonicMs: () => performance.now() }
      const [old, beside] = [new release.SQLiteStorage({ path, clock }), new SQLiteStorage({ path, clock })]
      for (const storage of [old, beside]) {
        t.teardown(async () => await storage.close())
        await storage.open()
      }
      await using queue = await new JobQueue({ storage: new SQLiteStorage({ path, clock }) }).start()

      const id = await queue.put('plain', '')
      const reserved = (await queue.reserve('plain'))!
      await queue.touch(reserved, { progress: 'half' })
      await queue.release(reserved, { error: 'no connection', postpone: true })
      await queue.setLimits('plain', {})
      await Promise.all([queue.status(id), queue.children(id), queue.listSchedules(), queue.deleteSchedule('report')])
      await t.rejects(queue.setSchedule('report', job, { cron: 'never' }), { code: 'INVALID_ARGUMENT' })
      t.same(await work(old, 'plain', 1), [id], 'errors, progress, reads and rejected calls change nothing for it')
      t.match(await beside.find(ids['sqlite']!['mail']!.ready), { state: 'ready' })

      await use(queue)
      const refusal = { code: 'STORAGE_FAILED', message: /newer version of ringmq: upgrade this program/ }
      await t.rejects(old.claim(['mail'], 1, 'old'), refusal)
      await t.rejects(old.finish({ id: ids['sqlite']!['mail']!.ready, topic: 'mail' }, undefined, { to: 'deleted' }), refusal)
      await t.rejects(old.put([newJob('new')]), refusal)
      await checkJobs(t, beside, 'mail', ids['sqlite']!['mail']!)
    })
  }
})

t.test('MySQL', { skip: withoutMySQL ?? false }, async t => {
  const server = await MySQLServer.start(t)
  await check(t, 'mysql', loadingMySQL(server, archive))
  await checkBeside(t, 'MySQLStorage', server.url)
})

t.test('Redis', { skip: withoutRedis ?? false }, async t => {
  const server = await RedisServer.start(t)
  await check(t, 'redis', loadingRedis(server, archive))
  await checkBeside(t, 'RedisStorage', server.url)
})
