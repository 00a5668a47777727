/** How the client keeps its fetch sessions, and the bytes that they save. */
import t, { type Test } from 'tap'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { idsOf } from '../../../src/client/cluster/topic-ids.ts'
import { FetchSession } from '../../../src/client/reader/fetch-session.ts'
import { MessageFeed } from '../../../src/client/reader/message-feed.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { createTopic } from '../../broker/requests.ts'
import { until } from '../../support/until.ts'
import { numbers, put, valuesOf } from '../consumer-kit.ts'
import { serveApis, topicId } from '../kit.ts'
import { openTapped } from '../wiretap.ts'

const limits = { maxWaitMs: 0, maxBytes: 2 ** 20, partitionMaxBytes: 2 ** 20 }
const never = new AbortController().signal
const sourceOf = (partition: number) => ({ topic: 'numbers', partition, next: 0 })

/** Returns a request's epoch, with `+PARTITION@OFFSET` for each listed partition and `-PARTITION` for a removed one. */
const summary = ({ sessionEpoch, topics, forgottenTopics }: any): string =>
  [
    sessionEpoch,
    ...topics.flatMap((topic: any) => topic.partitions.map((one: any) => `+${one.index}@${one.fetchOffset}`)),
    ...forgottenTopics.flatMap((topic: any) => topic.partitions.map((index: number) => `-${index}`))
  ].join(' ')

