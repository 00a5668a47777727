/** A broker whose threads have addresses of their own: clients find each partition at the thread that runs it. */
import { isDeepStrictEqual } from 'node:util'
import t, { type Test } from 'tap'
import { RingMQ, type Broker } from '../../src/index.ts'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { apiVersions } from '../../src/protocol/apis/api-versions.ts'
import { describeCluster } from '../../src/protocol/apis/describe-cluster.ts'
import { describeConfigs } from '../../src/protocol/apis/describe-configs.ts'
import { describeTopicPartitions } from '../../src/protocol/apis/describe-topic-partitions.ts'
import { listGroups } from '../../src/protocol/apis/list-groups.ts'
import { metadata } from '../../src/protocol/apis/metadata.ts'
import { produce } from '../../src/protocol/apis/produce.ts'
import type { ResponseToRead } from '../../src/protocol/api.ts'
import { freePorts } from '../support/ports.ts'
import { until } from '../support/until.ts'
import { Brokers } from '../support/brokers.ts'
import { openBroker, openClient, temporaryFolder } from './kit.ts'
import { RawClient } from '../support/raw-client.ts'
import {
  append,
  batchOf,
  createTopic,
  type FetchedPartition,
  fetchFrom,
  type FetchResponse,
  whenLed
} from './requests.ts'

const threads = 2
const topic = 'orders'

interface Found {
  readonly brokers: ResponseToRead<typeof metadata>['brokers']
  readonly leaders: readonly number[]
}

async function open (t: Test, options: object = {}): Promise<Broker> {
  return await openBroker(t, {
    dataDir: await temporaryFolder(t),
    threads,
    threadAddresses: true,
    logFlush: 'os',
    ...options
  })
}

/** Where clients go, once all partitions have leaders. */
async function find (client: RawClient): Promise<Found> {
  let found: Found | undefined
  await until(async () => {
    const { brokers, topics } = await client.call(metadata, 12, { topics: [{ name: topic }] })
    found = { brokers, leaders: topics[0]!.partitions.map(({ leaderId }) => leaderId) }
    return !found.leaders.includes(-1)
  })
  return found!
}

const fetched = ({ topics }: FetchResponse): FetchedPartition => topics[0]!.partitions[0]!

async function connectTo (t: Test, { brokers }: Found, nodeId: number): Promise<RawClient> {
  const { host, port } = brokers.find(broker => broker.nodeId === nodeId)!
  const client = await RawClient.connect(`${host}:${port}`)
  t.teardown(() => client.close())
  // Each thread learns of the leaders by itself.
  await whenLed(client, topic)
  return client
}

t.test('each partition is led by the thread that runs it, and only there', async t => {
  const broker = await open(t)
  const client = await openClient(t, broker)
  const topicId = await createTopic(client, topic, 4)
  const found = await find(client)
  t.same(found.brokers.map(({ nodeId }) => nodeId), [1, 1_000_001, 2_000_001])
  t.equal(new Set(found.brokers.map(({ port }) => port)).size, 3)
  t.same([...new Set(found.leaders)].sort(), [1_000_001, 2_000_001])

  const [first, second] = [await connectTo(t, found, 1_000_001), await connectTo(t, found, 2_000_001)]
  for (const [partition, leader] of found.leaders.entries()) {
    const [right, wrong] = leader === 1_000_001 ? [first, second] : [second, first]
    t.match(await append(right, topic, partition, batchOf(['a'])), { errorCode: ErrorCode.NONE, baseOffset: 0 })
    t.match(await append(wrong, topic, partition, batchOf(['b'])), {
      errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER,
      baseOffset: -1
    })
    t.match(fetched(await fetchFrom(wrong, [{ topic, partition, offset: 0 }])), {
      errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER
    })
    t.match(fetched(await fetchFrom(right, [{ topic, partition, offset: 0 }])), {
      errorCode: ErrorCode.NONE,
      highWatermark: 1
    })
    // The broker's own address serves all of them, as it does without the setting.
    t.match(await append(client, topic, partition, batchOf(['c'])), { errorCode: ErrorCode.NONE, baseOffset: 1 })
  }

  // Clients that say what they are get the right thread with the refusal.
  await second.call(apiVersions, 3, { clientSoftwareName: 'test', clientSoftwareVersion: '1' })
  const partition = found.leaders.indexOf(1_000_001)
  const { topics, nodeEndpoints } = await second.call(produce, 13, {
    acks: -1,
    timeoutMs: 30_000,
    topics: [{ topicId, partitions: [{ index: partition, records: batchOf(['d']) }] }]
  })
  t.match(topics[0]!.partitions[0], {
    errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER,
    currentLeader: { leaderId: 1_000_001 }
  })
  const { host, port } = found.brokers[1]!
  t.match(nodeEndpoints, [{ nodeId: 1_000_001, host, port }])
})

