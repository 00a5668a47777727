/** A broker of 2ec2ec71 knows no archive, and its partitions still have their sizes and counts. */
import { join } from 'node:path'
import t from 'tap'
import { checkOut } from '../../support/earlier-commit.ts'
import * as sdk from '../../../src/index.ts'
import { Brokers } from '../../support/brokers.ts'
import { until } from '../../support/until.ts'
import { apiOf } from './kit.ts'

t.test('the SDK and the API describe a topic that old and new brokers lead', async t => {
  const released: typeof sdk = await import(join(checkOut('2ec2ec71'), 'src/index.ts'))
  const brokers = await Brokers.stopped(t, { runsHere: true })
  const discoveryEndpoints = brokers.listed.map(port => `127.0.0.1:${port}`)
  const place = { nodeId: 'b0', dataDir: brokers.dataDir(0), raftAddr: discoveryEndpoints[0]!, discoveryEndpoints }
  const starting = Promise.all([brokers.start(1, 'b1', { httpConsole: 'auto' }), brokers.start(2)])
  const older = await released.startBroker({
    ...place,
    port: 0,
    threads: 1,
    raftElectionRtt: 40,
    loggingLevel: 'fatal'
  })
  t.teardown(async () => await older.close())
  await starting
  await brokers.live()
  const client = new sdk.RingMQ({ brokers: older.address })
  t.teardown(async () => await client.close())
  await client.admin().createTopic({ name: 'orders', partitions: 3, replicas: 1 })
  await client.producer().sendBatch([0, 1, 2].map(partition => ({ topic: 'orders', partition, value: 'lamp' })))

  const storage = await client.admin().getTopicStorage('orders')
  t.strictSame(storage.map(({ localBytes, archive }) => localBytes > 0 && archive), [null, null, null])
  const api = apiOf(brokers.running.get(1)!.address)
  let topic: any
  await until(async () => {
    topic = (await api('GET /topics/orders?count=true')).json
    return topic.stored?.accuracy === 'exact' && topic.incomplete.length === 0
  })
  t.equal(new Set(topic.partitions.map(({ leader }: any) => leader)).size, 3)
  t.has(topic, { stored: { count: 3 }, partitions: storage.map(({ totalBytes }) => ({ totalBytes })) })
})
