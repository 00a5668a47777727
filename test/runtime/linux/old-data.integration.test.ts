/** A real broker sends small batches without a copy, although they are older than its process. */
import { cpSync } from 'node:fs'
import { basename, join } from 'node:path'
import t from 'tap'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import { readCheckpoint } from '../../../src/storage/log/recovery/checkpoint.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { append, batchOf, createTopic, fetchFrom, partitionsOf, recordsIn } from '../../broker/requests.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { RawClient } from '../../support/raw-client.ts'
import { until } from '../../support/until.ts'
import { expectsSendfile } from './kit.ts'
import { metricOf } from './socket-suite.ts'

t.test('a copied folder needs one read, whose findings outlast a kill', { skip: !expectsSendfile }, async t => {
  const folder = await temporaryFolder(t)
  const [original, copy] = [join(folder, 'original'), join(folder, 'copy')]
  await using stack = new AsyncDisposableStack()
  const start = async (dataDir: string) => {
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

  const first = await start(original)
  const id = await createTopic(first.client, 'orders', 1, { 'retention.ms': '-1' })
  for (let i = 0; i < 50; i++) await append(first.client, 'orders', 0, batchOf(['x'.repeat(4000)]))
  await first.broker.signal('SIGTERM')
  cpSync(original, copy, { recursive: true, filter: path => !/^(lock|reserve)/.test(basename(path)) })
  const directory = join(copy, 'topics', `${id.replaceAll('-', '')}-0`)
  const saved = async (): Promise<Uint8Array> => (await readCheckpoint(new RealDisk(), directory, 0))!.state.spans!
  const stale = await saved()

  const second = await start(copy)
  t.equal(await second.sentAfterRead(), 0)
  t.ok(await second.sentAfterRead() > 0)
  // The same spans get the fingerprint of the copied files.
  await until(async () => {
    const spans = await saved()
    return spans.length === stale.length && Buffer.compare(spans, stale) !== 0
  })
  await second.broker.kill()
  t.ok(await (await start(copy)).sentAfterRead() > 0)
})
