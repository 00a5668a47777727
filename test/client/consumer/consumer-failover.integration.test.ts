/** Consumers in a cluster whose brokers come and go. */
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { Brokers } from '../../support/brokers.ts'
import { until } from '../../support/until.ts'
import { group, numbers } from '../consumer-kit.ts'

t.test('every message is worked on while brokers stop and start, and those of a key stay in order', async t => {
  const brokers = await Brokers.three(t, { runsHere: true, logFlush: 'os', defaultReplicationFactor: 3 })
  const addresses = [...brokers.running.values()].map(({ address }) => address)
  const client = new RingMQ({ brokers: addresses })
  t.teardown(async () => await client.close())
  await client.admin().createTopic({ name: 'numbers', partitions: 3, replicas: 3 })
  const keys = ['anna', 'ben', 'carl', 'dora']
  const protocols = ['classic', 'consumer'] as const
  const seen = new Map(protocols.flatMap(protocol => keys.map(key => [`${protocol} ${key}`, [] as number[]])))
  const counts = { classic: 0, consumer: 0 }
  const done = (): number => Math.min(counts.classic, counts.consumer)
  const working = Promise.all(protocols.map(async groupProtocol => {
    const consumer = client.consumer({ ...group, group: groupProtocol, groupProtocol, maxMessages: 50 })
    await consumer.forEach(async ({ key, value }) => {
      await new Promise(resolve => setImmediate(resolve))
      seen.get(`${groupProtocol} ${key}`)!.push(Number(value))
      counts[groupProtocol]++
    }, { concurrency: 8, orderBy: 'key' })
  }))
  const progress = { isDone: false, sent: 0 }
  const sending = (async () => {
    while (!progress.isDone) {
      await client.producer().sendBatch(
        numbers(10, progress.sent).flatMap(value => keys.map(key => ({ topic: 'numbers', key, value })))
      )
      progress.sent += 10
      await until(() => progress.isDone || progress.sent * keys.length < done() + 500, 'the work keeps up')
    }
  })()
  sending.catch(() => {
    progress.isDone = true
  })
  const goesOn = async (): Promise<void> => {
    const before = done()
    await until(() => progress.isDone || done() > before + 200, 'the work goes on')
  }
  await goesOn()
  for (const index of [1, 2]) {
    await brokers.stop(index)
    await goesOn()
    await brokers.start(index)
    await brokers.live()
  }
  progress.isDone = true
  await sending
  await until(() => seen.values().every(values => values.at(-1) === progress.sent - 1), 'all is read')
  await client.close()
  await working
  for (const [key, values] of seen) {
    t.same(
      [...new Set(values)],
      numbers(progress.sent).map(Number),
      `${key}: none is missing, and each came first in its turn`
    )
  }
})
