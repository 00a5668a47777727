/** What operators ask of a running broker: log levels, replication rates, ACLs, and transactions by pattern. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { groupsTopic } from '../../src/protocol/domain/internal-topics.ts'
import { apis } from '../../src/protocol/apis.ts'
import { until } from '../support/until.ts'
import { Brokers } from '../support/brokers.ts'
import { openBroker, openClient, temporaryFolder } from './kit.ts'
import type { RawClient } from '../support/raw-client.ts'
import { append, batchOf, createTopic } from './requests.ts'

const { NONE, INVALID_CONFIG, INVALID_REQUEST } = ErrorCode
type Resource = readonly [resourceType: number, resourceName: string]
const [ownBroker, allBrokers, ownLoggers] = [[4, '1'], [4, ''], [8, '1']] as const
const rate = 'leader.replication.throttled.rate'

/** Sets a value, or deletes it if it is null. @returns the error code */
async function alter (
  client: RawClient,
  [resourceType, resourceName]: Resource,
  name: string,
  value: string | null,
  validateOnly = false
): Promise<number> {
  const configs = [{ name, value, configOperation: value === null ? 1 : 0 }]
  const request = { resources: [{ resourceType, resourceName, configs }], validateOnly }
  return (await client.call(apis.incrementalAlterConfigs, 1, request)).resources[0]!.errorCode
}

/** Returns the value and its source, or nothing if it is not set. */
async function describe (client: RawClient, [resourceType, resourceName]: Resource, name: string): Promise<unknown[]> {
  const resources = [{ resourceType, resourceName, configurationKeys: [name] }]
  const { results } = await client.call(apis.describeConfigs, 4, { resources })
  return results[0]!.configs.flatMap(({ value, configSource }) => [value, configSource])
}

t.test('the log level changes for all threads, until the next start', async t => {
  const folder = await temporaryFolder(t)
  const options = { dataDir: join(folder, 'data'), loggingFile: join(folder, 'log'), threads: 2, threadAddresses: true }
  const broker = await openBroker(t, options)
  const client = await openClient(t, broker)
  const second = await openClient(t, { ...broker, address: `127.0.0.1:${broker.threadPorts[1]}` })
  t.equal(await alter(second, ownLoggers, 'root', 'INFO', true), NONE)
  t.equal(await alter(second, ownLoggers, 'root', 'LOUD'), INVALID_CONFIG)
  t.equal(await alter(second, ownLoggers, 'kafka.log', 'INFO'), INVALID_CONFIG)
  t.equal(await alter(second, ownLoggers, 'root', null), INVALID_REQUEST)
  t.equal(await alter(second, [8, '2'], 'root', 'INFO'), INVALID_REQUEST)
  t.same(await describe(client, ownLoggers, 'root'), ['FATAL', 6])
  await createTopic(client, 'unlogged')
  t.equal(await alter(second, ownLoggers, 'root', 'INFO'), NONE)
  t.same(await describe(client, ownLoggers, 'root'), ['INFO', 6])
  await createTopic(client, 'orders')
  await broker.close()
  const log = readFileSync(options.loggingFile, 'utf8')
  t.match(log, /"thread":1,"from":"fatal","to":"info"/)
  t.match(log, /"thread":0,.*"orders"/)
  t.match(log, /RingMQ has stopped/, 'the main thread follows too')
  t.notMatch(log, /unlogged/)
})

t.test('replication rates are validated, override the default, and outlive a restart', async t => {
  const options = { dataDir: await temporaryFolder(t), threads: 1, raftControllerSnapshotFreq: 1 }
  const broker = await openBroker(t, options)
  const client = await openClient(t, broker)
  for (const value of ['-1', 'fast']) t.equal(await alter(client, ownBroker, rate, value), INVALID_CONFIG)
  t.equal(await alter(client, ownBroker, 'num.partitions', '2'), INVALID_REQUEST)
  t.equal(await alter(client, ownBroker, rate, '5', true), NONE)
  t.same(await describe(client, ownBroker, rate), [])
  t.equal(await alter(client, allBrokers, rate, '+1000'), NONE)
  t.equal(await alter(client, ownBroker, rate, '2000'), NONE)
  await broker.close()
  const again = await openClient(t, await openBroker(t, options))
  t.same(await describe(again, ownBroker, rate), ['2000', 2])
  t.equal(await alter(again, ownBroker, rate, null), NONE)
  t.same(await describe(again, ownBroker, rate), ['1000', 3])
  t.equal(await alter(again, allBrokers, rate, null), NONE)
  t.same(await describe(again, allBrokers, rate), [])
})

