// own process: it listens to the diagnostics of all clients
/** The queue of `client.jobs()` shares its client's connections and its life. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { RingMQ } from '../../src/client/index.ts'
import { BrokerStorage, Task } from '../../src/jobs/index.ts'
import { openBroker } from '../broker/kit.ts'
import { freePort } from '../support/ports.ts'
import { until } from '../support/until.ts'

t.test('the queue of a client', async t => {
  const { address: brokers } = await openBroker(t)
  await using observer = new RingMQ({ brokers })

  await t.test('needs no start, keeps the order of its first calls, and leaves the connections open', async t => {
    const queue = observer.jobs()
    t.equal(observer.jobs(), queue)
    const ids = Array.from({ length: 20 }, (_, index) => index + 1)
    t.strictSame(await Promise.all(ids.map(id => queue.put('a', `${id}`))), ids)
    await queue.stop()
    let opened = 0
    const count = (): number => opened++
    subscribe('ringmq:connection:open', count)
    t.teardown(() => unsubscribe('ringmq:connection:open', count))
    t.strictSame([await observer.jobs().put('a', ''), opened], [21, 0])
  })

  await t.test("serves a closing client's handlers, and reserves no more", async t => {
    const client = new RingMQ({ brokers })
    await client.admin().createTopic({ name: 'orders' })
    await client.producer().send({ topic: 'orders', value: 'lamp' })
    const [job, message] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    let handlers = 0
    const handler = async (): Promise<number> => {
      handlers++
      await job.promise
      return (await client.producer().send({ topic: 'orders', value: 'bill' })).partition
    }
    const task = new Task<void>(client.jobs(), { topic: 'b', handler })
    task.start()
    const id = await task.put(undefined, { keep: '1h' })
    const consuming = client.consumer({ group: 'g', topics: ['orders'], start: 'earliest' }).run(async () => {
      handlers++
      await message.promise
      await task.put()
    })
    await until(() => handlers === 2)
    const closing = client.close()
    job.resolve()
    t.match(await observer.jobs().waitFor(id), { state: 'done' })
    message.resolve()
    await Promise.all([closing, consuming])
    t.hasStrict(await observer.jobs().stats('b'), { ready: 1, reserved: 0 })
    await t.rejects(client.jobs().put('b', ''), { code: 'CLOSED' })
  })

  await t.test('gives a job back when the close times out, and can be closed by a handler', async t => {
    const client = new RingMQ({ brokers })
    const closed = Promise.withResolvers<void>()
    const task = new Task<void>(client.jobs(), {
      topic: 'c',
      onError: () => {},
      handler: async (_, { cutoff }) => {
        closed.resolve(client.close())
        await once(cutoff, 'abort')
      }
    })
    const id = await task.put()
    task.start()
    await closed.promise
    await client.close({ timeout: 1 })
    await until(async () => (await observer.jobs().peek(id))?.state === 'ready')
    t.hasStrict(await observer.jobs().peek(id), { attempts: 0 })
  })

  await t.test('stores a put that was made just before the close, however long its modules take to load', async t => {
    const { open } = BrokerStorage.prototype
    t.capture(BrokerStorage.prototype, 'open', async function (this: BrokerStorage) {
      await nextTurn()
      await open.call(this)
    })
    const client = new RingMQ({ brokers })
    const [id] = await Promise.all([client.jobs().put('d', ''), client.close()])
    t.hasStrict(await observer.jobs().peek(id), { topic: 'd' })
  })
})

t.test('if the broker is down from the start, a wait goes on until the client closes', async t => {
  const client = new RingMQ({ brokers: `127.0.0.1:${await freePort()}`, timeout: 100 })
  const waiting = t.rejects(client.jobs().waitFor(1), { code: 'CLOSED' })
  await t.rejects(client.jobs().put('a', ''), { code: 'UNAVAILABLE' })
  await t.rejects(client.jobs().waitFor(1, { timeout: 1 }), { code: 'UNAVAILABLE' }, 'no job seems to be pending')
  const [job] = await Promise.all([client.jobs().reserve('a'), client.close(), waiting])
  t.equal(job, undefined)
})
