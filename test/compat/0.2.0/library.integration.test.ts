/** What the job library of 0727fdaa stored (`write.ts`), opened by today's. */
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { releasedSchedules } from '../../jobs/released-schedules.ts'
import { MySQLServer, withoutMySQL } from '../../jobs/mysql-server.ts'
import { RedisServer, withoutRedis } from '../../jobs/redis-server.ts'
import { checkJobs, dayMs, type JobIds, work } from '../0.1.0-second/jobs.ts'
import { Archive } from '../kit/archive.ts'
import { type LibraryHolds, type Load, loadingMySQL, loadingRedis, loadingSQLite, openAged } from '../kit/databases.ts'
import { checkLeftovers } from './leftovers.ts'
import { shiftMySQL, shiftRedis } from './stored-times.ts'
import { checkDueWorkflows, checkLimits, checkWorkflows, type WorkflowIds } from './workflows.ts'

const archive = new Archive(import.meta.dirname)
const { writtenAtMs, ids } = archive.readJson<LibraryHolds<{ jobs: JobIds, workflows: WorkflowIds }>>('library')
const prefix = 'Größe'

async function check (t: Test, name: string, load: Load): Promise<void> {
  const { jobs, workflows } = ids[name]!
  await t.test('a minute later', async t => {
    const storage = await openAged(t, load, writtenAtMs, 60_000)
    await checkJobs(t, storage, 'mail', jobs)
    await checkWorkflows(t, storage, prefix, workflows)
    if (name === 'sqlite') await checkLimits(t, storage, prefix)
  })
  await t.test('two days later', async t => {
    const storage = await openAged(t, load, writtenAtMs, 2 * dayMs)
    await storage.sweep(['mail'])
    t.same(await work(storage, 'mail', 10), [jobs.urgent, jobs.reserved, jobs.delayed, jobs.ready, jobs.released])
    await checkDueWorkflows(t, storage, prefix, workflows)
  })
}

t.test('SQLite', async t => {
  await check(t, 'sqlite', loadingSQLite(t, archive))
  const folder = await temporaryFolder(t)
  const fileOf = (name: string) => ({ path: join(folder, `${name}.db`), flush: 'os' } as const)
  await checkLeftovers(t, ({ SQLiteStorage }, prefix) => new SQLiteStorage(fileOf(prefix)))
  releasedSchedules(t, ({ SQLiteStorage }) => new SQLiteStorage(fileOf('schedules')))
})

t.test('MySQL', { skip: withoutMySQL ?? false }, async t => {
  const server = await MySQLServer.start(t)
  await check(t, 'mysql', loadingMySQL(server, archive, shiftMySQL))
  const leftovers = async (prefix: string) => (await server.database.rows(`SELECT 1 FROM ${prefix}_debounces`)).length
  await checkLeftovers(t, ({ MySQLStorage }, prefix) => new MySQLStorage({ url: server.url, prefix }), leftovers)
})

t.test('Redis', { skip: withoutRedis ?? false }, async t => {
  const server = await RedisServer.start(t)
  await check(t, 'redis', loadingRedis(server, archive, shiftRedis))
  const names = ['debounced', 'successors', 'expiring', 'stacks', 'stackBytes']
  const leftovers = async (prefix: string) =>
    Number((await server.call('EXISTS', ...names.map(name => `${prefix}:{topic:a}:${name}`))).slice(1))
  await checkLeftovers(t, ({ RedisStorage }, prefix) => new RedisStorage({ url: server.url, prefix }), leftovers)
})
