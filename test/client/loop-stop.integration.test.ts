/** A graceful stop does not silently end the reading that a running handler depends on. */
import { setImmediate as turn } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { idleLoop } from '../../src/client/loop-stop.ts'
import { RingMQ } from '../../src/index.ts'
import { JobQueue, Task } from '../../src/jobs/index.ts'
import { openBroker } from '../broker/kit.ts'
import { override } from '../support/override.ts'
import { type WayName, ways } from './lifecycle-kit.ts'

t.setTimeout(300_000)
t.jobs = 8

const { address: brokers } = await openBroker(t, { logFlush: 'os', logInternalFlush: 'os' })
const values = ['a', 'b', 'c']
let names = 0

function connect (t: Test): RingMQ {
  const client = new RingMQ({ brokers })
  t.teardown(async () => await client.close({ timeout: 0 }))
  return client
}
await connect(t).producer().sendBatch([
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

async function runJob (queue: JobQueue, handler: () => unknown): Promise<void> {
  const task = new Task<void>(queue, { topic: `tube-${++names}`, handler })
  await task.put()
  task.start()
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

for (const inner of ['reader', 'loop'] as const) {
  for (const closer of ['program', 'handler'] as const) {
    t.test(`the ${closer} closes the client under the job of another queue (${inner})`, async t => {
      const client = connect(t)
      const [begun, result] = [Promise.withResolvers<void>(), Promise.withResolvers<string>()]
      await runJob(await otherQueue(t), async () => {
        const { ended } = consume(client, inner, 'starts', async () => begun.resolve())
        if (closer === 'handler') begun.promise.then(() => client.close({ timeout: '1h' }))
        result.resolve(await ended.then(() => 'ended', error => error.code))
      })
      await begun.promise
      if (closer === 'program') await client.close({ timeout: 10 })
      t.equal(await result.promise, closer === 'program' ? 'CLOSED' : 'ended')
    })
  }
}

t.test('a close without a timeout ends a handler that follows a topic', async t => {
  override(t, idleLoop, { msMax: 1, sampleMs: 1 })
  t.capture(process, 'emitWarning', () => {})
  for (const [outer, inner] of [['job', 'reader'], ['job', 'loop'], ['forEach', 'forEach']] as const) {
    const [client, begun] = [connect(t), Promise.withResolvers<void>()]
    let reading: Promise<void> | undefined
    const handler = () => (reading = consume(client, inner, 'starts', async () => begun.resolve()).ended)
    const topic = `follow-${inner}`
    if (outer === 'job') {
      await client.jobs().put(topic, 'null')
      new Task(client.jobs(), { topic, handler, retries: 0 }).start()
    } else consume(client, outer, 'starts', handler)
    await begun.promise
    await client.close()
    await t.resolves(reading!, `the reading (${inner}) ends without an error`)
    if (outer === 'job') t.equal((await connect(t).jobs().stats(topic)).ready, 1, 'the job runs again')
  }
})
