// Runs in a project that has installed the package, against the servers that the environment names.
const assert = require('node:assert/strict')
const { once } = require('node:events')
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

  test('a cancellation aborts the running handler', async () => {
    const started = Promise.withResolvers()
    const endless = start('endless', async (_, { cutoff }) => {
      started.resolve(cutoff)
      await once(cutoff, 'abort')
    })
    const id = await endless.put(null, { idempotencyKey: 'film', keep: '1h' })
    const signal = await started.promise
    await Promise.all([once(signal, 'abort'), queue.cancel({ topic: 'endless', idempotencyKey: 'film' })])
    assert.deepEqual([signal.reason.code, (await endless.status(id)).state], ['CANCELLED', 'cancelled'])
  })

  test('only the last debounced put waits in a paused topic', async () => {
    await queue.pause('index', { force: true })
    for (const body of ['draft 1', 'draft 2']) await queue.put('index', body, { debounceId: 'page' })
    assert.equal(await queue.reserve('index', { timeout: 0 }), undefined)
    assert.deepEqual((await queue.search('index', 'DRAFT')).map(({ body }) => String(body)), ['draft 2'])
    await queue.resume('index')
    const job = await queue.reserve('index')
    await queue.delete(job)
    assert.equal(String(job.body), 'draft 2')
  })

  test('a triggered schedule puts a flow', async () => {
    const flow = { topic: 'nightly', body: '', children: [{ topic: 'nightly', body: '2' }] }
    await queue.setSchedule('report', { ...flow, keep: '1h' }, { cron: '0 3 29 2 *' })
    const nightly = start('nightly', async (value, { results }) => value ?? await results())
    assert.deepEqual((await nightly.waitFor(await queue.triggerSchedule('report'))).result, [2])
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
    "CREATE TRIGGER refuse BEFORE INSERT ON ringmq_jobs_2 WHEN new.topic = 'bad' BEGIN SELECT RAISE(ABORT, 'no'); END"
  )
  database.close()
  const puts = await Promise.allSettled([queue.put('good', 'a'), queue.put('bad', 'b')])
  assert.deepEqual(puts.map(({ status }) => status), ['fulfilled', 'rejected'])
  assert.equal((await queue.stats('good')).ready, 1)
})

test('SQLite rejects the names that it could not read again', async t => {
  const queue = await new JobQueue({ storage: new SQLiteStorage({ path: 'names.db' }) }).start()
  t.after(() => queue.stop())
  const refusal = { code: 'NOT_SUPPORTED', message: /NUL/ }
  await assert.rejects(queue.put('a\0b', 'x'), refusal)
  await assert.rejects(
    queue.putFlow({ topic: 'a', body: '', children: [{ topic: 'a', body: '', key: '\0' }] }),
    refusal
  )
  await assert.rejects(queue.setSchedule('daily', { topic: 'a\0b', body: '' }, { every: '1d' }), refusal)
  assert.equal((await queue.stats('a')).ready, 0)
})
