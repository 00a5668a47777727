/** Reads of a log with transactions, at the isolation levels read_committed and read_uncommitted. */
import { join } from 'node:path'
import t from 'tap'
import { isControl } from '../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../src/protocol/record/records.ts'
import { markerBatch } from '../../src/protocol/record/transaction-marker.ts'
import { listOffsets } from '../../src/protocol/apis/list-offsets.ts'
import { metadata } from '../../src/protocol/apis/metadata.ts'
import { SparseLog } from '../system/kafka-clients/sparse-log.ts'
import { splitBatches } from '../storage/log/kit.ts'
import { openBroker, openClient, temporaryFolder } from './kit.ts'
import { createTopic, fetchFrom, partitionsOf, recordsIn, whenLed } from './requests.ts'

const written = (producerId: number, value: string): Uint8Array =>
  buildBatch({ attributes: 0x10, producerId, producerEpoch: 0, baseSequence: 0, records: [{ value }], timestamp: 1000 })
const marker = (producerId: number, isCommit: boolean): Uint8Array =>
  markerBatch({ producerId, epoch: 0, number: 1, isCommit, coordinatorTerm: 1 }, 1000)

t.test('a reader of committed messages comes to the open transaction, others to the end', async t => {
  const dataDir = await temporaryFolder(t)
  const first = await openBroker(t, { dataDir, threads: 2 })
  const maker = await openClient(t, first)
  await createTopic(maker, 'orders', 1)
  const { topicId } = (await maker.call(metadata, 12, { topics: [{ name: 'orders' }] })).topics[0]!
  await first.close()
  const log = await SparseLog.replace(join(dataDir, 'topics', `${topicId}-0`))
  for (const batch of [
    written(7, 'aborted'),
    written(8, 'committed'),
    marker(7, false),
    marker(8, true),
    written(7, 'open'),
    marker(9, false)
  ]) await log.append(batch)
  await log.close()

  const broker = await openBroker(t, { dataDir, threads: 2 })
  const client = await openClient(t, broker)
  await whenLed(client, 'orders')
  for (
    const [isolationLevel, end, values] of [[0, 6, ['aborted', 'committed', 'open']], [1, 4, ['committed']]] as const
  ) {
    const { records, highWatermark, lastStableOffset } = partitionsOf(
      await fetchFrom(client, [{ topic: 'orders' }], { isolationLevel })
    ).get('orders/0')!
    t.match({ highWatermark, lastStableOffset }, { highWatermark: 6, lastStableOffset: 4 })
    t.same(
      splitBatches(records!).filter(({ bytes }) => !isControl(bytes, 0)).flatMap(({ bytes }) =>
        recordsIn(bytes).map(({ value }) => value)
      ),
      values
    )
    const { topics } = await client.call(listOffsets, 9, {
      isolationLevel,
      topics: [{ name: 'orders', partitions: [{ index: 0, timestamp: -1 }] }]
    })
    t.match(topics[0]!.partitions[0], { errorCode: 0, offset: end })
  }
})
