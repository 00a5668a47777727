/** The SDK and the job library of the last release do their ordinary work with today's broker. */
import t from 'tap'
import type { RingMQ } from '../../src/index.ts'
import { eventually } from '../support/until.ts'
import { openRelease, withoutRelease } from '../trials/last-release.ts'
import { importPackage, install } from './kit/installation.ts'

type Handler = (message: { readonly value: unknown }) => void
type Consume = (names: { group: string, topics: string[] }, handler: Handler, signal: AbortSignal) => Promise<unknown>

const consumersOf = (sdk: RingMQ): Record<string, Consume> => ({
  classic: (names, handler, signal) => sdk.consumer(names).forEach(handler, { signal }),
  incremental: (names, handler, signal) =>
    sdk.consumer({ ...names, groupProtocol: 'consumer' }).forEach(handler, { signal }),
  share: (names, handler, signal) => sdk.shareConsumer(names).run(handler, { signal }),
  retrying: (names, handler, signal) => sdk.retryingConsumer(names).forEach(handler, { signal }),
  transactional: (names, handler, signal) => sdk.transactionalConsumer(names).forEach(handler, { signal })
})

t.test("the last release's programs", { skip: withoutRelease }, async t => {
  const [brokers, release] = [await install(t, 1), await importPackage(openRelease().root)]
  await brokers.start({})
  await using clients = await brokers.connect(release)
  const { sdk, options } = clients
  const [admin, topic] = [sdk.admin(), 'orders']

  await t.test('create a topic, and send in every way', async t => {
    await admin.createTopic({ name: topic, partitions: 2 })
    await admin.alterTopic(topic, { 'retention.ms': '86400000' })
    const producer = sdk.producer({ transactionalId: 'shop', compression: 'zstd' })
    await producer.send({ topic, value: 'plain' })
    await producer.transaction(tx => tx.send({ topic, value: 'committed' }))
    await producer.send({ topic, value: 'delayed', delay: '10ms' })
    await producer.send({ topic, key: 'anna', value: 'expired', delay: '1h', delayName: 'expiry' })
    const cancelDelayed = { topic, delayName: 'expiry' }
    t.hasStrict(await producer.send({ topic, key: 'anna', value: 'paid', cancelDelayed }), { matched: true })
    await sdk.orderedProducer().send({ topic, messageGroup: 'anna', value: 'ordered' })
    t.hasStrict(await admin.getTopicInfo(topic), { config: { 'retention.ms': '86400000' } })
  })

  await t.test('consume in every way', async t => {
    const consumers = Object.entries(consumersOf(sdk))
    await Promise.all(consumers.map(async ([group, consume]) => {
      const [values, stop] = [[] as string[], new AbortController()]
      const running = consume({ group, topics: [topic] }, ({ value }) => { values.push(String(value)) }, stop.signal)
      const sent = ['committed', 'delayed', 'ordered', 'paid', 'plain']
      await Promise.race([running, eventually(t, () => values.toSorted(), sent, group)])
      stop.abort()
      await running
    }))
    t.strictSame((await admin.listGroups()).map(({ id }) => id).sort(), consumers.map(([group]) => group).sort())
  })

  await t.test('retry a job, and keep its result', async t => {
    const { BrokerStorage, JobQueue, Task } = release.library
    await using queue = await new JobQueue({ storage: new BrokerStorage(options) }).start()
    const task = new Task<string, string>(queue, {
      topic: 'mail',
      backOff: () => '10ms',
      onError: () => {},
      handler: (name, { job }) => {
        if (job.attempts === 1) throw new Error('no response')
        return `sent to ${name}`
      }
    })
    const id = await task.put('anna', { idempotencyKey: 'welcome', keep: '1h' })
    t.equal(await task.put('anna', { idempotencyKey: 'welcome', keep: '1h' }), id)
    task.start()
    t.hasStrict(await task.waitFor(id), { state: 'done', result: 'sent to anna' })
  })
})
