/** A writer loses its lock to a skip while its dead letter is on the way. */
import t, { type Test } from 'tap'
import { letterFenceHeader } from '../../../src/protocol/domain/share-skip.ts'
import { RingMQ, startBroker } from '../../../src/index.ts'
import { OutageProxy } from '../../support/outage-proxy.ts'
import { until } from '../../support/until.ts'
import { failing, Stage } from './kit.ts'

const proxy = await OutageProxy.open(t)
const broker = await startBroker({ dataDir: 'memory', port: 0, advertisedPort: proxy.port })
proxy.targetPort = broker.port
t.teardown(async () => await broker.close())

/** Starts a consumer whose letter is held up, and a skip whose letter is too. Each function lets one letter pass. */
async function race (t: Test, key: string | null) {
  const stage = new Stage(t, proxy.address)
  const operator = new RingMQ({ brokers: proxy.address })
  t.teardown(async () => await operator.close())
  const held: Array<() => void> = []
  proxy.onRequest = bytes =>
    bytes.includes(letterFenceHeader) && held.length < 2 ? new Promise<void>(resolve => held.push(resolve)) : undefined
  await operator.admin().createTopic({ name: stage.name, partitions: 4 })
  await operator.producer().send({ topic: stage.name, partition: 0, key, value: 'bad' })
  const consumer = stage.start({ retries: 0 }, failing('bad'))
  await until(() => held.length === 1)
  const skipped = operator.admin().skipMessage(stage.name, { topic: stage.name, partition: 0, offset: 0 })
  await until(() => held.length === 2)
  return { stage, consumer, skipped, passConsumer: held[0]!, passSkip: held[1]! }
}

t.test("the consumer's letter arrives after the skip's", async t => {
  const { stage, consumer, skipped, passConsumer, passSkip } = await race(t, null)
  passSkip()
  await skipped
  passConsumer()
  await consumer.close()
  t.match(await stage.deadLetters(), { length: 1, 0: { error: /^skipped/ } })
})

t.test("it arrives between the skip's search and its write, and the message fails again after a reset", async t => {
  const { stage, consumer, skipped, passConsumer, passSkip } = await race(t, 'anna')
  passConsumer()
  await consumer.close()
  passSkip()
  await skipped
  t.match(await stage.deadLetters(), { length: 1, 0: { error: 'Error: no bad' } })

  await stage.client.admin().resetOffsets(stage.name, { to: 'earliest' })
  stage.start({ retries: 0 }, failing('bad'))
  await until(async () => (await stage.deadLetters()).length === 2, 'the new failure has its own letter')
})
