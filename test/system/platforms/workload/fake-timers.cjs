// What must work with fake timers, for any test runner. `time` turns them `on` and `off`, and can `advance` them.
const assert = require('node:assert')
const { once } = require('node:events')
const { mkdtempSync } = require('node:fs')
const { get } = require('node:http')

const hourMs = 3_600_000

/** Sends a message, consumes it in a group, and runs a job. */
async function roundTrip (client, { Task }, topic) {
  await client.producer({ linger: 5 }).send({ topic, value: 'a lamp' })
  const [stop, values] = [new AbortController(), []]
  await client.consumer({ group: topic, topics: [topic] }).forEach(({ value }) => {
    values.push(String(value))
    stop.abort()
  }, { signal: stop.signal })
  assert.strictEqual(values.join(), 'a lamp')
  const task = new Task(client.jobs(), { topic, handler: number => number * 2 })
  task.start()
  assert.strictEqual((await task.waitFor(await task.put(21, { keep: '1d' }))).result, 42)
}

/** @param load  returns `ringmq` and `ringmq/jobs`. The first test calls it while the timers are fake */
module.exports = function testFakeTimers (test, time, load) {
  const faked = (name, run) => test(name, async () => {
    time.on()
    try {
      await run(...await load())
    } finally {
      time.off()
    }
  })

  for (const place of ['memory', 'a folder']) {
    faked(
      `a client and a broker in ${place} work as fake timers come and go`,
      async ({ RingMQ, startBroker }, jobs) => {
        const dataDir = place === 'memory' ? place : mkdtempSync('data-')
        const broker = await startBroker({ dataDir, port: 0, threads: 1, loggingLevel: 'warn' })
        const client = new RingMQ({ brokers: broker.address })
        await roundTrip(client, jobs, 'fake')
        time.off()
        await roundTrip(client, jobs, 'real')
        time.on()
        // The jump must not time out the requests in flight.
        await Promise.all([roundTrip(client, jobs, 'advanced'), time.advance(hourMs / 2)])
        const [response] = await once(get(`http://${broker.address}/metrics`, { agent: false }), 'response')
        assert.match((await response.toArray()).join(''), /^ringmq_/m)
        await client.close()
        await broker.close()
        if (place === 'memory') return

        const restarted = await startBroker({ dataDir, port: 0, threads: 1, loggingLevel: 'warn' })
        const reader = new RingMQ({ brokers: restarted.address })
        const { messages } = await reader.reader({ topic: 'fake' }).fetch({ partition: 0, offset: 0 })
        assert.strictEqual(messages.length, 1)
        await reader.close()
        await restarted.close()
      }
    )
  }

  faked('a broker in memory follows the fake date', async ({ RingMQ, startBroker }) => {
    const broker = await startBroker({ dataDir: 'memory', port: 0 })
    const client = new RingMQ({ brokers: broker.address })
    const { id } = await client.producer().send({ topic: 'reminders', value: 'pay', delay: '1h' })
    assert.strictEqual((await client.delayedProducer().query(id)).state, 'waiting')
    await time.advance(hourMs + 1000)
    const [message] = await client.consumer({ group: 'mails', topics: ['reminders'] }).poll('50s')
    assert.strictEqual(String(message.value), 'pay')
    await client.close({ timeout: 0 })
    await broker.close()
  })

  faked('delays and retries in memory follow fake time', async (_, { JobQueue, Task }) => {
    const queue = await new JobQueue().start()
    let runs = 0
    const task = new Task(queue, { topic: 'mails', onError: () => {}, handler: () => assert.ok(++runs > 1) })
    task.start()
    await task.put(1, { delay: '1h' })
    await time.advance(hourMs - 1)
    assert.strictEqual(runs, 0)
    await time.advance(1)
    assert.strictEqual(runs, 1)
    await time.advance(hourMs)
    assert.strictEqual(runs, 2)

    const id = await task.put(2, { delay: '20ms', keep: '1h' })
    await time.advance(1)
    time.off()
    assert.strictEqual((await task.waitFor(id)).state, 'done', 'a wait that began in fake time ends in real time')
    await queue.close()
  })

  faked('delays in SQLite follow fake time', async (_, { JobQueue, SQLiteStorage }) => {
    const queue = await new JobQueue({ storage: new SQLiteStorage({ path: `${mkdtempSync('data-')}/jobs.db` }) })
      .start()
    await queue.put('mails', 'hello', { delay: '1h' })
    assert.strictEqual(await queue.reserve('mails', { timeout: '10ms' }), undefined)
    await time.advance(hourMs + 1)
    await queue.delete(await queue.reserve('mails'))
    await queue.close()
  })
}
