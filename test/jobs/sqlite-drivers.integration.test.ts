/** The application and the queue share a SQLite file, with each driver that the storage accepts. */
import { spawnSync } from 'node:child_process'
import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import BetterSQLite from 'better-sqlite3'
import LibSQL from 'libsql'
import t, { type Test } from 'tap'
import { JobQueue, type SQLiteDatabase, SQLiteStorage, Task } from '../../src/jobs/index.ts'
import { column } from '../../src/jobs/sqlite/connection.ts'
import { until } from '../support/until.ts'
import { newJob } from './kit.ts'

const drivers = { 'node:sqlite': DatabaseSync, 'better-sqlite3': BetterSQLite, libsql: LibSQL }
const namesDriver = { code: 'INVALID_ARGUMENT', message: /table orders.* the option driver/ }

async function openShop<Database extends SQLiteDatabase> (
  t: Test,
  driver: new(path: string) => Database,
  bytesMax?: number
) {
  const path = join(t.testdir(), 'shop.db')
  const connect = (file = path): Database => Reflect.construct(driver, [file])
  const database = connect()
  database.exec('CREATE TABLE orders (item TEXT)')
  const queue = await new JobQueue({ storage: new SQLiteStorage({ path, driver, bytesMax, flush: 'os' }) }).start()
  t.teardown(async () => await queue.close())
  return { path, connect, database, queue, items: () => column(database, 'SELECT item FROM orders') }
}

for (const [name, driver] of Object.entries(drivers)) {
  t.test(name, async t => {
    t.test('a rollback takes back only its own jobs, beside another put and a running worker', async t => {
      const { database, queue, items } = await openShop<SQLiteDatabase>(t, driver)
      const ran: string[] = []
      const gate = Promise.withResolvers<void>()
      const handler = async (item: string): Promise<void> => {
        ran.push(item)
        await gate.promise
      }
      const task = new Task(queue, { topic: 'mail', handler })
      task.start()
      const running = await task.put('running', { keep: '1h' })
      await until(() => ran.length === 1)

      const transaction = database
      database.exec("BEGIN IMMEDIATE; INSERT INTO orders VALUES ('rolled back')")
      const beside = task.put('beside')
      gate.resolve()
      await task.put('rolled back', { transaction, idempotencyKey: 'order', keep: '1h' })
      await task.putFlow('rolled back', { transaction, children: [task.child('rolled back', { key: 'anna' })] })
      for (let turn = 0; turn < 10; turn++) await new Promise(setImmediate)
      database.exec('ROLLBACK')
      await beside

      database.exec("BEGIN IMMEDIATE; INSERT INTO orders VALUES ('committed')")
      await task.putBatch([{ value: 'batch' }], { transaction })
      const last = await task.put('committed', { transaction, idempotencyKey: 'order', keep: '1h' })
      database.exec('COMMIT')
      await task.waitFor(last)
      t.strictSame(ran, ['running', 'beside', 'batch', 'committed'])
      t.strictSame([items(), (await task.status(running)).state], [['committed'], 'done'])
    })

    t.test('a put needs an open transaction of the same driver on the same file', async t => {
      const { path, connect, database, queue } = await openShop<SQLiteDatabase>(t, driver)
      const elsewhere = connect(`${path}-other`)
      elsewhere.exec('BEGIN')
      const cases = [[database, /BEGIN IMMEDIATE/], [elsewhere, /no connection to/], [{}, /driver/]] as const
      for (const [transaction, message] of cases) {
        t.throws(() => queue.put('a', '', { transaction }), { code: 'INVALID_ARGUMENT', message })
      }
      t.equal(await queue.put('a', ''), 1)
    })

    t.test("a put that fails leaves none of its jobs, and the application's transaction goes on", async t => {
      const { database: transaction, queue, items } = await openShop<SQLiteDatabase>(t, driver)
      transaction.exec(`
        CREATE TRIGGER small BEFORE INSERT ON bodies WHEN length(NEW.body) > 5 BEGIN SELECT RAISE(ABORT, 'large'); END;
        BEGIN IMMEDIATE; INSERT INTO orders VALUES ('lamp')`)
      const jobs = ['small', 'too large'].map(body => ({ topic: 'a', body }))
      t.throws(() => queue.putBatch(jobs, { transaction }), { code: 'STORAGE_FAILED', message: /large/ })
      transaction.exec('COMMIT')
      t.strictSame([items(), await queue.reserve('a', { timeout: 0 })], [['lamp'], undefined])
    })

    t.test('a kill loses no confirmed row or job, and leaves none of an open transaction', async t => {
      const path = join(t.testdir(), 'shop.db')
      const program = join(import.meta.dirname, 'shared-file-program.ts')
      const { signal, stderr } = spawnSync(process.execPath, [program, name, path], { env: {}, encoding: 'utf8' })
      t.equal(signal, 'SIGKILL', stderr || 'it was killed')
      using database = new DatabaseSync(path)
      const found = ['count(*) FROM orders', 'count(*) FROM jobs', '* FROM pragma_integrity_check']
      t.strictSame(found.flatMap(sql => column(database, `SELECT ${sql}`)), [50, 100, 'ok'])
    })
  })
}

