/** How clients see a log that ends in hidden batches, such as delayed messages that are not due yet. */
import t from 'tap'
import { ErrorCode } from '../../src/base/domain/error-code.ts'
import { ControlType } from '../../src/record/control-types.ts'
import { hiddenTypeOf } from '../../src/record/hidden-batch.ts'
import { baseOffsetOf, nextOffsetOf } from '../../src/record/record-batch.ts'
import { buildBatch } from '../../src/record/records.ts'
import { until } from '../until.ts'
import { openBroker, openClient, temporaryFolder } from './kit.ts'
import { append, batchOf, createTopic, fetchFrom, offsetAt, partitionsOf, recordsIn } from './requests.ts'

t.setTimeout(600_000)

const delayed = buildBatch({
  records: ['later', 'too'].map(value => ({ value, headers: [{ key: 'ringmq-delay-ms', value: '3600000' }] }))
})

for (const [where, threads] of [['in memory', undefined], ['of another thread', 2]] as const) {
  t.test(`a log ${where}: readers wait for a message, come to the end without one, and are never given what is pending`, async t => {
    const broker = await openBroker(t, threads === undefined ? {} : { dataDir: await temporaryFolder(t), threads })
    const [client, waiting, writer] = [
      await openClient(t, broker),
      await openClient(t, broker),
      await openClient(t, broker)
    ]
    await createTopic(writer, 'orders', 1, { 'ringmq.delay': 'true' })
    // The writer's thread may hear of the new leader later than others.
    const put = async (batch: Uint8Array): Promise<void> =>
      await until(async () => (await append(writer, 'orders', 0, batch)).errorCode === ErrorCode.NONE)
    const read = async (offset: number, maxWaitMs = 0) =>
      partitionsOf(await fetchFrom(client, [{ topic: 'orders', offset }], { maxWaitMs })).get('orders/0')!
    await put(delayed)
    const poll = fetchFrom(waiting, [{ topic: 'orders' }], { maxWaitMs: 300_000 })
    await put(delayed)
    for (const [offset, maxWaitMs] of [[0, 0], [1, 10], [3, 0]] as const) {
      const { records, highWatermark } = await read(offset, maxWaitMs)
      t.same(
        [hiddenTypeOf(records!, 0), baseOffsetOf(records!, 0), nextOffsetOf(records!, 0), highWatermark],
        [ControlType.filler, offset, 4, 4]
      )
    }
    t.equal((await read(4)).records!.length, 0)
    t.match(await offsetAt(client, 'orders', -1), { offset: 4 })
    t.match(await offsetAt(client, 'orders', 0), { offset: -1 }, 'no message is that young')
    t.equal(waiting.inFlight, 1)
    await put(batchOf(['now']))
    t.same(recordsIn(partitionsOf(await poll).get('orders/0')!.records), [{ offset: 4, value: 'now' }])
    await put(delayed)
    t.same(recordsIn((await read(0)).records), [{ offset: 4, value: 'now' }])
    t.match(await offsetAt(client, 'orders', 0), { offset: 4 })
  })
}
