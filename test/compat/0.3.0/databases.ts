/** What the release's job library stored in each database, and how today's continues it. */
import type { Test } from 'tap'
import type { JobStorage } from '../../../src/jobs/index.ts'
import { MySQLServer, withoutMySQL } from '../../jobs/mysql-server.ts'
import { RedisServer, withoutRedis } from '../../jobs/redis-server.ts'
import { shiftMySQL, shiftRedis } from '../0.2.0/stored-times.ts'
import { checkDueWorkflows, checkLimits, checkWorkflows, storeWorkflows } from '../0.2.0/workflows.ts'
import { checkJobs, dayMs, storeJobs, work } from '../0.1.0-second/jobs.ts'
import type { Archive } from '../kit/archive.ts'
import {
  type LibraryHolds, type Load, loadingMySQL, loadingRedis, loadingSQLite, openAged, shiftScores
} from '../kit/databases.ts'
import type { Handles } from './contents.ts'
import { checkControl, checkDueControl, storeControl } from './job-control.ts'

export type LibraryIds = Pick<Handles, 'jobs' | 'workflows' | 'control'>

/** The checks of what a later release has added. */
interface Additions<Ids> {
  atOnce(t: Test, storage: JobStorage, ids: Ids): Promise<void>
  twoDaysLater(t: Test, storage: JobStorage, ids: Ids): Promise<void>
}

export const prefix = 'Größe'

export const storeLibrary = async (storage: JobStorage): Promise<LibraryIds> => ({
  jobs: await storeJobs(storage, 'mail'),
  workflows: await storeWorkflows(storage, prefix),
  control: await storeControl(storage, prefix)
})

export function testDatabases<Ids extends LibraryIds> (t: Test, archive: Archive, additions?: Additions<Ids>): void {
  const { writtenAtMs, ids } = archive.readJson<LibraryHolds<Ids>>('library')

  async function check (t: Test, name: string, load: Load): Promise<void> {
    const { jobs, workflows, control } = ids[name]!
    await t.test('a minute later', async t => {
      const storage = await openAged(t, load, writtenAtMs, 60_000)
      await checkJobs(t, storage, 'mail', jobs)
      await checkWorkflows(t, storage, prefix, workflows)
      if (name === 'sqlite') await checkLimits(t, storage, prefix)
      await checkControl(t, storage, prefix, control)
      await additions?.atOnce(t, storage, ids[name]!)
    })
    await t.test('two days later', async t => {
      // The schedules warn of the ticks that they have missed.
      t.capture(process, 'emitWarning')
      const storage = await openAged(t, load, writtenAtMs, 2 * dayMs)
      await storage.sweep(['mail'])
      t.same(await work(storage, 'mail', 10), [jobs.urgent, jobs.reserved, jobs.delayed, jobs.ready, jobs.released])
      await checkDueWorkflows(t, storage, prefix, workflows)
      await checkDueControl(t, storage, prefix, control)
      await additions?.twoDaysLater(t, storage, ids[name]!)
    })
  }

  t.test('SQLite', async t => await check(t, 'sqlite', loadingSQLite(t, archive)))

  t.test('MySQL', { skip: withoutMySQL ?? false }, async t => {
    await check(t, 'mysql', loadingMySQL(await MySQLServer.start(t), archive, shiftMs => `${shiftMySQL(shiftMs)}
      UPDATE ringmq_jobs SET sort_key = sort_key + ${shiftMs} WHERE state = 'buried' AND keep_failed_ms IS NOT NULL;
      UPDATE ringmq_debounces SET put_ms = put_ms + ${shiftMs};`))
  })

  t.test('Redis', { skip: withoutRedis ?? false }, async t => {
    await check(t, 'redis', loadingRedis(await RedisServer.start(t), archive, (key, words, shiftMs) =>
      key.endsWith(':expiring') ? shiftScores(words, shiftMs) : shiftRedis(key, words, shiftMs)))
  })
}
