/** A partition that follows its clients to another thread is opened again there. */
import t from 'tap'
import { incrementalAlterConfigs } from '../../src/protocol/apis/incremental-alter-configs.ts'
import { until } from '../support/until.ts'
import { openBroker, openClient, temporaryFolder } from './kit.ts'
import { append, batchOf, createTopic, fetchFrom } from './requests.ts'

t.test('deduplication that was switched on later remembers its messages across the move', async t => {
  const broker = await openBroker(t, { dataDir: await temporaryFolder(t), threads: 2, logFlush: 'os' })
  let client = await openClient(t, broker)
  await createTopic(client, 'orders')
  const configs = [{ name: 'ringmq.dedup', configOperation: 0, value: 'content' }]
  const resources = [{ resourceType: 2, resourceName: 'orders', configs }]
  await client.call(incrementalAlterConfigs, 1, { resources, validateOnly: false })
  const send = async (): Promise<number> => {
    let baseOffset = -1
    const batch = batchOf(['paid'], { timestamp: Date.now() })
    await until(async () => (baseOffset = (await append(client, 'orders', 0, batch)).baseOffset) >= 0, 'it is stored')
    return baseOffset
  }
  let original = -1
  await until(async () => original === (original = await send()), 'the setting is in force')
  // Each connection is accepted by either thread, and the partition moves to one that sends many requests.
  await until(async () => {
    client.close()
    client = await openClient(t, broker)
    for (let round = 0; round < 40; round++) {
      await Promise.all(
        Array.from({ length: 50 }, async () => await fetchFrom(client, [{ topic: 'orders', partition: 0, offset: 0 }]))
      )
    }
    const page = await (await fetch(`http://${broker.address}/metrics`)).text()
    return /^ringmq_partition_moves_total [1-9]/m.test(page)
  }, 'the partition has moved')
  t.equal(await send(), original)
})