async function open (t: Test) {
  const { tap, raw, address } = await openTapped(t)
  await createTopic(raw, 'numbers', 2)
  const cluster = new Cluster({ brokers: [address], timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  const ids = idsOf([await cluster.topic('numbers')])
  const follow = (): MessageFeed => {
    const feed = new MessageFeed(cluster, [0, 1].map(sourceOf), { isolation: 'read-committed' })
    t.teardown(() => feed.close())
    return feed
  }
  return { tap, raw, cluster, ids, follow, connection: await cluster.any() }
}

t.test('a fetch from one busy partition among 1,000 is as small as among 10', async t => {
  const { tap, raw, newClient } = await openTapped(t)
  const largest: number[] = []
  for (const partitions of [10, 1000]) {
    const [client, topic] = [newClient(), `of-${partitions}`]
    await client.admin().createTopic({ name: topic, partitions })
    let count = 0
    const running = client.consumer({ group: topic, topics: [topic], start: 'earliest' }).forEach(() => count++)
    for (let sent = 1; sent <= 20; sent++) {
      if (sent === 10) tap.seen = []
      await put(raw, ['x'.repeat(100)], 0, topic)
      await until(() => count === sent)
    }
    await client.close()
    await running
    largest.push(Math.max(...tap.seen.filter(({ api }) => api === 'fetch').map(({ bytes }) => bytes)))
    t.same(new Set(tap.of('offsetCommit').map(({ topics }) => topics[0].partitions.length)), new Set([1]))
  }
  t.equal(largest[1], largest[0])
  t.ok(largest[1]! < 400, `${largest[1]} bytes`)
})

t.test('requests list only changes, and omitted partitions keep their ends', async t => {
  const { tap, raw, ids, connection } = await open(t)
  const [session, a, b] = [new FetchSession(ids), sourceOf(0), sourceOf(1)]
  const step = async (wanted: Array<typeof a>, rackId = ''): Promise<string[]> => {
    const results = (await session.fetch(connection, wanted, { ...limits, rackId })).map(({ fetched }) =>
      fetched.errorCode === ErrorCode.NONE
        ? `${fetched.partition} ${fetched.records.length > 0 ? 'read' : 'idle'} to ${fetched.readableEnd}`
        : `${fetched.partition} failed`
    )
    return [summary(tap.of('fetch').at(-1)), ...results.sort()]
  }
  await put(raw, numbers(3))
  t.same(await step([a, b]), ['0 +0@0 +1@0', '0 read to 3', '1 idle to 0'])
  t.same(await step([a, b]), ['1', '0 read to 3', '1 idle to 0'], 'records that were not taken come again')
  a.next = 3
  t.same(await step([a, b]), ['2 +0@3', '0 idle to 3', '1 idle to 0'])
  await put(raw, ['x'], 1)
  t.same(await step([a]), ['3 -1', '0 idle to 3'], 'a pause')
  t.same(await step([a, b]), ['4 +1@0', '0 idle to 3', '1 read to 1'])
  b.next = 99
  t.same(await step([b]), ['5 +1@99 -0', '1 failed'])
  t.same(await step([b]), ['6 +1@99', '1 failed'], 'a partition that has failed is listed again')
  t.same(await step([a], 'west'), ['0 +0@3', '0 idle to 3'], 'another rack')
  session.close()
  await until(() => tap.of('fetch').length === 9)
  t.match(tap.of('fetch').at(-1), { sessionEpoch: -1, sessionId: /^[1-9]/ }, 'reading ends with a closing fetch')
})

const faults = {
  'a lost response': () => 'lose' as const,
  'an evicted session': (request: any) => ({ ...request, sessionId: request.sessionId + 1000 }),
  'a wrong epoch': (request: any) => ({ ...request, sessionEpoch: request.sessionEpoch + 1 })
}
for (const [name, fault] of Object.entries(faults)) {
  t.test(`every message arrives once after ${name}`, async t => {
    const { tap, raw, follow } = await open(t)
    tap.alter = (api, request) => api === 'fetch' && request.sessionEpoch === 2 ? fault(request) : undefined
    const feed = follow()
    for (const value of numbers(6)) {
      await put(raw, [value], Number(value) % 2)
      t.same(valuesOf((await feed.take(10, never))!.messages), [value])
    }
    t.same(tap.of('fetch').slice(0, 6).map(({ sessionEpoch }) => sessionEpoch), [0, 1, 2, 0, 1, 2])
  })
}

t.test('fetches are full while the broker refuses a session, or another reader takes the connection', async t => {
  const { tap, ids, connection } = await open(t)
  const readers = [0, 1].map(partition => ({ session: new FetchSession(ids), wanted: [sourceOf(partition)] }))
  const fetchBy = async (turns: number[]): Promise<string[]> => {
    tap.seen = []
    for (const partition of turns) {
      const { session, wanted } = readers[partition]!
      t.match(await session.fetch(connection, wanted, limits), [{ fetched: { partition } }])
    }
    return tap.of('fetch').map(summary)
  }
  tap.alter = (_, request) => ({ ...request, sessionEpoch: -1 })
  t.same(await fetchBy([0, 0]), ['0 +0@0', '0 +0@0'])
  tap.alter = () => undefined
  t.same(await fetchBy([0, 0, 1, 0]), ['0 +0@0', '1', '0 +1@0', '0 +0@0'])
  readers[1]!.session.close()
  t.same(await fetchBy([0]), ['1'])
})

t.test('an idle partition counts as caught up, and its topic is not read after it was recreated', async t => {
  const { tap, raw, cluster, follow } = await open(t)
  const feed = follow()
  await until(() => tap.of('fetch').length > 0)
  const openedAtMs = Date.now()
  await until(() => feed.sources.every(({ atEndMs }) => atEndMs > openedAtMs))
  await cluster.deleteTopic('numbers')
  await createTopic(raw, 'numbers', 2)
  await put(raw, ['new'])
  await t.rejects(feed.take(1, never), { code: /^UNKNOWN_TOPIC/ })
})

t.test('an empty response to a throttled client reports no partition as idle', async t => {
  const topics = [{ topicId, partitions: [{ index: 0, errorCode: 0, highWatermark: 0 }] }]
  const throttled = { throttleTimeMs: 1, topics: [] }
  // Kafka names the session in such a response, and RingMQ does not.
  const responses = [{ sessionId: 7, topics }, { sessionId: 7, ...throttled }, throttled, { sessionId: 8, topics }]
  const requests: string[] = []
  const address = await serveApis(t, (_, request) => responses[requests.push(summary(request)) - 1]!)
  const cluster = new Cluster({ brokers: [address], timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  const [session, wanted] = [new FetchSession(new Map([['numbers', topicId]])), [sourceOf(0)]]
  for (const count of [1, 0, 0, 1]) t.equal((await session.fetch(await cluster.any(), wanted, limits)).length, count)
  t.same(requests, ['0 +0@0', '1', '2', '0 +0@0'])
})
