// Runs in a project that has installed the package, against the servers that the environment names.
const assert = require('node:assert/strict')
const { after, before, describe, test } = require('node:test')
const { BrokerStorage, JobQueue, MemoryStorage, MySQLStorage, RedisStorage, SQLiteStorage, Task } = require(
  'ringmq/jobs'
)

const storages = [
  new MemoryStorage(),
  new SQLiteStorage({ path: 'node-22.db', flush: 'os' }),
  new RedisStorage({ url: process.env.REDIS_URL }),
  new MySQLStorage({ url: process.env.MYSQL_URL }),
  new BrokerStorage({ brokers: process.env.RINGMQ_BROKER })
]

describe('the job library', { concurrency: true }, () => {
  for (const storage of storages) describe(storage.constructor.name, { concurrency: 1 }, () => testStorage(storage))
})

function testStorage (storage) {
  const queue = new JobQueue({ storage })
  before(() => queue.start())
  after(() => queue.stop())

  function start (topic, handler, options) {
    const task = new Task(queue, { topic, handler, ...options })
    task.start()
    return task
  }

  test('a body stays as it was put', async () => {
    for (const body of [new Uint8Array(), Uint8Array.of(0, 255, 0)]) {
      await queue.put('bytes', body)
      const job = await queue.reserve('bytes')
      assert.deepEqual([...job.body], [...body])
      await queue.delete(job)
    }
  })

  test('a parent gets the results of children that were retried', async () => {
    const errors = []
    const square = start('square', (number, { job }) => {
      if (job.attempts === 1) throw new Error('not yet')
      return number ** 2
    }, { backOff: '1ms', onError: ({ message }) => errors.push(message) })
    const collect = start('collect', async (_, { children }) => (await children()).map(({ result }) => result))
    const id = await collect.putFlow(null, { keep: '1h', children: [square.child(3), square.child(4)] })
    assert.deepEqual((await collect.waitFor(id)).result, [9, 16])
    assert.deepEqual(errors, ['not yet', 'not yet'])
  })

  test('a schedule puts an empty job', async () => {
    await queue.setSchedule('tick', { topic: 'ticks', body: '' }, { cron: '* * * * * *' })
    const job = await queue.reserve('ticks')
    await queue.delete(job)
    assert.deepEqual([job.schedule.name, job.body.length], ['tick', 0])
    assert.equal(await queue.deleteSchedule('tick'), true)
  })
}

test('SQLite rolls a failed transaction back, and goes on', async t => {
  const { DatabaseSync } = require('node:sqlite')
  const queue = await new JobQueue({ storage: new SQLiteStorage({ path: 'rollback.db' }) }).start()
  t.after(() => queue.stop())
  const database = new DatabaseSync('rollback.db')
  database.exec(
    "CREATE TRIGGER refuse BEFORE INSERT ON jobs WHEN new.topic = 'bad' BEGIN SELECT RAISE(ABORT, 'no'); END"
  )
  database.close()
  const puts = await Promise.allSettled([queue.put('good', 'a'), queue.put('bad', 'b')])
  assert.deepEqual(puts.map(({ status }) => status), ['fulfilled', 'rejected'])
  assert.equal((await queue.stats('good')).ready, 1)
})
