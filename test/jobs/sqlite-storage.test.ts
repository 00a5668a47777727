import { DatabaseSync } from 'node:sqlite'
import { join } from 'node:path'
import t from 'tap'
import { SQLiteStorage } from '../../src/jobs/sqlite-storage.ts'
import { conformance } from './conformance.ts'
import { newJob } from './kit.ts'
import { VirtualClock } from './virtual-clock.ts'

conformance(t, async t => {
  const clock = new VirtualClock()
  const path = join(t.testdir(), 'jobs.db')
  return {
    connect: async () => {
      const storage = new SQLiteStorage({ path, clock, flush: 'os' })
      await storage.open()
      return storage
    },
    advance: async ms => clock.advance(ms),
    putBack: async ms => clock.putBack(ms),
    isPersistent: true
  }
}, 20)

t.test('a clock that was put back between two starts', async t => {
  const clock = new VirtualClock()
  const path = join(t.testdir(), 'jobs.db')
  const before = new SQLiteStorage({ path, clock })
  await before.open()
  await before.put([newJob('a', { delayMs: 1000 })])
  await before.close()
  clock.putBack(86_400_000)
  const after = new SQLiteStorage({ path, clock })
  await after.open()
  t.equal(await after.sweep(), 1000)
})

t.test('another program holds the file: calls wait for it, and do not block', async t => {
  const path = join(t.testdir(), 'jobs.db')
  const storage = new SQLiteStorage({ path })
  await storage.open()
  const other = new DatabaseSync(path)
  other.exec('BEGIN IMMEDIATE')
  const putting = storage.put([newJob('a')])
  for (let turn = 0; turn < 10; turn++) await new Promise(resolve => setImmediate(resolve))
  t.equal((other.prepare('SELECT count(*) AS count FROM jobs').get() as { count: number }).count, 0)
  other.exec('COMMIT')
  t.strictSame(await putting, [1])
})

t.test('a full file refuses jobs until others are deleted, and everything else goes on', async t => {
  const storage = new SQLiteStorage({ path: join(t.testdir(), 'jobs.db'), bytesMax: 100_000 })
  await storage.open()
  const big = newJob('a', { body: Buffer.alloc(100_000) })
  await storage.put([big])
  const [refused, claimed] = await Promise.allSettled([storage.put([big]), storage.claim(['a'], 1, 'token')])
  t.match(refused, { reason: { code: 'QUEUE_FULL', canRetry: true } })
  t.match(claimed, { value: [{ id: 1 }] })
  t.equal(await storage.finish({ id: 1, topic: 'a' }, 'token', { to: 'deleted' }), true)
  t.strictSame(await storage.put([big]), [2])
})

t.test('a file of an earlier version takes unique ids, too', async t => {
  const path = join(t.testdir(), 'jobs.db')
  const storage = new SQLiteStorage({ path })
  await storage.open()
  await storage.put([newJob('a')])
  await storage.close()
  new DatabaseSync(path).exec('DROP INDEX jobs_by_unique_id; ALTER TABLE jobs DROP COLUMN unique_id')
  await storage.open()
  const job = newJob('a', { uniqueId: 'x' })
  t.strictSame(await storage.put([job, job]), [2, 2])
  await storage.close()
})

t.test('files that cannot be used are named', async t => {
  const folder = t.testdir({ 'text.db': 'this is no database, although it is long enough to be taken for one'.repeat(20) })
  for (const path of [join(folder, 'missing/jobs.db'), join(folder, 'text.db')]) {
    await t.rejects(new SQLiteStorage({ path }).open(), { code: 'STORAGE_FAILED', message: new RegExp(path) })
  }
  const path = join(folder, 'newer.db')
  new DatabaseSync(path).exec("CREATE TABLE ringmq_schema (version, prefix); INSERT INTO ringmq_schema VALUES (2, '')")
  await t.rejects(new SQLiteStorage({ path }).open(), { code: 'STORAGE_FAILED', message: /newer/ })
  t.throws(() => new SQLiteStorage({ path: '' }), { code: 'INVALID_ARGUMENT' })
  t.throws(() => new SQLiteStorage({ path, flush: 'never' as 'os' }), { code: 'INVALID_ARGUMENT' })
})
