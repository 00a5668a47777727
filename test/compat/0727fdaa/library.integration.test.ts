/** What the job library of 0727fdaa stored (`write.ts`), opened by today's. */
import t, { type Test } from 'tap'
import { hourMs } from '../../jobs/features/kit.ts'
import { MySQLServer, withoutMySQL } from '../../jobs/mysql-server.ts'
import { RedisServer, withoutRedis } from '../../jobs/redis-server.ts'
import { checkJobs, dayMs, type JobIds, work } from '../50de253/jobs.ts'
import { Archive } from '../kit/archive.ts'
import {
  type LibraryHolds, type Load, loadingMySQL, loadingRedis, loadingSQLite, openAged, shiftScores
} from '../kit/databases.ts'
import { withoutRelease } from './release.ts'
import { checkSharing } from './sharing.ts'
import { checkDueWorkflows, checkLimits, checkWorkflows, type WorkflowIds } from './workflows.ts'

t.setTimeout(600_000)

const archive = new Archive(import.meta.dirname)
const { writtenAtMs, ids } = archive.readJson<LibraryHolds<{ jobs: JobIds, workflows: WorkflowIds }>>('library')
const prefix = 'Größe'

/** The stored position of an hourly schedule must stay on one of its ticks. */
const wholeHours = (shiftMs: number): number => hourMs * Math.floor(shiftMs / hourMs)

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

t.test('SQLite', async t => await check(t, 'sqlite', loadingSQLite(t, archive)))

t.test('MySQL', { skip: withoutMySQL ?? false }, async t => {
  const add = (ms: number, ...columns: string[]): string => columns.map(name => `${name} = ${name} + ${ms}`).join()
  const server = await MySQLServer.start(t)
  await check(t, 'mysql', loadingMySQL(server, archive, shiftMs => `
    UPDATE ringmq_results SET ${add(shiftMs, 'kept_until_ms', 'expires_ms', 'released_ms')};
    UPDATE ringmq_schedules SET ${add(wholeHours(shiftMs), 'due_ms', 'since_ms')};`))
  const leftovers = async (): Promise<number> => (await server.database.rows('SELECT 1 FROM shared_debounces')).length
  await t.test('beside the release', { skip: withoutRelease }, t =>
    checkSharing(t, 'MySQLStorage', server.url, leftovers))
})

t.test('Redis', { skip: withoutRedis ?? false }, async t => {
  const server = await RedisServer.start(t)
  await check(t, 'redis', loadingRedis(server, archive, (key, words, shiftMs) => {
    if (/:(blocked|pinned|finished|aged)$/.test(key)) return shiftScores(words, shiftMs)
    if (/:(due|since)$/.test(key)) return shiftScores(words, wholeHours(shiftMs))
    const times = /(?<="(?:dueMs|sinceMs)":)\d+/g
    return words.map(word => word.replace(times, time => String(Number(time) + wholeHours(shiftMs))))
  }))
  const keys = ['debounced', 'successors', 'expiring', 'stacks', 'stackBytes'].map(name => `shared:{topic:a}:${name}`)
  const leftovers = async (): Promise<number> => Number((await server.call('EXISTS', ...keys)).slice(1))
  await t.test('beside the release', { skip: withoutRelease }, t =>
    checkSharing(t, 'RedisStorage', server.url, leftovers))
})
