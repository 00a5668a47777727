/** Tiered storage on one embedded broker, which needs no setting for it. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { kcat } from '../../system/kafka-clients/kcat.ts'
import { until } from '../../support/until.ts'
import {
  createTiered,
  fill,
  kcatNumbers,
  metric,
  numbers,
  objectsIn,
  openTieredBroker,
  readNumbers,
  untilCold
} from './kit.ts'

t.test('a broker archives to its default folder, and kcat reads everything back', async t => {
  await kcat.prepare()
  const { broker, client, dataDir, archive } = await openTieredBroker(t, { threads: 2 })
  const id = await createTiered(client, 'history')
  await untilCold([dataDir], id, (await fill(client, 'history', 1000))[800]!)
  t.same(await kcatNumbers(broker.address, 'history'), numbers(1000))
  await until(async () => await metric(broker.address, 'topic_archive_bytes{topic="history"}') > 800_000)
  for (const name of ['bytes', 'sent_bytes_total', 'received_bytes_total']) {
    await until(
      async () => await metric(broker.address, `archive_${name}`) > 800_000,
      `the metrics show archive_${name}`
    )
  }
  t.equal(await metric(broker.address, 'archive_failures_total'), 0)
  await broker.close()

  const [path] = objectsIn(archive)
  const chunk = readFileSync(path!)
  rmSync(path!)
  const next = await openTieredBroker(t, { dataDir })
  const missing = async () => await metric(next.broker.address, 'archive_problems{problem="missing"}')
  const reading = readNumbers(next.client, 'history', 1000)
  await until(async () => await missing() === 1)
  writeFileSync(path!, chunk)
  t.same(await reading, numbers(1000), 'after a restart, a reader waits for a missing object and skips nothing')
  await until(async () => await missing() === 0)
})

t.test('the outcome of a delayed message outlasts its local file and a restart', async t => {
  const { broker, client, dataDir } = await openTieredBroker(t)
  const topicId = await createTiered(client, 'orders')
  const { id } = await client.producer().send({ topic: 'orders', value: '1', delay: '1h' })
  await client.delayedProducer().cancel(id!)
  const [offset] = await fill(client, 'orders', 100)
  await untilCold([dataDir], topicId, offset!)
  await broker.close()
  const restarted = await openTieredBroker(t, { dataDir })
  t.equal((await restarted.client.delayedProducer().query(id!)).state, 'cancelled')
})