t.test('tools see one broker, which holds the replicas and coordinates the groups', async t => {
  const broker = await open(t)
  const client = await openClient(t, broker)
  await createTopic(client, topic, 2)
  const found = await find(client)
  const { brokers } = await client.call(describeCluster, 1, {})
  t.same(brokers.map(({ brokerId }) => brokerId), [1])
  const { topics } = await client.call(describeTopicPartitions, 0, {
    topics: [{ name: topic }],
    responsePartitionLimit: 10
  })
  t.match(topics[0]!.partitions, [
    { leaderId: 1, replicaNodes: [1], isrNodes: [1] },
    { leaderId: 1, replicaNodes: [1], isrNodes: [1] }
  ])

  const user = new RingMQ({ brokers: [broker.address] })
  t.teardown(async () => await user.close())
  t.same((await user.admin().getTopicInfo(topic)).partitions.map(({ leader }) => leader), [1, 1])
  await user.producer().sendBatch(['a', 'b', 'c', 'd'].map((value, i) => ({ topic, value, key: String(i) })))
  const consumer = user.consumer({ group: 'mails', topics: [topic] })
  const values: string[] = []
  for await (const { value } of consumer) {
    values.push(String(value))
    if (values.length === 4) break
  }
  await consumer.close()
  t.same(values.sort(), ['a', 'b', 'c', 'd'])

  const thread = await connectTo(t, found, 2_000_001)
  const groupsOf = async (client: RawClient): Promise<string[]> =>
    (await client.call(listGroups, 5, {})).groups.map(({ groupId }) => groupId)
  t.same([await groupsOf(client), await groupsOf(thread)], [['mails'], []])
  // A tool that asks each broker of the metadata for its settings gets them.
  const { results } = await thread.call(describeConfigs, 4, {
    resources: [{ resourceType: 4, resourceName: '2000001', configurationKeys: null }]
  })
  t.equal(results[0]!.errorCode, ErrorCode.NONE)
  t.ok(results[0]!.configs.length > 10)
})

t.test('in a cluster, every broker names the same threads', async t => {
  const brokers = await Brokers.three(t, {
    // Raw clients follow no leader, so no stall of the machine may cause an election.
    raftElectionRtt: 100,
    threads,
    threadAddresses: true,
    logFlush: 'os',
    defaultReplicationFactor: 3
  })
  // One that has none itself names those of the others.
  await brokers.stop(2)
  await brokers.start(2, 'b2', { threadAddresses: false })
  await brokers.live()
  const clients = await Promise.all([...brokers.running.values()].map(async broker => await openClient(t, broker)))
  await createTopic(clients[0]!, topic, 6)
  let all: Found[] = []
  // They hear of the threads from each other.
  await until(async () => {
    all = await Promise.all(clients.map(find))
    return all.every(found => found.brokers.length === 7 && isDeepStrictEqual(found, all[0]))
  }, 'they agree')
  for (const [partition, leader] of all[0]!.leaders.entries()) {
    t.match(await append(await connectTo(t, all[0]!, leader), topic, partition, batchOf(['a'])), {
      errorCode: ErrorCode.NONE,
      baseOffset: 0
    })
  }
})

t.test('ports that cannot be had are refused by name', async t => {
  const port = await freePorts(threads)
  const start = async (options: object): Promise<Broker> => await open(t, { threadPort: port, ...options })
  await t.rejects(start({ jobsPort: port + 1 }), {
    message: `the threads need the ports ${port} to ${port + 1}, but not ${
      port + 1
    }, as jobs_port has it; choose others with thread_port`
  })
  await t.rejects(start({ threadPort: 0, advertisedPort: 65_535 }), {
    message: /after port 65535, and the last port is 65535/
  })
  await t.rejects(start({ threadPort: 65_535 }), { message: /the last port is 65535/ })
  await start({})
  await t.rejects(start({}), { code: 'EADDRINUSE', port })
})

t.test('a broker of one thread has nothing to tell apart', async t => {
  const client = await openClient(t, await open(t, { threads: 1 }))
  await createTopic(client, topic, 1)
  t.same((await find(client)).leaders, [1])
})
