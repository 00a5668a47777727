import { DatabaseSync } from 'node:sqlite'
import { join } from 'node:path'
import t from 'tap'
import { timingOf } from '../../src/client/schedule-timing.ts'
import { SQLiteStorage } from '../../src/jobs/sqlite/storage.ts'
import { besideRelease } from './beside-release.ts'
import { end, hourMs, resultOf, take } from './features/kit.ts'
import { newJob } from './kit.ts'
import { sqliteConformance } from './sqlite-conformance.ts'
import { VirtualClock } from './virtual-clock.ts'

/** The tables of the first build, with one job. */
const firstSchema = `
  CREATE TABLE jobs (
    id INTEGER PRIMARY KEY AUTOINCREMENT, topic TEXT NOT NULL, state TEXT NOT NULL, rank INTEGER NOT NULL,
    priority INTEGER NOT NULL, attempts INTEGER NOT NULL DEFAULT 0, ttr_ms INTEGER NOT NULL, wait_ms INTEGER NOT NULL,
    token TEXT
  ) STRICT;
  CREATE INDEX jobs_in_order ON jobs (topic, state, rank, id);
  CREATE INDEX jobs_by_deadline ON jobs (rank) WHERE state IN ('delayed', 'reserved');
  CREATE TABLE bodies (id INTEGER PRIMARY KEY, body BLOB NOT NULL) STRICT;
  INSERT INTO jobs VALUES (1, 'a', 'ready', 0, 0, 0, 1000, 0, NULL);
  INSERT INTO bodies VALUES (1, x'00');
  PRAGMA user_version = 1`

sqliteConformance(t)

t.test('a shared file', async t => {
  const path = join(t.testdir(), 'jobs.db')
  besideRelease(t, library => new library.SQLiteStorage({ path, flush: 'os' }))
})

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

t.test("starts, idle polls and reads need no write lock, and a put names the application's transaction", async t => {
  const folder = t.testdir()
  for (const hasFeatures of [false, true]) {
    const options = { path: join(folder, `${hasFeatures}.db`), clock: new VirtualClock(), timeout: 20 }
    const [producer, worker] = [new SQLiteStorage(options), new SQLiteStorage(options)]
    await producer.open()
    await producer.put([newJob('a', { delayMs: hourMs })])
    if (hasFeatures) {
      await producer.setLimits('a', { concurrency: 1 })
      await producer.setSchedule({ name: 'rare', timing: timingOf({ every: '3650d' }, 'jobs'), job: newJob('a') })
    }
    const own = new DatabaseSync(options.path)
    own.exec('BEGIN IMMEDIATE')
    await worker.open()
    t.strictSame([await take(worker, 'a'), await worker.status(1)], [[], { state: 'pending' }])
    await t.rejects(worker.put([newJob('a')]), { code: 'UNAVAILABLE', message: /commit your own transaction/ })
    own.exec('COMMIT')
    t.strictSame(await worker.put([newJob('a')]), [2])
  }
})

t.test('a full file refuses jobs until others are deleted, and everything else goes on', async t => {
  const storage = new SQLiteStorage({ path: join(t.testdir(), 'jobs.db'), bytesMax: 200_000 })
  await storage.open()
  const big = newJob('a', { body: Buffer.alloc(200_000) })
  await storage.put([big])
  const [rejected, claimed] = await Promise.allSettled([storage.put([big]), storage.claim(['a'], 1, 'token')])
  t.match(rejected, { reason: { code: 'QUEUE_FULL', canRetry: true } })
  t.match(claimed, { value: [{ id: 1 }] })
  t.equal(await storage.finish({ id: 1, topic: 'a' }, 'token', { to: 'deleted' }), true)
  t.strictSame(await storage.put([big]), [2])
})

t.test('on a full disk, a job completes without its result', async t => {
  const { exec } = DatabaseSync.prototype
  const execs = t.capture(DatabaseSync.prototype, 'exec', exec)
  const storage = new SQLiteStorage({ path: join(t.testdir(), 'jobs.db'), flush: 'os' })
  await storage.open()
  const connection = execs()[0]!.receiver as DatabaseSync
  // SQLite reports this limit with the error code of a full disk, and never sets it below the file's size.
  const limitPages = (count: number): void => connection.exec(`PRAGMA max_page_count = ${count}`)
  const flow = [{ ...newJob('a'), parent: 2 }, { ...newJob('a'), parent: 2 }, newJob('b')]
  const root = await storage.putFlow(flow, 'fail')
  const [kept] = await storage.put([newJob('a', { keepMs: hourMs })]) as [number]
  const jobs = await take(storage, 'a', 3)
  limitPages(1)
  await Promise.all(jobs.map(async (job, index) => await end(storage, job, resultOf('x'.repeat(index ? 60_000 : 1)))))
  t.match(await storage.children(root), [{ result: Buffer.from('x') }, { state: 'done', isResultDropped: true }])
  t.strictSame(await storage.status(kept), { state: 'done', isResultDropped: true })
  t.match(await take(storage, ['a', 'b'], 9), { length: 1, 0: { id: root } })
})

