/** Producers while leaders change. */
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { Brokers } from '../../support/brokers.ts'
import { until } from '../../support/until.ts'
import { recordsIn } from '../transaction-kit.ts'

t.test('while brokers go and come back, each message is stored once, and in order by its key or group', async t => {
  const brokers = await Brokers.three(t, {
    runsHere: true,
    logFlush: 'os',
    defaultReplicationFactor: 3,
    numPartitions: 3
  })
  const client = new RingMQ({
    brokers: [...brokers.running.values()].map(({ address }) => address),
    timeout: 120_000
  })
  t.teardown(async () => await client.close())
  const producer = client.producer({ batchBytes: 2000 })
  const ordered = client.orderedProducer({ batchBytes: 2000 })
  const senders: Readonly<Record<string, (key: string, value: string) => Promise<unknown>>> = {
    keys: async (key, value) => await producer.send({ topic: 'keys', key, value }),
    groups: async (key, value) => await ordered.sendSingleOrderedMessage('groups', key, key, value)
  }
  const progress = { isDone: false, sent: { keys: 0, groups: 0 } as Record<string, number> }
  const write = async (topic: string, key: string): Promise<{ topic: string, key: string, values: string[] }> => {
    const values: string[] = []
    while (!progress.isDone) {
      const more = Array.from({ length: 50 }, (_, i) => `${key}-${values.length + i}`)
      values.push(...more)
      await Promise.all(more.map(async value => await senders[topic]!(key, value)))
      progress.sent[topic]! += more.length
    }
    return { topic, key, values }
  }
  const written = Promise.all(
    Object.keys(senders).flatMap(topic => ['a', 'b', 'c', 'd', 'e', 'f'].map(async key => await write(topic, key)))
  )
  written.catch(() => {
    progress.isDone = true
  })
  const goesOn = async (): Promise<void> => {
    const before = { ...progress.sent }
    await until(() =>
      progress.isDone || Object.keys(senders).every(topic => progress.sent[topic]! > before[topic]! + 500)
    )
  }
  await goesOn()
  await brokers.stop(1)
  await goesOn()
  await brokers.start(1)
  await brokers.live()
  await brokers.stop(2)
  await goesOn()
  progress.isDone = true
  const all = await written
  for (const name of Object.keys(senders)) {
    const records = await recordsIn(brokers.running.get(0)!.address, name)
    for (const { key, values } of all.filter(({ topic }) => topic === name)) {
      t.same(records.filter(record => record.key === key).map(({ value }) => value), values, `${name} ${key}`)
    }
  }
})
