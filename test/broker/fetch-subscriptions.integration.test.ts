/** What a fetch session learns about the partitions that its requests do not name. */
import t, { type Test } from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { deleteRecords } from '../../src/protocol/apis/delete-records.ts'
import { openBroker, openClient } from './kit.ts'
import { append, batchOf, createTopic, deleteTopic, openFetchSession, recordsIn } from './requests.ts'

const forLong = { maxWaitMs: 300_000 }
const broker = await openBroker(t, { threads: 1, logFlush: 'os' })
const writer = await openClient(t, broker)

async function subscribe (t: Test, topic: string): ReturnType<typeof openFetchSession> {
  await createTopic(writer, topic, 3)
  return await openFetchSession(await openClient(t, broker), [0, 1, 2].map(partition => ({ topic, partition })))
}

t.test('a new log start is reported once', async t => {
  const next = await subscribe(t, 'start')
  await append(writer, 'start', 0, batchOf(['a', 'b']))
  t.match(await next([{ topic: 'start', offset: 2 }]), [{ highWatermark: 2, logStartOffset: 0 }])
  const topics = [{ name: 'start', partitions: [{ index: 0, offset: 1 }] }]
  await writer.call(deleteRecords, 2, { topics, timeoutMs: 30_000 })
  t.match(await next(), [{ index: 0, logStartOffset: 1 }])
  t.same(await next(), [])
})

t.test('a session follows a name through the deletion and creation of its topic', async t => {
  const next = await subscribe(t, 'again')
  await deleteTopic(writer, 'again')
  const unknown = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  t.same((await next([], forLong)).map(({ errorCode }) => errorCode), [unknown, unknown, unknown])
  await createTopic(writer, 'again', 3)
  t.same((await next()).map(({ errorCode }) => errorCode), [0, 0, 0])
  const waiting = next([], forLong)
  await append(writer, 'again', 1, batchOf(['new']))
  t.same((await waiting).flatMap(({ records }) => recordsIn(records)), [{ offset: 0, value: 'new' }])
})

t.test('partitions take turns when a response has room for one batch', async t => {
  const next = await subscribe(t, 'turns')
  for (const partition of [2, 0, 1]) await append(writer, 'turns', partition, batchOf(['a']))
  const served: number[] = []
  for (let i = 0; i < 6; i++) {
    served.push(...(await next([], { maxBytes: 1 })).filter(({ records }) => records?.length).map(({ index }) => index))
  }
  t.same(served, [0, 1, 2, 0, 1, 2])
})

t.test('min_bytes counts the batches from before and during a fetch, and the next fetch waits behind it', async t => {
  const next = await subscribe(t, 'enough')
  const batch = batchOf(['a'])
  await append(writer, 'enough', 0, batch)
  const first = next([], { ...forLong, minBytes: 3 * batch.length })
  const second = next([{ topic: 'enough', offset: 2 }])
  for (const partition of [2, 0]) await append(writer, 'enough', partition, batch)
  t.same((await first).map(({ index, records }) => [index, recordsIn(records).length]), [[0, 2], [2, 1]])
  t.same((await second).map(({ index }) => index), [2])
})
