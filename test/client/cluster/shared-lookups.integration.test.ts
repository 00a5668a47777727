/** The number of lookups does not grow with the number of topics, and a lookup that fails does not hold up others. */
import t from 'tap'
import { readLag } from '../../../src/client/admin/group-lag.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { SharedLookups } from '../../../src/client/cluster/shared-lookups.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { RingMQ } from '../../../src/index.ts'
import { createTopic } from '../../broker/requests.ts'
import { until } from '../../support/until.ts'
import { group, numbers, put } from '../consumer-kit.ts'
import { serve, serveApis } from '../kit.ts'
import { openTapped } from '../wiretap.ts'

t.test('50 topics need only a few lookups', async t => {
  const { tap, raw, address, newClient } = await openTapped(t)
  const topics = numbers(50)
  for (const topic of topics) await createTopic(raw, topic)
  const count = async (work: (client: RingMQ) => Promise<unknown>) => {
    const client = newClient()
    tap.seen = []
    await work(client)
    await client.close()
    return {
      metadata: tap.of('metadata').filter(({ topics }) => topics.length > 0).length,
      configs: tap.of('describeConfigs').filter(({ resources }) => resources[0].resourceType === 2).length,
      offsets: tap.of('listOffsets').length
    }
  }
  const untilFetching = async (running: Promise<void>): Promise<void> =>
    await Promise.race([running, until(() => tap.of('fetch').length > 0)])
  t.same(
    await count(client => Promise.all(topics.map(topic => client.producer().send({ topic, value: 'x' })))),
    { metadata: 1, configs: 1, offsets: 0 }
  )
  t.equal(tap.of('initProducerId').length, 1)
  // The bounds on Metadata leave room for a coordinator that is still loading, and for the check for new partitions.
  for (const start of ['earliest', 'latest'] as const) {
    const { metadata, ...rest } = await count(client =>
      untilFetching(client.consumer({ group: start, topics, start }).forEach(() => {}))
    )
    t.same(rest, { configs: 0, offsets: 1 })
    t.ok(metadata <= 12, `${metadata} Metadata requests from ${start}`)
  }
  const cluster = new Cluster({ brokers: [address], timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  const positions = topics.map(topic => ({ topic, partition: 0, committed: 1 }))
  t.same(await count(() => readLag(cluster, positions, 0)), { metadata: 1, configs: 0, offsets: 2 })
  const retry = async (client: RingMQ): Promise<void> =>
    await untilFetching(client.retryingConsumer({ group: 'retrying', topics }).forEach(() => {}))
  await count(retry)
  // That consumer has created the retry topics, and may have committed offsets before it closed.
  await newClient().admin().deleteGroup('retrying').catch(error => t.equal(error.code, 'GROUP_ID_NOT_FOUND'))
  const { metadata, ...rest } = await count(retry)
  t.same(rest, { configs: 3, offsets: 3 }, 'a group without offsets also finds the starts and ends of its retry topics')
  t.ok(metadata <= 15, `${metadata} Metadata requests with retry topics that exist`)
})

for (const start of ['earliest', 'latest'] as const) {
  t.test(`a consumer from ${start} reads one partition while the offsets of another are unavailable`, async t => {
    const { tap, raw, newClient } = await openTapped(t)
    await createTopic(raw, 'numbers', 2)
    for (const partition of [0, 1]) await put(raw, [`old ${partition}`], partition)
    // The broker refuses a leader epoch that it has not reached.
    const spoil = (one: any): object => one.index === 1 ? { ...one, currentLeaderEpoch: 1000 } : one
    tap.alter = (api, request) =>
      api === 'listOffsets'
        ? { ...request, topics: [{ name: 'numbers', partitions: request.topics[0].partitions.map(spoil) }] }
        : undefined
    const values: string[] = []
    const consumer = newClient().consumer({ ...group, start })
    const running = consumer.forEach(({ value }) => values.push(String(value)))
    for (const partition of [0, 1]) {
      await until(() =>
        tap.of('fetch').some(({ topics }) => topics[0]?.partitions.some((one: any) => one.index === partition))
      )
      await put(raw, [`new ${partition}`], partition)
      await until(() => values.includes(`new ${partition}`))
      tap.alter = () => undefined
    }
    await consumer.close()
    await running
    t.same(values, start === 'latest' ? ['new 0', 'new 1'] : ['old 0', 'new 0', 'old 1', 'new 1'])
  })
}

t.test('a denied topic and a silent leader fail only their own lookups', async t => {
  const silent = await serve(t, () => {})
  const requests: string[] = []
  const address = await serveApis(t, (api, { topics }): object => {
    requests.push(`${api} ${topics.map(({ name }: any) => name)}`)
    return {
      brokers: [{ nodeId: 1, ...address }, { nodeId: 2, ...silent }],
      topics: topics.map(({ name }: any) => ({
        name,
        errorCode: name === 'denied' ? ErrorCode.TOPIC_AUTHORIZATION_FAILED : ErrorCode.NONE,
        partitions: [
          { errorCode: 0, index: 0, offset: 7, leaderId: name === 'stuck' ? 2 : 1, replicaNodes: [], isrNodes: [] }
        ]
      }))
    }
  })
  const cluster = new Cluster({ brokers: [address], timeoutMs: 600_000 })
  const [stuck, ...others] = ['stuck', 'denied', 'a', 'b', 'a'].map(name =>
    cluster.topic(name).then(topic => cluster.offsetsAt(topic, [0], -1)).then(ends => ends.get(0), ({ code }) => code)
  )
  t.same(await Promise.all(others), ['TOPIC_AUTHORIZATION_FAILED', 7, 7, 7])
  t.same(requests.slice(0, 2), ['metadata stuck,denied,a,b', 'listOffsets a,b'])
  cluster.close()
  t.equal(await stuck, 'CLOSED')
})

t.test('a request is bounded, and takes no lookup that begins after it was sent', async t => {
  const lookups = new SharedLookups<string, number>(2, name => name)
  const sent: string[] = []
  let late: Promise<number[]> | undefined
  const send = async (names: string[]): Promise<Array<[string, number]>> => {
    const number = sent.push(names.join(''))
    late ??= lookups.ask('', ['a'], send)
    return names.map(name => [name, number])
  }
  t.same([await lookups.ask('', ['a', 'b', 'c'], send), await late], [[1, 1, 2], [3]])
  t.same(sent, ['ab', 'c', 'a'])
})