t.test('a throttle holds back the move of the listed replica only, until it is removed', async t => {
  // Raw clients follow no leader, so no stall of the machine may cause an election.
  const brokers = await Brokers.three(t, { raftElectionRtt: 100 })
  const { nodeId } = (await brokers.status(0)).brokers.find(({ name }) => name === 'b0')!
  const target = nodeId % 3 + 1
  const client = await openClient(t, brokers.running.get(0)!)
  const names = ['held', 'free']
  const assignments = [{ partitionIndex: 0, brokerIds: [nodeId] }]
  await client.call(apis.createTopics, 7, {
    topics: names.map(name => ({ name, numPartitions: -1, replicationFactor: -1, assignments })),
    timeoutMs: 30_000
  })
  for (const name of names) await until(async () => (await append(client, name, 0, batchOf(['x']))).errorCode === NONE)
  const followerRate = 'follower.replication.throttled.rate'
  t.equal(await alter(client, allBrokers, followerRate, '0'), NONE)
  t.equal(await alter(client, [2, 'held'], 'follower.replication.throttled.replicas', `0:${target}`), NONE)
  const moving = async (): Promise<string[]> =>
    (await client.call(apis.listPartitionReassignments, 0, { topics: null, timeoutMs: 30_000 })).topics
      .map(({ name }) => name)
  // The second move takes as many steps as the first, and starts later.
  for (const name of names) {
    await client.call(apis.alterPartitionReassignments, 0, {
      topics: [{ name, partitions: [{ index: 0, replicas: [nodeId, target] }] }],
      timeoutMs: 30_000
    })
  }
  await until(async () => !(await moving()).includes('free'))
  t.same(await moving(), ['held'])
  t.equal(await alter(client, allBrokers, followerRate, null), NONE)
  await until(async () => (await moving()).length === 0)
})

t.test('the throttled replicas are the only settings of an internal topic that can change', async t => {
  const client = await openClient(t, await openBroker(t))
  await until(async () => (await client.call(apis.findCoordinator, 3, { key: 'group', keyType: 0 })).errorCode === NONE)
  const topic = [2, groupsTopic.name] as const
  const replicas = 'leader.replication.throttled.replicas'
  t.equal(await alter(client, topic, replicas, '0:1'), NONE)
  t.same(await describe(client, topic, replicas), ['0:1', 1])
  t.equal(await alter(client, topic, replicas, null), NONE)
  t.equal(await alter(client, topic, 'ringmq.internal', null), ErrorCode.INVALID_TOPIC_EXCEPTION)
})

t.test('the ACL APIs respond that security is disabled', async t => {
  const client = await openClient(t, await openBroker(t))
  const acl = { resourceType: 2, resourceName: 'a', principal: 'User:a', host: '*', operation: 3, permissionType: 3 }
  const disabled = { errorCode: ErrorCode.SECURITY_DISABLED }
  for (const version of [1, 3]) {
    t.match(await client.call(apis.describeAcls, version, acl), disabled)
    t.match(await client.call(apis.createAcls, version, { creations: [acl, acl] }), { results: [disabled, disabled] })
    t.match(await client.call(apis.deleteAcls, version, { filters: [acl] }), { results: [disabled] })
  }
})

t.test('ListTransactions filters by a pattern, and serves others while it matches', async t => {
  const broker = await openBroker(t)
  const [client, other] = [await openClient(t, broker), await openClient(t, broker)]
  const long = Array.from({ length: 20 }, (_, index) => `${'a'.repeat(300)}${index}`)
  for (const transactionalId of ['app-1', 'app-2', 'my-app-1', ...long]) {
    await until(async () => {
      await client.call(apis.findCoordinator, 3, { key: transactionalId, keyType: 1 })
      const request = { transactionalId, transactionTimeoutMs: 60_000 }
      return (await client.call(apis.initProducerId, 2, request)).errorCode === NONE
    })
  }
  const list = async (transactionalIdPattern: string | null, from = client): Promise<string[] | number> => {
    const request = { statesFilter: [], producerIdsFilter: [], transactionalIdPattern }
    const { errorCode, transactions } = await from.call(apis.listTransactions, 2, request)
    return errorCode === NONE ? transactions.map(({ transactionalId }) => transactionalId).sort() : errorCode
  }
  t.same(await list('app-\\d'), ['app-1', 'app-2'])
  for (const all of [null, '']) t.match(await list(all), { length: 23 })
  t.equal(await list('app-('), ErrorCode.INVALID_REGULAR_EXPRESSION)
  const slow = list('((a*)*){100}b')
  t.same(await Promise.race([slow, list('my.*', other)]), ['my-app-1'])
  t.same(await slow, [])
})
