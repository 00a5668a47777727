/** What clients meet while the memory for responses is used up. */
import { connect } from 'node:net'
import t, { type Test } from 'tap'
import { Lane, responseLimits } from '../../../src/net/responses/response-memory.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { MemoryKit } from '../../runtime/memory-kit.ts'
import { override } from '../../support/override.ts'
import { until } from '../../support/until.ts'
import { startServer } from '../beanstalk/kit.ts'
import { LineClient } from '../beanstalk/line-client.ts'
import { fetched, NetworkKit, topic } from '../network-kit.ts'

const mib = 2 ** 20

const fetchOf = (count: number, more = {}) => ({
  maxWaitMs: 60_000,
  minBytes: 1,
  maxBytes: 50 * mib,
  topics: [{
    name: topic,
    partitions: Array.from({ length: count }, (_, index) => ({ index, fetchOffset: 0, partitionMaxBytes: mib }))
  }],
  ...more
})

async function open (t: Test, batchBytes = 900_000, checkMs = 600_000) {
  override(t, responseLimits, { checkMs })
  const budget = new MemoryKit()
  budget.measure(448 * mib)
  const lease = { bytes: new Uint8Array(batchBytes), release: () => {} }
  const kit = await NetworkKit.open(t, {
    memory: budget.memory,
    partitions: 500,
    react: (message, out) => fetched(message, out, { highWatermark: 9, plan: { bytes: 9 * batchBytes } }),
    reader: {
      read: (_directory, _plan, bytesMax, isFirst, done) =>
        done(undefined, isFirst || batchBytes <= bytesMax ? lease : undefined)
    }
  })
  const { responses } = kit.kafka.gateway
  const client = await kit.connect(t)
  const fill = (share: number): void => responses.add(Lane.newcomer, share * responses.allowedBytes)
  const fetch = async (count: number) =>
    (await client.call(apis.fetch, 11, fetchOf(count))).topics[0]!.partitions.map(({ records }) => records!.length)
  return { kit, responses, client, fill, fetch }
}

t.test('a fetch shrinks to its first batch', async t => {
  const { fill, fetch } = await open(t)
  t.same(await fetch(2), [900_000, 900_000])
  fill(0.5)
  t.same(await fetch(2), [900_000, 0])
})

t.test('a fetch waits for memory, and its connection cannot move meanwhile', async t => {
  const { kit, responses, fill, fetch } = await open(t)
  fill(1)
  const sizes = fetch(1)
  await until(() => responses.large.isAwaited)
  const [session] = kit.kafka.connections.sessions
  t.notOk(session!.isSettled)
  fill(-1)
  t.same(await sizes, [900_000])
  await until(() => session!.isSettled && responses.bytes === 0)
})

t.test('small batches do not wait, and large ones only until the deadline', async t => {
  for (const [batchBytes, sentBytes] of [[1000, 1000], [900_000, 0]] as const) {
    await t.test(`${batchBytes} bytes`, async t => {
      const { client, fill } = await open(t, batchBytes)
      fill(1)
      await client.call(apis.apiVersions, 3, { clientSoftwareName: 'apache-kafka-java', clientSoftwareVersion: '4' })
      const { topics } = await client.call(apis.fetch, 11, fetchOf(1, { maxWaitMs: 1 }))
      t.equal(topics[0]!.partitions[0]!.records!.length, sentBytes)
    })
  }
})

t.test('a client that does not read is disconnected', async t => {
  const { responses, client } = await open(t, 32 * mib, 5)
  client.socket.pause()
  client.send(apis.fetch, 11, fetchOf(1))
  await until(() => responses.socketBytes === 0 && client.socket.readableLength > 0)
  t.equal(responses.bytes, 0)
})

t.test('metadata for all topics waits, and that for a few partitions does not', async t => {
  const { kit, responses, client, fill } = await open(t)
  await client.call(apis.metadata, 9, { topics: null })
  fill(1)
  const all = client.call(apis.metadata, 9, { topics: null })
  await until(() => responses.kind('metadata').isAwaited)
  t.equal((await (await kit.connect(t)).call(apis.metadata, 9, { topics: [] })).brokers.length, 1)
  fill(-1)
  t.equal((await all).topics[0]!.partitions.length, 500)
})

