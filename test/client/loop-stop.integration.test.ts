/** A graceful stop does not silently end the reading that a running handler depends on. */
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { loopGrace } from '../../src/client/loop-stop.ts'
import { RingMQ } from '../../src/index.ts'
import { JobQueue, Task } from '../../src/jobs/index.ts'
import { openBroker } from '../broker/kit.ts'
import { override } from '../support/override.ts'
import { until } from '../support/until.ts'
import { type WayName, ways } from './lifecycle-kit.ts'

t.jobs = 8

const { address: brokers } = await openBroker(t, { logFlush: 'os', logInternalFlush: 'os' })
const values = ['a', 'b', 'c']
let names = 0

function connect (t: Test): RingMQ {
  const client = new RingMQ({ brokers })
  t.teardown(async () => await client.close({ timeout: 0 }))
  return client
}
const producer = connect(t).producer()
await producer.sendBatch([
  { topic: 'starts', value: '' },
  ...values.map(value => ({ topic: 'sales', value }))
])

function consume (client: RingMQ, way: WayName, topic: string, handle: (message: { value: unknown }) => Promise<void>) {
  return ways[way](
    client,
    { group: `group-${++names}`, topics: [topic], maxMessages: 1 },
    handle,
    new AbortController().signal
  )
}

/** Returns the job's tube. */
async function runJob (queue: JobQueue, handler: (signal: AbortSignal) => unknown): Promise<string> {
  const topic = `tube-${++names}`
  const task = new Task<void>(queue, { topic, handler: (_, { cutoff }) => handler(cutoff), retries: 0, onError () {} })
  await task.put()
  task.start()
  return topic
}

async function otherQueue (t: Test): Promise<JobQueue> {
  const queue = await new JobQueue().start()
  t.teardown(async () => await queue.close())
  return queue
}

const cases = [
  ...(['job', 'other queue', 'other client', 'loop', 'poll', 'reader'] as const).map(outer =>
    [outer, 'reader'] as const
  ),
  ...(['loop', 'poll', 'forEach'] as const).map(inner => ['job', inner] as const),
  ['forEach', 'loop'] as const
]

for (const [outer, inner] of cases) {
  t.test(`a handler (${outer}) gets all messages (${inner}), and the reading ends after it`, async t => {
    const [client, other] = [connect(t), connect(t)]
    const [begun, closing, done] = [
      Promise.withResolvers<void>(),
      Promise.withResolvers<void>(),
      Promise.withResolvers<void>()
    ]
    const read: string[] = []
    let reading: Promise<void> | undefined
    const handler = async (): Promise<void> => {
      reading = consume(client, inner, 'sales', async ({ value }) => {
        begun.resolve()
        await closing.promise
        if (read.push(String(value)) === values.length) done.resolve()
      }).ended
      await Promise.race([reading, done.promise])
    }
    if (outer === 'job') await runJob(client.jobs(), handler)
    else if (outer === 'other queue') await runJob(await otherQueue(t), handler)
    else if (outer === 'other client') consume(other, 'forEach', 'starts', handler)
    else consume(client, outer, 'starts', handler)
    await begun.promise
    await Promise.all([client.close({ timeout: '1h' }), other.close(), turn().then(closing.resolve)])
    t.same(read, values)
    await t.resolves(reading!)
  })
}

for (const inner of ['reader', 'loop', 'forEach'] as const) {
  for (const [closer, owner] of [['program', 'its'], ['program', 'another'], ['handler', 'another']] as const) {
    t.test(`the ${closer} closes the client under the job of ${owner} queue (${inner})`, async t => {
      const client = connect(t)
      const queue = owner === 'its' ? client.jobs() : await otherQueue(t)
      const [begun, isAborted] = [Promise.withResolvers<void>(), Promise.withResolvers<boolean>()]
      const topic = await runJob(queue, async signal => {
        const { ended } = consume(client, inner, 'starts', async () => begun.resolve())
        if (closer === 'handler') begun.promise.then(() => client.close({ timeout: '1h' }))
        await ended.then(() => isAborted.resolve(signal.aborted), isAborted.reject)
        if (owner === 'another') await queue.pause(topic)
      })
      await begun.promise
      if (closer === 'program') await client.close({ timeout: 10 })
      t.equal(await isAborted.promise, closer === 'program', 'the reading ends without an error, and the signal tells')
      if (owner === 'its') return
      await until(async () => (await queue.stats(topic)).reserved === 0)
      const { ready, delayed } = await queue.stats(topic)
      t.equal(ready + delayed, closer === 'program' ? 1 : 0, 'only a job that was cut short runs again')
    })
  }
}

for (const what of ['table', 'consumer'] as const) {
  t.test(`a job keeps its retries if the closing client refuses its ${what}`, async t => {
    const [client, begun] = [connect(t), Promise.withResolvers<void>()]
    const topic = await runJob(client.jobs(), async () => {
      begun.resolve()
      if (what === 'table') return await client.table({ topic: 'sales' }).ready()
      await turn()
      await consume(client, 'forEach', 'sales', async () => {}).ended
    })
    await begun.promise
    await client.close({ timeout: '1h' })
    t.equal((await connect(t).jobs().stats(topic)).ready, 1)
  })
}

