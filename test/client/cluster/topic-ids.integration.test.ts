/** A topic is deleted, and perhaps made anew, while a consumer works on its messages. */
import t, { type Test } from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { BrokerError } from '../../../src/client/errors/broker-error.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { Connection } from '../../../src/client/cluster/connection.ts'
import { GroupMember } from '../../../src/client/consumer/group-member.ts'
import { Subscription } from '../../../src/client/consumer/membership/subscription.ts'
import { TopicRouter } from '../../../src/client/cluster/topic-router.ts'
import { loopOptions } from '../../../src/client/consumer/consumer-options.ts'
import type { ConsumedMessage, RingMQ } from '../../../src/index.ts'
import { offsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import type { RawClient } from '../../support/raw-client.ts'
import { createTopic, deleteTopic } from '../../broker/requests.ts'
import { until } from '../../support/until.ts'
import { committedBy, group, numbers, openNumbers, put, valuesOf } from '../consumer-kit.ts'
import { offerVersion1, valuesIn } from '../transaction-kit.ts'

type Work = (messages: readonly ConsumedMessage[]) => Promise<void>
type Way = (client: RingMQ, work: Work) => Promise<void>

const [old, fresh] = [['a', 'b'], numbers(5)]

/** The new topic has messages below the consumer's offset, and above. */
async function replace (raw: RawClient): Promise<void> {
  await deleteTopic(raw, 'numbers')
  await createTopic(raw, 'numbers')
  await put(raw, fresh)
}

const ways = {
  run: async (client, work) => await client.consumer(group).run(work),
  forEach: async (client, work) => await client.consumer(group).forEach(async message => await work([message])),
  'a loop': async (client, work) => {
    for await (const message of client.consumer(group)) await work([message])
  },
  commit: async (client, work) =>
    await client.consumer({ ...group, commit: 'manual' }).run(async (messages, { commit }) => {
      await work(messages)
      await commit()
    }),
  commitOffset: async (client, work) => {
    const consumer = client.consumer({ ...group, commit: 'manual' })
    await consumer.run(async messages => {
      await work(messages)
      await consumer.commitOffset('numbers', 0, messages.at(-1)!.offset + 1)
    })
  },
  'a transactional consumer': async (client, work) => await client.transactionalConsumer(group).run(work),
  'a retrying consumer': async (client, work) =>
    await client.retryingConsumer(group).forEach(async message => await work([message])),
  'a retrying consumer whose work fails': async (client, work) =>
    await client.retryingConsumer(group).forEach(async message => {
      await work([message])
      if (String(message.value) === 'a') throw new Error('no paper')
    })
} satisfies Record<string, Way>

async function readsAll (t: Test, way: Way): Promise<void> {
  const { client, raw } = await openNumbers(t)
  await put(raw, old)
  const seen: string[] = []
  const running = way(client, async messages => {
    if (seen.length === 0) await replace(raw)
    seen.push(...valuesOf(messages))
  })
  await until(() => seen.includes(fresh.at(-1)!))
  await until(async () => (await committedBy(raw))[0] === fresh.length)
  await client.close()
  await running
  t.same(seen.filter(value => !old.includes(value)), fresh)
}

for (const [name, way] of Object.entries(ways)) {
  t.test(`a new topic is read from its beginning: ${name}`, async t => await readsAll(t, way))
}

t.test('also with a broker that takes commits only by name', async t => {
  const { request: original } = Connection.prototype
  const versions = new Set<number>()
  Connection.prototype.request = async function (api, version, request) {
    if (api.name === 'offsetCommit') versions.add(version)
    const response = await original.call(this, api, version, request)
    return (api.name === 'apiVersions'
      ? { ...response, apiKeys: [{ apiKey: offsetCommit.key, minVersion: 2, maxVersion: 9 }] }
      : response) as never
  }
  t.teardown(() => {
    Connection.prototype.request = original
  })
  await readsAll(t, ways.run)
  t.same([...versions], [8])
})

t.test('also by a group that begins with new messages', async t => {
  const { client, raw } = await openNumbers(t)
  const seen: string[] = []
  const running = client.consumer({ ...group, start: 'latest' }).run(async messages => {
    if (seen.length === 0) await replace(raw)
    seen.push(...valuesOf(messages))
  })
  await until(async () => (await committedBy(raw))[0] === 0)
  await put(raw, old)
  await until(() => seen.includes(fresh.at(-1)!))
  await client.close()
  await running
  t.same(seen, [...old, ...fresh])
})

for (const version of [2, 1]) {
  t.test(`each message of a new topic has one result, with transactions of version ${version}`, async t => {
    if (version === 1) offerVersion1(t)
    const { broker, client, raw } = await openNumbers(t)
    await put(raw, old)
    const told: unknown[] = []
    const seen: string[] = []
    const running = client.transactionalConsumer({ ...group, retries: 0, onError: error => told.push(error) }).run(
      async (messages, tx) => {
        for (const { value } of messages) await tx.send({ topic: 'copies', value })
        if (seen.length === 0) await replace(raw)
        seen.push(...valuesOf(messages))
      }
    )
    await until(() => seen.includes(fresh.at(-1)!))
    await client.close()
    await running
    await until(async () => (await valuesIn(broker.address, 'copies')).includes(fresh.at(-1)!))
    t.same(await valuesIn(broker.address, 'copies'), fresh)
    t.match(told, [{ code: 'UNKNOWN_TOPIC_ID', message: /topic numbers was deleted and recreated/ }])
  })
}

for (const start of ['earliest', 'latest'] as const) {
  t.test(`a transaction whose input is deleted is aborted, and the other topics go on, from the ${start} message`, async t => {
    const { broker, client, raw } = await openNumbers(t)
    await createTopic(raw, 'letters')
    const told: unknown[] = []
    let batches = 0
    const running = client.transactionalConsumer({
      ...group,
      topics: ['numbers', 'letters'],
      start,
      retries: 0,
      onError: error => told.push(error)
    }).run(async (messages, tx) => {
      for (const { value } of messages) await tx.send({ topic: 'copies', value })
      if (++batches > 1) return
      await deleteTopic(raw, 'numbers')
      await put(raw, ['a'], 0, 'letters')
    })
    if (start === 'latest') await until(async () => (await committedBy(raw))[0] === 0)
    await put(raw, ['0'])
    await until(async () => batches > 1 && (await valuesIn(broker.address, 'copies')).length > 0)
    t.match(told[0], {
      code: 'UNKNOWN_TOPIC_OR_PARTITION',
      message: 'the transaction was aborted because topic numbers was deleted while its messages were being processed'
    })
    await createTopic(raw, 'numbers')
    await put(raw, ['1'])
    await until(async () => (await valuesIn(broker.address, 'copies')).length > 1)
    t.same(await valuesIn(broker.address, 'copies'), ['a', '1'])
    await client.close()
    await running
  })
}

t.test('one broker that has not heard of a topic does not decide about its offsets', async t => {
  const { broker, raw } = await openNumbers(t)
  const cluster = new Cluster({ brokers: [{ host: '127.0.0.1', port: broker.port }], timeoutMs: 30_000 })
  t.teardown(() => cluster.close())
  const options = loopOptions(group, [])
  const subscription = new Subscription(new TopicRouter(cluster), options)
  await subscription.open()
  const member = new GroupMember(cluster, options, subscription)
  const generation = (await member.join(new AbortController().signal))!
  const { request: original } = Connection.prototype
  t.teardown(() => {
    Connection.prototype.request = original
  })
  const sent: string[] = []
  /** The requests that get a faulty response, in order. */
  const faults: string[] = []
  Connection.prototype.request = async function (this: Connection, api, version, request) {
    sent.push(api.name)
    if (faults[0] !== api.name) return await original.call(this, api, version, request)
    if (faults.shift() === 'offsetCommit') throw new BrokerError(ErrorCode.NOT_COORDINATOR)
    return { ...await original.call(this, api, version, request) as object, topics: [] }
  } as Connection['request']

  faults.push('offsetCommit', 'metadata')
  await member.commit(generation, [{ topic: 'numbers', partition: 0, offset: 5 }])
  t.same([faults, await committedBy(raw)], [[], [5]], 'a commit is repeated, not left out')

  faults.push('metadata')
  sent.length = 0
  t.match(await member.offsets(generation, generation.gained), [{ offset: 5 }])
  t.same(
    sent.filter(name => name !== 'heartbeat'),
    ['metadata', 'metadata', 'metadata', 'offsetFetch'],
    'offsets are fetched once the coordinator knows the topic'
  )
  await member.leave()
})
