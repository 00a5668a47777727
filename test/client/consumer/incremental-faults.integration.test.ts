/** The consumer protocol, with a real broker whose requests are lost or delayed. */
import t, { type Test } from 'tap'
import { Connection } from '../../../src/client/cluster/connection.ts'
import { BrokerError } from '../../../src/client/errors/broker-error.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { consumerGroupHeartbeat } from '../../../src/protocol/apis/consumer-group-heartbeat.ts'
import { RingMQ } from '../../../src/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { openScene } from './incremental-kit.ts'

type Fault = (api: string, request: any, send: (request: any) => Promise<any>) => Promise<any>

const { address } = await openBroker(t)
const heartbeat = consumerGroupHeartbeat.name
const timedOut = new BrokerError(ErrorCode.REQUEST_TIMED_OUT)
/** The faults by group. Requests without a group have the key undefined. */
const faults = new Map<string | undefined, Fault>()

function injectFaults (t: Test): void {
  const { request: original } = Connection.prototype
  Connection.prototype.request = async function (this: Connection, api, version, request: any, ...rest) {
    const send = async (request: any) => await original.call(this, api, version, request, ...rest)
    return await (faults.get(request.groupId)?.(api.name, request, send) ?? send(request))
  } as Connection['request']
  t.teardown(() => {
    Connection.prototype.request = original
    faults.clear()
  })
}

t.test('a broker without the API ends the consumer with advice', async t => {
  injectFaults(t)
  const { start } = await openScene(t, address)
  faults.set(undefined, async (_api, request, send) => {
    const response = await send(request)
    return { ...response, apiKeys: response.apiKeys?.filter((one: any) => one.apiKey !== consumerGroupHeartbeat.key) }
  })
  await t.rejects(start().running, { code: 'UNSUPPORTED_VERSION', message: /groupProtocol.*'classic'/ })
})

t.test('ensureTopic says that the topic may exist if its creation times out', async t => {
  injectFaults(t)
  await using client = new RingMQ({ brokers: address, timeout: '2s' })
  faults.set(undefined, async (_api, request, send) => {
    if (request.topics?.[0]?.numPartitions !== undefined) throw timedOut
    return await send(request)
  })
  const error = await client.admin().ensureTopic({ name: 'slow' }).catch(error => error)
  t.type(error, BrokerError)
  t.match(error, { code: 'REQUEST_TIMED_OUT', canRetry: true, message: /topic slow may have been created/ })
})

t.test('without the right to read settings, a pattern recognizes retry and dead-letter topics by name', async t => {
  injectFaults(t)
  const { name, client, start } = await openScene(t, address)
  for (const end of ['eu', 'a.retry', 'a.dead', 'b.dlq']) await client.admin().createTopic({ name: `${name}.${end}` })
  faults.set(undefined, async (_api, request, send) => {
    const response = await send(request)
    const denial = { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED, configs: [] }
    return { ...response, results: response.results?.map((one: object) => ({ ...one, ...denial })) }
  })
  const { consumer, owns } = start({ topics: [new RegExp(`^${name}`)] })
  await owns(2)
  t.same(consumer.getAssignment().map(({ topic }) => topic), [name, `${name}.eu`])
})

t.test('a process that is frozen beyond its session gives up its partitions, and returns', async t => {
  const { send, start } = await openScene(t, address, 1, { 'consumer.session.timeout.ms': '1000' })
  const first = start()
  await first.owns(1)
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1200)
  await until(() => first.revoked.length > 0)
  await send('a')
  await first.sees('0a')
  t.match(first.errors[0], { message: /sessionTimeout \(1000 ms\)/ })
})