t.test('a close without a timeout', async t => {
  // The tests above give `close` a timeout, so this does not affect them.
  override(t, loopGrace, { msMax: 500, sampleMs: 20 })
  t.capture(process, 'emitWarning', () => {})
  t.jobs = 4
  t.test('ends a handler that follows a topic', endsFollowers)

  const relays = [
    ['job', 'reader'],
    ['job', 'loop'],
    ['job', 'poll'],
    ['forEach', 'loop']
  ] as const
  for (const [outer, inner] of relays) {
    t.test(`lets a handler (${outer}) finish its backlog (${inner}), but not a live topic`, async t => {
      const [client, topic, begun] = [connect(t), `live-${++names}`, Promise.withResolvers<void>()]
      await client.admin().createTopic({ name: topic, partitions: 2 })
      const count = 20
      await producer.sendBatch(Array.from({ length: count }, (_, at) => ({ topic, partition: at % 2, value: 'old' })))
      let old = 0
      let reading: Promise<void> | undefined
      const relay = async ({ value }: { value: unknown }): Promise<void> => {
        begun.resolve()
        if (String(value) === 'old') old++
        // The backlog takes twice as long as the grace, and each message brings another.
        await Promise.all([producer.send({ topic, partition: 0, value: 'new' }), sleep(2 * loopGrace.msMax / count)])
      }
      const options = { group: topic, topics: [topic], maxMessages: count / 2 }
      const handler = () => (reading = ways[inner](client, options, relay).ended)
      const group = `relays-${topic}`
      const tube = outer === 'job' ? await runJob(client.jobs(), handler) : undefined
      if (tube === undefined) client.consumer({ group, topics: ['starts'], onError () {} }).forEach(handler)
      await begun.promise
      await client.close()
      t.equal(old, count)
      if (tube !== undefined) t.equal((await connect(t).jobs().stats(tube)).ready, 1, 'the job runs again')
      else t.equal((await connect(t).admin().getGroupInfo(group))?.offsets[0]?.offset, 0, 'the message comes again')
      await t.resolves(reading!)
    })
  }

  t.test("lets a consumer's handler wait for a reply beyond the grace", async t => {
    const [client, topic, begun] = [connect(t), `replies-${++names}`, Promise.withResolvers<void>()]
    await client.admin().createTopic({ name: topic })
    let reply: unknown
    client.consumer({ group: topic, topics: ['starts'] }).forEach(async () => {
      const next = client.reader({ topic })[Symbol.asyncIterator]().next()
      begun.resolve()
      reply = String((await next).value?.value)
    })
    await begun.promise
    const closed = client.close()
    await sleep(2 * loopGrace.msMax)
    await producer.send({ topic, value: 'paid' })
    await closed
    t.equal(reply, 'paid')
  })

  t.test('ends a loop that keeps seeking back', async t => {
    const [client, begun] = [connect(t), Promise.withResolvers<void>()]
    const tube = await runJob(client.jobs(), async () => {
      const reader = client.reader({ topic: 'sales' })
      for await (const { offset } of reader) await sleep(50, begun.resolve()).then(() => reader.seek({ offset }))
    })
    await begun.promise
    await client.close()
    t.equal((await connect(t).jobs().stats(tube)).ready, 1)
  })

  t.test('ends a loop whose paused partition has a backlog', async t => {
    const [client, topic, begun] = [connect(t), `paused-${++names}`, Promise.withResolvers<void>()]
    await client.admin().createTopic({ name: topic, partitions: 2 })
    await producer.sendBatch([0, 0, 0, 1].map(partition => ({ topic, partition, value: '' })))
    const tube = await runJob(client.jobs(), async () => {
      const reader = client.reader({ topic })
      await reader.pause(1)
      for await (const { partition } of reader) {
        await Promise.all([producer.send({ topic, partition, value: '' }), sleep(50, begun.resolve())])
      }
    })
    await begun.promise
    await client.close()
    t.equal((await connect(t).jobs().stats(tube)).ready, 1)
  })

  for (const kind of ['reader', 'consumer'] as const) {
    t.test(`ends the loop of a ${kind} whose deserializer hangs`, async t => {
      const [client, begun] = [connect(t), Promise.withResolvers<void>()]
      const deserializers = { value: () => new Promise<never>(() => begun.resolve()) }
      const tube = await runJob(client.jobs(), async () =>
        await Array.fromAsync(
          kind === 'reader'
            ? client.reader({ topic: 'sales', deserializers })
            : client.consumer({ group: 'hung', topics: ['sales'], deserializers })
        ))
      await begun.promise
      await client.close()
      t.equal((await connect(t).jobs().stats(tube)).ready, 1)
    })
  }
})

async function endsFollowers (t: Test): Promise<void> {
  for (const [outer, inner] of [['job', 'reader'], ['job', 'loop'], ['forEach', 'forEach']] as const) {
    const [client, begun] = [connect(t), Promise.withResolvers<void>()]
    let reading: Promise<void> | undefined
    const handler = () => (reading = consume(client, inner, 'starts', async () => begun.resolve()).ended)
    const topic = `follow-${inner}`
    if (outer === 'job') {
      await client.jobs().put(topic, 'null')
      new Task(client.jobs(), { topic, handler, retries: 0, onError () {} }).start()
    } else consume(client, outer, 'starts', handler)
    await begun.promise
    await client.close()
    await t.resolves(reading!, `the reading (${inner}) ends without an error`)
    if (outer === 'job') t.equal((await connect(t).jobs().stats(topic)).ready, 1, 'the job runs again')
  }
}