t.test("better-sqlite3's synchronous transaction is rolled back if its put fails, also with big integers", async t => {
  const { database, queue, items } = await openShop(t, BetterSQLite, 1_000_000)
  database.defaultSafeIntegers(true)
  const order = database.transaction((item: string) => {
    database.prepare('INSERT INTO orders VALUES (?)').run(item)
    queue.put('a', Buffer.alloc(1_000_000), { transaction: database })
  })
  order('lamp')
  t.throws(() => order('book'), { code: 'QUEUE_FULL' })
  t.strictSame([items(), (await queue.stats('a')).ready], [['lamp'], 1])
})

t.test('without a driver, a shared file is refused and stays as it is', async t => {
  const folder = t.testdir()
  for (const mode of ['delete', 'wal']) {
    const path = join(folder, `${mode}.db`)
    const database = new BetterSQLite(path)
    database.exec(`PRAGMA journal_mode = ${mode}; CREATE TABLE orders (item TEXT)`)
    await t.rejects(new SQLiteStorage({ path }).open(), namesDriver)
    t.equal(existsSync(`${path}-wal`), mode === 'wal', "the application's log is neither created nor deleted")
    t.strictSame(column(database, 'SELECT name FROM sqlite_schema'), ['orders'])
    database.close()
  }
})

t.test('without a driver, calls are refused once the application has added its tables', async t => {
  const path = join(t.testdir(), 'shop.db')
  const storage = new SQLiteStorage({ path, flush: 'os' })
  await storage.open()
  await storage.put([newJob('a')])
  new BetterSQLite(path).exec('CREATE TABLE orders (item TEXT)').close()
  await t.rejects(storage.put([newJob('a')]), namesDriver)
  await storage.close()
})

t.test('a driver must be the class of a synchronous one', async t => {
  class Asynchronous {
    prepare (): void {}
    each (): void {}
  }
  for (const driver of ['better-sqlite3', null, new DatabaseSync(':memory:'), Asynchronous]) {
    t.throws(() => new SQLiteStorage({ path: 'jobs.db', driver: driver as never }), { code: 'INVALID_ARGUMENT' })
  }
})

t.test('with SQLite before 3.51.3, checkpoints hold the write lock, and the log stays short', async t => {
  const path = join(t.testdir(), 'jobs.db')
  const wereLocked: boolean[] = []
  const connections: DatabaseSync[] = []
  class Old extends DatabaseSync {
    constructor (path: string) {
      super(path)
      this.function('sqlite_version', () => '3.51.2')
      connections.push(this)
    }

    override exec (sql: string): void {
      if (sql.includes('wal_checkpoint')) wereLocked.push(connections[0]!.isTransaction)
      super.exec(sql)
    }
  }
  const storage = new SQLiteStorage({ path, driver: Old, flush: 'os' })
  await storage.open()
  for (let count = 0; count < 30; count++) await storage.put([newJob('a', { body: Buffer.alloc(300_000) })])
  t.strictSame([column(connections[0]!, 'PRAGMA wal_autocheckpoint'), new Set(wereLocked)], [[0], new Set([true])])
  t.ok(statSync(`${path}-wal`).size < 3 * 2 ** 20)
  await storage.close()
})
