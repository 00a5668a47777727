/** An application that stores 50 orders and 100 jobs in one SQLite file, and is killed in its next transaction. */
import { JobQueue } from '../../src/jobs/job-queue.ts'
import { SQLiteStorage } from '../../src/jobs/sqlite/storage.ts'

const [name, path] = process.argv.slice(2) as [string, string]
const { DatabaseSync, default: Database } = await import(name)
const Driver = DatabaseSync ?? Database
const queue = await new JobQueue({ storage: new SQLiteStorage({ path, driver: Driver, flush: 'os' }) }).start()
// With a second copy of SQLite, this would delete the log to which the queue goes on writing.
const migration = new Driver(path)
migration.exec('CREATE TABLE orders (item TEXT)')
migration.close()

const transaction = new Driver(path)
for (let count = 0;; count++) {
  transaction.exec("BEGIN IMMEDIATE; INSERT INTO orders VALUES ('lamp')")
  await queue.put('mail', 'within', { transaction })
  if (count === 50) process.kill(process.pid, 'SIGKILL')
  transaction.exec('COMMIT')
  await queue.put('mail', 'beside')
}