t.test('an upgrade that fails leaves the file as it was', async t => {
  const path = join(t.testdir(), 'jobs.db')
  const own = new DatabaseSync(path)
  own.exec(`${firstSchema}; CREATE TABLE ringmq_key_usages (own)`)
  const schema = (): unknown => own.prepare('SELECT sql FROM sqlite_schema').all()
  const before = schema()
  await t.rejects(new SQLiteStorage({ path }).open(), { code: 'STORAGE_FAILED', message: /ringmq_key_usages/ })
  t.same(schema(), before)
})

t.test('the file stays usable for the program that has its own data in it', async t => {
  const folder = t.testdir()
  for (const [version, table] of [[0, 'users'], [1, 'jobs'], [3, 'Bodies']] as const) {
    const path = join(folder, `${version}.db`)
    const own = new DatabaseSync(path)
    own.exec(`CREATE TABLE ${table} (name TEXT); INSERT INTO ${table} VALUES ('own'); PRAGMA user_version = ${version}`)
    for (const id of [1, 2]) {
      const storage = new SQLiteStorage({ path, driver: DatabaseSync, flush: 'os' })
      await storage.open()
      await storage.put([newJob('a', { uniqueId: String(id) })])
      t.match(await storage.claim(['a'], 1, 'token'), [{ id, body: Buffer.from('of a') }])
      await storage.close()
    }
    t.same(own.prepare('PRAGMA user_version').get(), { user_version: version })
    t.same(own.prepare(`SELECT * FROM ${table}`).all(), [{ name: 'own' }])
  }
})

t.test('a call that the file refuses does not fail the others of its transaction', async t => {
  const path = join(t.testdir(), 'jobs.db')
  const storage = new SQLiteStorage({ path, flush: 'os' })
  await storage.open()
  new DatabaseSync(path).exec(
    "CREATE TRIGGER small BEFORE INSERT ON bodies WHEN length(NEW.body) > 100 BEGIN SELECT RAISE(ROLLBACK, 'too large'); END"
  )
  const large = newJob('a', { body: Buffer.alloc(101) })
  const results = await Promise.allSettled([
    storage.put([newJob('a')]),
    storage.put([large]),
    storage.claim(['a'], 5, 'token')
  ])
  t.match(results, [
    { value: [1] },
    { reason: { code: 'STORAGE_FAILED', message: /too large/ } },
    { value: { length: 1 } }
  ])
})

t.test('a kick by an earlier version, which knows no crashes, resets them too', async t => {
  const path = join(t.testdir(), 'jobs.db')
  const storage = new SQLiteStorage({ path, flush: 'os' })
  await storage.open()
  await storage.put([newJob('a')])
  new DatabaseSync(path).exec('UPDATE ringmq_jobs_2 SET attempts = 0, crashes = 4')
  t.match(await storage.claim(['a'], 1, 'token'), [{ attempts: 1, crashes: 0 }])
})

t.test('a file of an earlier version takes unique ids, too', async t => {
  const path = join(t.testdir(), 'jobs.db')
  const own = new DatabaseSync(path)
  own.exec(firstSchema)
  const storage = new SQLiteStorage({ path })
  await storage.open()
  const job = newJob('a', { uniqueId: 'x' })
  t.strictSame(await storage.put([job, job]), [2, 2])
  t.match(await storage.find(1), { state: 'ready', crashes: 0 })
  t.throws(() => own.exec('DELETE FROM jobs'), /upgrade this program/, 'a forgotten worker changes nothing')
  await storage.close()
})

t.test('a running program stops at the tables of a newer version', async t => {
  const path = join(t.testdir(), 'jobs.db')
  const storage = new SQLiteStorage({ path, flush: 'os' })
  await storage.open()
  new DatabaseSync(path).exec('UPDATE ringmq_schema SET version = version + 1')
  await t.rejects(storage.put([newJob('a')]), { code: 'STORAGE_FAILED', message: /newer/ })
})

t.test('files that cannot be used are named', async t => {
  const folder = t.testdir({
    'text.db': 'this is no database, although it is long enough to be taken for one'.repeat(20)
  })
  for (const path of [join(folder, 'missing/jobs.db'), join(folder, 'text.db')]) {
    await t.rejects(new SQLiteStorage({ path }).open(), { code: 'STORAGE_FAILED', message: new RegExp(path) })
  }
  const path = join(folder, 'newer.db')
  new DatabaseSync(path).exec("CREATE TABLE ringmq_schema (version, prefix); INSERT INTO ringmq_schema VALUES (4, '')")
  await t.rejects(new SQLiteStorage({ path }).open(), { code: 'STORAGE_FAILED', message: /newer/ })
  t.throws(() => new SQLiteStorage({ path: '' }), { code: 'INVALID_ARGUMENT' })
  t.throws(() => new SQLiteStorage({ path, flush: 'never' as 'os' }), { code: 'INVALID_ARGUMENT' })
})
