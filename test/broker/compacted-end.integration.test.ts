/** Clients see a compacted topic end at its last record, as in Kafka, although hidden batches may follow it. */
import t from 'tap'
import { buildBatch } from '../../src/protocol/record/records.ts'
import { RingMQ } from '../../src/client/index.ts'
import { until } from '../support/until.ts'
import { openBroker, openClient, temporaryFolder } from './kit.ts'
import { append, createTopic, fetchFrom, offsetAt, recordsIn, whenLed } from './requests.ts'

const topic = 'table'
const record = (): Uint8Array => buildBatch({ records: [{ key: 'k', value: 'v' }], timestamp: Date.now() })

t.test('the end offset excludes trailing hidden batches, also after a restart', async t => {
  const dataDir = await temporaryFolder(t)
  for (const isRestarted of [false, true]) {
    const broker = await openBroker(t, { dataDir, threads: 1 })
    const client = await openClient(t, broker)
    if (!isRestarted) {
      // A delayed message is a hidden batch that a test can append at will.
      await createTopic(client, topic, 1, { 'ringmq.delay': 'true' })
      await append(client, topic, 0, record())
      await using sdk = new RingMQ({ brokers: broker.address })
      const { id } = await sdk.producer().send({ topic, key: 'k', value: 'later', delay: '1h' })
      await sdk.delayedProducer().cancel(id!)
      t.equal((await offsetAt(client, topic, -1)).offset, 1, 'the policy makes no difference')
      await sdk.admin().alterTopic(topic, { 'ringmq.delay': null, 'cleanup.policy': 'compact' })
    }
    await whenLed(client, topic)
    await until(async () => (await offsetAt(client, topic, -1)).offset === 1)
    const fetchAt = async (offset: number) => (await fetchFrom(client, [{ topic, offset }])).topics[0]!.partitions[0]!
    for (const offset of [1, 3]) {
      const { errorCode, highWatermark, lastStableOffset, records } = await fetchAt(offset)
      t.same(
        [errorCode, highWatermark, lastStableOffset, records?.length ?? 0],
        [0, offset, offset, 0],
        `a fetch at ${offset}`
      )
    }
    if (isRestarted) {
      const { baseOffset } = await append(client, topic, 0, record())
      t.equal((await offsetAt(client, topic, -1)).offset, baseOffset + 1)
      t.match(recordsIn((await fetchAt(1)).records), [{ offset: baseOffset }])
    }
    await broker.close()
  }
})
