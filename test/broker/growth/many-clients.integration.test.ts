/** A broker with more waiting consumers and more groups than it has requests or metric lines for. */
import t from 'tap'
import { halfCheck } from '../../../src/protocol/apis/half-check.ts'
import { openBroker, openClient } from '../kit.ts'
import { append, batchOf, createTopic, fetchFrom, type FetchResponse, recordsIn } from '../requests.ts'
import { until } from '../../support/until.ts'
import { commitAll, range } from './kit.ts'

const broker = await openBroker(t)
const client = await openClient(t, broker)
const partitions = range(250)
await createTopic(client, 'wide', partitions.length, { 'retention.ms': '-1' })
await createTopic(client, 'other')
const page = async (): Promise<string> => await (await fetch(`http://${broker.address}/metrics`)).text()
const valuesOf = ({ topics }: FetchResponse): string =>
  topics.flatMap(({ partitions }) => partitions).flatMap(({ records }) => recordsIn(records)).map(({ value }) => value)
    .join()

t.test('consumers that wait on 70,000 partitions block no send, and all get the next message', async t => {
  const from = partitions.map(partition => ({ topic: 'wide', partition }))
  const polls = []
  while (polls.length < 280) polls.push(fetchFrom(await openClient(t, broker), from, { maxWaitMs: 300_000 }))
  await until(async () => (await page()).includes('ringmq_requests_total{api="fetch"} 280\n'))
  t.match(await append(client, 'other', 0, batchOf(['x'])), { errorCode: 0 })
  t.equal(valuesOf(await fetchFrom(client, from, { maxWaitMs: 10 })), '', 'one leaves, and the others keep waiting')

  const unlike = []
  for (let bytes = 1000; bytes < 1200; bytes++) {
    unlike.push(fetchFrom(await openClient(t, broker), from.map(one => ({ ...one, bytes })), { maxWaitMs: 300_000 }))
  }
  t.equal(
    valuesOf(await Promise.race(unlike)),
    '',
    'a fetch ends early once unequal ones have used up the subscriptions'
  )
  const topics = [{ name: 'other', partitions: [{ index: 0 }] }]
  const checked = await client.call(halfCheck, 0, { groupId: 'shop', maxWaitMs: 300_000, limit: 1, topics })
  t.match(checked.topics, [{ partitions: [{ errorCode: 0 }] }], 'and so does any other poll')

  await append(client, 'wide', 249, batchOf(['news']))
  t.same(new Set((await Promise.all(polls)).map(valuesOf)), new Set(['news']))
  await Promise.all(unlike)
})

t.test('every group has its lag, however many offsets there are', async t => {
  await append(client, 'wide', 7, batchOf(['a', 'b']))
  await commitAll(client, { topic: 'wide', partitions: 250, groups: 460 })
  let text = ''
  // A busy machine may miss the page's time limit for the lags.
  await until(async () => (text = await page()).match(/^ringmq_consumergroup_lag_sum.* 3$/gm)?.length === 460)
  t.equal(text.match(/^ringmq_consumergroup_lag\{/gm)!.length, 10_000)
  t.ok(text.includes('ringmq_consumergroups_omitted 420\n'))
})
