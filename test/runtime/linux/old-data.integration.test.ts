/** A real broker sends small batches that are older than its process without a copy, once it has checked them. */
import t from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { append, batchOf, createTopic, fetchFrom, partitionsOf, recordsIn } from '../../broker/requests.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { RawClient } from '../../support/raw-client.ts'
import { until } from '../../support/until.ts'
import { expectsSendfile } from './kit.ts'
import { metricOf } from './socket-suite.ts'

t.test('only the first read after a restart is copied', { skip: !expectsSendfile }, async t => {
  const dataDir = await temporaryFolder(t)
  await using stack = new AsyncDisposableStack()
  const start = async () => {
    const flags = ['--threads', '1', '--jobs-port', '0', '--log-flush', 'os']
    const broker = await BrokerProcess.start({ dataDir, flags })
    stack.defer(async () => await broker.kill())
    const client = await RawClient.connect(broker.address)
    stack.defer(() => client.close())
    const sentAfterRead = async (): Promise<number> => {
      await until(async () => {
        return recordsIn(partitionsOf(await fetchFrom(client, [{ topic: 'orders' }])).get('orders/0')!.records).length >
          0
      })
      return await metricOf({ port: Number(broker.address.split(':')[1]) }, 'sendfile_bytes_total')
    }
    return { broker, client, sentAfterRead }
  }

  const first = await start()
  await createTopic(first.client, 'orders', 1, { 'retention.ms': '-1' })
  for (let i = 0; i < 50; i++) await append(first.client, 'orders', 0, batchOf(['x'.repeat(4000)]))
  await first.broker.signal('SIGTERM')

  const second = await start()
  t.equal(await second.sentAfterRead(), 0)
  t.ok(await second.sentAfterRead() > 0)
})
