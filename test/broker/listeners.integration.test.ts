/** Brokers with several listeners: each client is told only the addresses of the listener that it asked. */
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import t, { type Test } from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import type { Broker, ListenerEntry } from '../../src/index.ts'
import { apiVersions } from '../../src/protocol/apis/api-versions.ts'
import { createTopics } from '../../src/protocol/apis/create-topics.ts'
import { describeCluster } from '../../src/protocol/apis/describe-cluster.ts'
import { findCoordinator } from '../../src/protocol/apis/find-coordinator.ts'
import { metadata } from '../../src/protocol/apis/metadata.ts'
import { produce } from '../../src/protocol/apis/produce.ts'
import { fromDocumentationHost } from '../net/proxy-headers.ts'
import { freePort, freePorts } from '../support/ports.ts'
import { until } from '../support/until.ts'
import { Brokers } from '../support/brokers.ts'
import { openBroker, openClient, temporaryFolder } from './kit.ts'
import type { RawClient } from '../support/raw-client.ts'
import { batchOf, createTopic, whenLed } from './requests.ts'

const bind = '127.0.0.1:0'
const topics = [{ name: 'orders' }]
const listenerOf = (broker: Broker, name: string) => broker.listeners.find(listener => listener.name === name)!
const addresses = (nodes: ReadonlyArray<{ host: string, port: number }>): string[] =>
  nodes.map(({ host, port }) => `${host}:${port}`).sort()

async function clientOn (t: Test, broker: Broker, name: string): Promise<RawClient> {
  return await openClient(t, { ...broker, address: listenerOf(broker, name).address })
}

t.test('a cluster in which one broker lacks a listener', async t => {
  const cluster = await Brokers.stopped(t, { jobsPort: 0, logFlush: 'os' })
  // No client connects to these names; the test only reads them in responses.
  const outside = (index: number): ListenerEntry[] => [{ name: 'outside', bind, advertised: `b${index}.example:19092` }]
  await Promise.all(
    [0, 1, 2].map(index => cluster.start(index, undefined, index < 2 ? { listeners: outside(index) } : {}))
  )
  await cluster.live()
  const inside = await openClient(t, cluster.running.get(0)!)
  const client = await clientOn(t, cluster.running.get(0)!, 'outside')
  // Each broker has the only replica of one partition, so that no election changes who leads it.
  await until(async () => (await inside.call(metadata, 12, { topics: [] })).brokers.length === 3)
  const { brokers } = await inside.call(metadata, 12, { topics: [] })
  const assignments = brokers.map(({ nodeId }, partitionIndex) => ({
    partitionIndex,
    brokerIds: [nodeId]
  }))
  const request = {
    topics: [{ name: 'orders', numPartitions: -1, replicationFactor: -1, assignments }],
    timeoutMs: 30_000
  }
  const created: number[] = [ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS]
  await until(async () => created.includes((await inside.call(createTopics, 7, request)).topics[0]!.errorCode))
  await whenLed(inside, 'orders')
  const known = ['b0.example:19092', 'b1.example:19092']
  await until(async () => (await client.call(metadata, 12, { topics })).brokers.length === 2)
  const all = await inside.call(metadata, 12, { topics })
  const nodeOf = (index: number): number =>
    all.brokers.find(({ port }) => port === cluster.running.get(index)!.port)!.nodeId
  const ledBy = (index: number): number =>
    all.topics[0]!.partitions.findIndex(({ leaderId }) => leaderId === nodeOf(index))

  await t.test('Metadata and DescribeCluster', async t => {
    const seen = await client.call(metadata, 12, { topics })
    t.same(addresses(all.brokers), [...cluster.running.values()].map(({ address }) => address).sort())
    t.same(addresses(seen.brokers), known)
    t.ok(seen.brokers.some(({ nodeId }) => nodeId === seen.controllerId), 'the controller is one of them')
    t.same(addresses((await client.call(describeCluster, 1, { endpointType: 1 })).brokers), known)
    t.match(seen.topics[0]!.partitions[ledBy(1)], { errorCode: ErrorCode.NONE, leaderId: nodeOf(1) })
    t.match(seen.topics[0]!.partitions[ledBy(2)], { errorCode: ErrorCode.LISTENER_NOT_FOUND, leaderId: -1 })
    const old = await client.call(metadata, 5, { topics })
    t.equal(old.topics[0]!.partitions[ledBy(2)]!.errorCode, ErrorCode.LEADER_NOT_AVAILABLE)
  })

  await t.test('leader hints', async t => {
    await client.call(apiVersions, 3, { clientSoftwareName: 'test', clientSoftwareVersion: '1' })
    const partitions = [1, 2].map(index => ({ index: ledBy(index), records: batchOf(['a']) }))
    const response = await client.call(produce, 10, {
      acks: -1,
      timeoutMs: 30_000,
      topics: [{ name: 'orders', partitions }]
    })
    t.same(addresses(response.nodeEndpoints), ['b1.example:19092'])
  })

  await t.test('FindCoordinator', async t => {
    const request = { keyType: 0, coordinatorKeys: Array.from({ length: 60 }, (_, index) => `group-${index}`) }
    let found: Array<{ errorCode: number, errorMessage: string | null, host: string, port: number }> = []
    await until(async () => {
      found = [...(await client.call(findCoordinator, 4, request)).coordinators]
      return found.some(({ host }) => host === 'b1.example') &&
        found.some(({ errorMessage }) => /no listener outside/.test(errorMessage ?? ''))
    })
    t.ok(addresses(found.filter(({ errorCode }) => errorCode === ErrorCode.NONE)).every(one => known.includes(one)))
  })

  await t.test('a restart adds the listener', async t => {
    await cluster.stop(2)
    await cluster.start(2, undefined, { listeners: outside(2) })
    await until(async () => (await client.call(metadata, 12, { topics })).brokers.length === 3)
    t.same(addresses((await client.call(metadata, 12, { topics })).brokers), [...known, 'b2.example:19092'])
  })
})

