// What an ordinary program does with RingMQ, as named steps. The caller imports RingMQ, so any loader can use them.
import assert from 'node:assert'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const range = length => Array.from({ length }, (_, index) => index)
// Under Jest, equal arrays may come from different realms.
const same = (found, wanted) => assert.strictEqual(JSON.stringify(found), JSON.stringify(wanted))
const unique = name => `${name}-${Math.random().toString(36).slice(2)}`

async function read (client, topic, count) {
  const values = []
  for await (const { value } of client.reader({ topic })) if (values.push(String(value)) === count) break
  return values
}

async function filledTopic (client, count) {
  const topic = unique('filled')
  await client.admin().ensureTopic({ name: topic, partitions: 3 })
  await client.producer().sendBatch(range(count).map(index => ({ topic, key: `k${index % 20}`, value: String(index) })))
  return topic
}

async function consumeAll (count, consume) {
  const seen = []
  const stop = new AbortController()
  await consume(({ value }) => {
    if (seen.push(Number(String(value))) === count) stop.abort()
  }, stop.signal)
  same(seen.sort((a, b) => a - b), range(count))
}

async function runJobs ({ Task }, queue) {
  const task = new Task(queue, { topic: unique('double'), concurrency: 5, handler: number => number * 2 })
  task.start()
  const ids = await Promise.all(range(20).map(number => task.put(number, { keep: '1h' })))
  const ends = await Promise.all(ids.map(id => task.waitFor(id)))
  same(ends.map(({ result }) => result), range(20).map(number => number * 2))
}

async function withQueue ({ JobQueue }, storage, use) {
  const queue = await new JobQueue({ storage }).start()
  await use(queue).finally(() => queue.close())
}

const codec = compression => async client => {
  const topic = unique(compression)
  const values = range(300).map(index => `${index} grüß 😀 ${Math.sin(index)} `.repeat(index === 7 ? 10_000 : 20))
  await client.producer({ compression }).sendBatch(values.map(value => ({ topic, value })))
  assert.ok((await read(client, topic, values.length)).join() === values.join(), 'the values have changed')
}

/** Each step takes a client and the module `ringmq/jobs`. */
export const steps = {
  async hello (client) {
    const topic = unique('orders')
    await client.producer().send({ topic, value: 'not yet', delay: '1h' })
    await client.producer().send({ topic, value: 'order placed' })
    await client.producer().send({ topic, value: 'check payment', delay: '100ms' })
    same(await read(client, topic, 2), ['order placed', 'check payment'])
  },

  ...Object.fromEntries(['none', 'gzip', 'zstd', 'lz4', 'snappy'].map(name => [name, codec(name)])),

  async group (client) {
    const consumer = client.consumer({ group: unique('group'), topics: [await filledTopic(client, 500)] })
    await consumeAll(500, (handler, signal) => consumer.forEach(handler, { signal }))
  },

  async share (client) {
    const topics = [await filledTopic(client, 100)]
    const consumer = client.shareConsumer({ group: unique('share'), topics, orderBy: 'key' })
    await consumeAll(100, (handler, signal) => consumer.forEach(handler, { signal, concurrency: 10 }))
  },

  async transaction (client) {
    const topic = unique('payments')
    await client.admin().ensureTopic({ name: topic })
    const producer = client.producer({ transactionalId: topic })
    const aborted = producer.transaction(async tx => {
      await tx.send({ topic, value: 'aborted' })
      throw new Error('declined')
    })
    await assert.rejects(aborted, /declined/)
    await producer.transaction(tx => tx.send({ topic, value: 'committed' }))
    same(await read(client, topic, 1), ['committed'])
  },

  // The step has no access to the broker's disk, so it changes a bit where its own sockets receive it.
  async damage (client) {
    const [topic, value] = [unique('damaged'), unique('pay 100')]
    await client.admin().ensureTopic({ name: topic, partitions: 1 })
    // Short and long batches are checked by different code.
    for (const count of [2, 1000]) await client.producer().send({ topic, value: value.repeat(count) })
    // On every platform, the beginning of a response is copied out of the socket's buffer.
    const { copy } = Buffer.prototype
    Buffer.prototype.copy = function (target, ...range) {
      const count = copy.call(this, target, ...range)
      const at = Buffer.prototype.indexOf.call(target, value)
      if (at >= 0) target[at + 4] ^= 8
      return count
    }
    try {
      for (const offset of [0, 1]) {
        const message = new RegExp(`partition 0 of ${topic} has a corrupt batch at offsets ${offset} to ${offset}`)
        await assert.rejects(client.reader({ topic }).fetch({ partition: 0, offset }), { message })
      }
    } finally {
      Buffer.prototype.copy = copy
    }
  },

  brokerJobs: (client, jobs) => runJobs(jobs, client.jobs()),

  async cron (client) {
    const [queue, topic] = [client.jobs(), unique('ticks')]
    await queue.setSchedule(topic, { topic, body: 'tick' }, { cron: '* * * * * *', timeZone: 'Europe/Berlin' })
    const job = await queue.reserve(topic)
    await queue.delete(job)
    same([String(job.body), await queue.deleteSchedule(topic)], ['tick', true])
  },

  memoryJobs: (_, jobs) => withQueue(jobs, new jobs.MemoryStorage(), queue => runJobs(jobs, queue)),

  async sqliteJobs (_, jobs) {
    const folder = mkdtempSync(join(tmpdir(), 'ringmq-jobs-'))
    const open = use => withQueue(jobs, new jobs.SQLiteStorage({ path: join(folder, 'jobs.db') }), use)
    try {
      await open(queue => queue.put('kept', 'a lamp'))
      await open(async queue => {
        const job = await queue.reserve('kept')
        await queue.delete(job)
        same(String(job.body), 'a lamp')
        await runJobs(jobs, queue)
      })
    } finally {
      rmSync(folder, { recursive: true, force: true })
    }
  }
}

/** Runs each step with a client of its own. @returns "passed: NAME" or "failed: NAME: ERROR" for each, as lines */
export async function runSteps (RingMQ, jobs, options, { steps: names = Object.keys(steps), stepMs = 120_000 } = {}) {
  const lines = []
  for (const name of names) {
    const late = Promise.withResolvers()
    const timer = setTimeout(late.reject, stepMs, new Error(`the step did not end within ${stepMs} ms`))
    try {
      const client = new RingMQ(options)
      await Promise.race([steps[name](client, jobs).finally(() => client.close()), late.promise])
      lines.push(`passed: ${name}`)
    } catch (error) {
      lines.push(`failed: ${name}: ${error.stack}`)
    }
    clearTimeout(timer)
  }
  return lines.join('\n')
}