t.test('a lookup still counts after its client has left', async t => {
  override(t, responseLimits, { checkMs: 600_000 })
  const kit = await NetworkKit.open(t, { groups: () => {} })
  const client = await kit.connect(t)
  client.send(apis.describeGroups, 0, { groups: ['g'] })
  await until(() => kit.kafka.connections.openExchanges === 1)
  client.close()
  await until(() => kit.kafka.connections.count === 0)
  t.equal(kit.kafka.gateway.responses.kind('describeGroups').open.size, 1)
})

t.test("lookups behind long polls do not hold up another client's", async t => {
  const { kit, responses, client } = await open(t)
  client.send(apis.fetch, 11, fetchOf(1, { minBytes: 50 * mib }))
  client.send(apis.metadata, 9, { topics: null })
  const kind = responses.kind('metadata')
  await until(() => kind.recentBytes !== undefined)
  t.equal(kit.kafka.connections.openExchanges, 2)
  t.equal(kind.open.size, 0)
})

t.test('a wide fetch is served without a session', async t => {
  const { responses, client } = await open(t, 10)
  responses.keptBytes = responses.allowedBytes
  t.match(await client.call(apis.fetch, 11, fetchOf(100, { sessionEpoch: 0 })), { errorCode: 0, sessionId: 0 })
})

t.test("beanstalkd's peeks of large jobs wait", async t => {
  const { responses, fill } = await open(t)
  await using server = await startServer({ responses, jobBytesMax: mib })
  const client = new LineClient(connect(server.port, '127.0.0.1'))
  await client.ask(`put 0 0 60 100000\r\n${'x'.repeat(100_000)}`)
  await client.ask('peek 1')
  fill(1)
  const found = client.ask('peek 1')
  await until(() => responses.kind('peek').isAwaited)
  fill(-1)
  t.match(await found, /^FOUND 1 100000/)
})

t.test('small batches do not starve a partition with large ones', async t => {
  override(t, responseLimits, { checkMs: 600_000 })
  const [small, large] = [1000, 900_000]
  const cases = [[small, large], [large, small]].flatMap(sizes => [-1, 0].map(epoch => ({ sizes, epoch })))
  for (const { sizes, epoch } of cases) {
    await t.test(`${sizes.join(' before ')} bytes, ${epoch === 0 ? 'with' : 'without'} a session`, async t => {
      const budget = new MemoryKit()
      budget.measure(448 * mib)
      const kit = await NetworkKit.open(t, {
        memory: budget.memory,
        partitions: 2,
        // Each partition is asked for the offset that equals its index.
        react: (message, out) => fetched(message, out, { highWatermark: 9, plan: { bytes: sizes[message.offset] } }),
        reader: {
          read: (_directory, { bytes }, bytesMax, isFirst, done) =>
            done(
              undefined,
              isFirst || bytes <= bytesMax ? { bytes: new Uint8Array(bytes), release: () => {} } : undefined
            )
        }
      })
      const { responses } = kit.kafka.gateway
      const client = await kit.connect(t)
      const usedBytes = responses.allowedBytes
      const partitions = sizes.map((_, index) => ({ index, fetchOffset: index, partitionMaxBytes: mib }))
      const received: number[] = []
      let sessionId = 0
      for (let round = 0; round < 2 * sizes.length; round++) {
        responses.add(Lane.newcomer, usedBytes)
        responses.add(Lane.unproven, usedBytes)
        const more = { topics: [{ name: topic, partitions }], sessionId, sessionEpoch: epoch === 0 ? round : -1 }
        let isAnswered = false
        const answer = client.call(apis.fetch, 11, fetchOf(0, more)).finally(() => (isAnswered = true))
        await until(() => isAnswered || responses.large.isAwaited)
        responses.add(Lane.newcomer, -usedBytes)
        responses.add(Lane.unproven, -usedBytes)
        const response = await answer
        sessionId = response.sessionId
        received.push(
          ...response.topics[0]!.partitions.map(({ records }) => records!.length).filter(bytes => bytes > 0)
        )
        if (epoch === -1) t.same(response.topics[0]!.partitions.map(({ index }) => index), [0, 1], 'the order stays')
      }
      t.same(received, [...sizes, ...sizes])
    })
  }
})