t.test('faults of single groups', async t => {
  injectFaults(t)
  t.jobs = 10

  t.test('every response with a new epoch is lost once, and old heartbeats arrive again', async t => {
    const { name, send, start } = await openScene(t, address)
    const epochs = new Set<number>()
    const earlier = new Map<string, unknown>()
    faults.set(name, async (api, request, send) => {
      const response = await send(request)
      if (api !== heartbeat || epochs.has(response.memberEpoch)) return response
      epochs.add(response.memberEpoch)
      if (request.memberEpoch > 0) await send(earlier.get(request.memberId))
      earlier.set(request.memberId, request)
      throw timedOut
    })
    const first = start()
    await send('a')
    await first.sees('0a', '1a')
    const second = start()
    await second.owns(1)
    await second.consumer.close()
    await send('b')
    await first.sees('0b', '1b')
    t.same([first.seen.length, first.revoked, first.errors, second.seen, second.errors], [4, [1], [], [], []])
  })

  for (const kind of ['consumer', 'transactionalConsumer'] as const) {
    t.test(`${kind}: a commit that a heartbeat has overtaken is repeated with the new epoch`, async t => {
      const { name, client, member, start } = await openScene(t, address)
      const [other, first] = [start(), member()]
      await other.owns(2)
      client[kind](first.options).forEach(first.note)
      await first.owns(1)
      const epochs: number[] = []
      let epoch = 0
      faults.set(name, async (api, request, send) => {
        if (api === heartbeat) epoch = Math.max(epoch, request.memberEpoch)
        if (!/offsetCommit/i.test(api) || epochs.push(request.generationIdOrMemberEpoch) > 1) return await send(request)
        await other.consumer.close()
        await until(() => epoch > epochs[0]!)
        // RingMQ would accept the older epoch for this partition, but a Kafka without KIP-1251 does not.
        return await send({ ...request, generationIdOrMemberEpoch: 0 })
      })
      await client.producer().send({ topic: name, partition: 1, value: 'a' })
      await until(() => epochs.length === 2)
      t.same([epochs[1], first.seen, first.revoked, first.errors], [epoch, ['1a'], [], []])
    })
  }

  t.test("a member that is cut off stops by itself after the group's session timeout, and returns", async t => {
    const { name, send, start } = await openScene(t, address, 1, { 'consumer.session.timeout.ms': '2000' })
    const first = start()
    await first.owns(1)
    faults.set(name, async (api, request, send) => api === heartbeat ? Promise.reject(timedOut) : await send(request))
    await until(() => first.owned.size === 0 && first.errors.some(({ message }) => message.includes('(2000 ms)')))
    await send('a')
    t.same(first.seen, [])
    faults.delete(name)
    await first.sees('0a')
  })

  t.test("with start: 'latest', a partition moves while the commit of its start is late", async t => {
    const { name, send, start } = await openScene(t, address)
    const [isCommitting, mayCommit] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    faults.set(name, async (api, request, send) => {
      if (!/offsetCommit/i.test(api)) return await send(request)
      faults.delete(name)
      isCommitting.resolve()
      await mayCommit.promise
      return await send(request)
    })
    const first = start({ start: 'latest', retries: 0 })
    await isCommitting.promise
    await send('a')
    const second = start({ start: 'latest' })
    let heartbeats = 0
    faults.set(name, async (api, request, send) => {
      if (api === heartbeat && ++heartbeats === 20) mayCommit.resolve()
      return await send(request)
    })
    await Promise.race([first.running, until(() => first.seen.length + second.seen.length === 2)])
    t.same([[...first.seen, ...second.seen].sort(), first.errors, second.errors], [['0a', '1a'], [], []])
  })

  t.test('a fenced member frees its partitions before it joins again', async t => {
    const { name, send, start } = await openScene(t, address, 2, { 'consumer.session.timeout.ms': '1800000' })
    const first = start()
    await first.owns(2)
    faults.set(name, async (api, request, send) => {
      if (api === heartbeat) faults.delete(name)
      return await send({ ...request, memberEpoch: 1000 })
    })
    await until(() => first.revoked.length === 2)
    await send('a')
    await first.sees('0a', '1a')
    t.same(first.errors.map(({ code }) => code), ['FENCED_MEMBER_EPOCH'])
  })

  t.test('a handler beyond the rebalanceTimeout costs the member all partitions', async t => {
    const { client, send, member, start } = await openScene(t, address)
    const slow = member()
    client.consumer({ ...slow.options, rebalanceTimeout: 500 }).forEach(async (message, { cutoff }) => {
      await slow.note(message)
      await until(() => cutoff.aborted && next.seen.length === 2)
    }, { concurrency: 2 })
    await send('a')
    await slow.sees('0a', '1a')
    const next = start()
    await next.sees('0a', '1a')
    await until(() => slow.revoked.length === 2 && slow.owned.size === 1)
    t.match(slow.errors[0], { message: /rebalanceTimeout \(500 ms\)/ })
  })
})