t.test('a broker with a listener of each kind', async t => {
  const port = await freePorts(3)
  const broker = await openBroker(t, {
    dataDir: await temporaryFolder(t),
    threads: 2,
    threadAddresses: true,
    logFlush: 'os',
    listeners: [
      { name: 'mapped', bind: `127.0.0.1:${port}`, advertised: 'outside.example:30000', thread_port: 0 },
      { name: 'proxied', bind, proxies: '127.0.0.1' },
      { name: 'metrics', protocol: 'http', bind },
      { name: 'work', protocol: 'jobs', bind }
    ]
  })

  await t.test('thread addresses belong to their listener', async t => {
    const client = await clientOn(t, broker, 'mapped')
    await createTopic(client, 'orders', 2)
    await whenLed(client, 'orders')
    const mapped = [30000, 30001, 30002].map(port => `outside.example:${port}`)
    t.same(addresses((await client.call(metadata, 12, { topics })).brokers), mapped)
    t.same(listenerOf(broker, 'mapped').threadPorts, [port + 1, port + 2])
    const ofThread = await openClient(t, { ...broker, address: `127.0.0.1:${port + 2}` })
    await until(async () => (await ofThread.call(metadata, 12, { topics })).brokers.length > 0)
    t.same(addresses((await ofThread.call(metadata, 12, { topics })).brokers), mapped)
  })

  await t.test('a client behind a proxy, on a listener without thread addresses', async t => {
    const client = await clientOn(t, broker, 'proxied')
    client.socket.write(fromDocumentationHost)
    await whenLed(client, 'orders')
    const { brokers, topics: [topic] } = await client.call(metadata, 12, { topics })
    t.same(addresses(brokers), [listenerOf(broker, 'proxied').address])
    t.same(topic!.partitions.map(({ leaderId }) => leaderId), [1, 1])
    const direct = await clientOn(t, broker, 'proxied')
    await t.rejects(direct.call(metadata, 12, { topics }), /closed/, 'the header is required')
  })

  await t.test('an HTTP listener serves no Kafka client', async t => {
    t.match(await (await fetch(`http://${listenerOf(broker, 'metrics').address}/metrics`)).text(), /ringmq_/)
    await t.rejects((await clientOn(t, broker, 'metrics')).call(metadata, 12, { topics }), /closed/)
  })

  await t.test('a listener for jobs', async t => {
    t.equal(broker.jobsPort, listenerOf(broker, 'work').port)
    const socket = connect(broker.jobsPort, '127.0.0.1')
    t.teardown(() => socket.destroy())
    socket.write('list-tube-used\r\n')
    t.equal(String(await once(socket, 'data')), 'USING default\r\n')
  })
})

t.test('no two listeners share a port', async t => {
  const port = await freePort()
  const listeners = [{ name: 'second', bind: `127.0.0.1:${port}` }]
  await t.rejects(openBroker(t, { listeners, jobsPort: port }), /listener second has it/)
  const other = createServer().listen(port, '127.0.0.1')
  t.teardown(() => other.close())
  await once(other, 'listening')
  await t.rejects(openBroker(t, { listeners }), /listener second cannot use 127\.0\.0\.1:\d+: another program/)
})
