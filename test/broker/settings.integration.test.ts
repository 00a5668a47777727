/** Settings of topics and brokers: what they change, and what clients are told of them. */
import t, { type Test } from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { brokerConfig } from '../../src/config/config.ts'
import { groupsTopic, internalConfig } from '../../src/protocol/domain/internal-topics.ts'
import { logConfig, partitionConfig } from '../../src/actors/partition/partition-config.ts'
import type { ResponseToRead } from '../../src/protocol/api.ts'
import { createTopics } from '../../src/protocol/apis/create-topics.ts'
import { describeConfigs } from '../../src/protocol/apis/describe-configs.ts'
import { incrementalAlterConfigs } from '../../src/protocol/apis/incremental-alter-configs.ts'
import { listConfigResources } from '../../src/protocol/apis/list-config-resources.ts'
import { openBroker, openClient, temporaryFolder } from './kit.ts'
import type { RawClient } from '../support/raw-client.ts'
import { append, batchOf, createTopic } from './requests.ts'
import { alterConfigs } from '../../src/protocol/apis/alter-configs.ts'
import { withInherited } from '../../src/config/cluster-defaults.ts'

const [topicType, brokerType] = [2, 4]
const [ofTopic, ofFile, ofDefault] = [1, 4, 5]
const longMax = '9223372036854775807'

type Entry = ResponseToRead<typeof describeConfigs>['results'][number]['configs'][number]

async function settingsOf (
  client: RawClient,
  resourceType: number,
  resourceName: string,
  keys: readonly string[] | null = null,
  version = 4
): Promise<Record<string, Entry>> {
  const { results } = await client.call(describeConfigs, version, {
    resources: [{ resourceType, resourceName, configurationKeys: keys }],
    includeSynonyms: true,
    includeDocumentation: true
  })
  if (results[0]!.errorCode !== 0) throw new Error(results[0]!.errorMessage ?? '')
  return Object.fromEntries(results[0]!.configs.map(entry => [entry.name, entry]))
}

t.test("what a topic's log does follows its settings", t => {
  const config = brokerConfig({ logFlush: 'os', logFlushIntervalMs: 500 })
  const defaults = logConfig(config, {})
  t.match(defaults, {
    flush: 'os',
    retentionMs: 604_800_000,
    retentionBytes: -1,
    segmentBytesMax: 2 ** 30,
    segmentMs: 604_800_000,
    indexIntervalBytes: 4096
  })
  t.match(logConfig(config, { 'segment.ms': '1000', 'index.interval.bytes': '0' }), {
    segmentMs: 1000,
    indexIntervalBytes: 64
  })
  t.match(logConfig(config, { 'retention.ms': longMax }), { retentionMs: Number.MAX_SAFE_INTEGER })
  const tiered = { 'remote.storage.enable': 'true' }
  const segmentSizes: Array<[topic: Record<string, string>, bytes: number]> = [
    [{ 'retention.bytes': '1000000' }, 1e6],
    [{ 'retention.bytes': '0' }, 64 << 10],
    [{ 'retention.bytes': '1000000', 'segment.bytes': '100000' }, 1e5],
    [{ 'retention.bytes': '1000000', 'segment.bytes': '2000000', 'cleanup.policy': 'compact' }, 2e6],
    [{ ...tiered, 'segment.bytes': '1000000000', 'local.retention.bytes': '100000000' }, 1e8],
    [{ ...tiered, 'segment.bytes': '1000000000', 'local.retention.bytes': '1' }, 64 << 20]
  ]
  for (const [topic, bytes] of segmentSizes) {
    t.equal(logConfig(config, topic).segmentBytesMax, bytes, JSON.stringify(topic))
  }
  t.match(logConfig(config, { 'cleanup.policy': '', 'retention.ms': '5', 'retention.bytes': '5' }), {
    retentionMs: -1,
    retentionBytes: -1
  }, 'nothing is deleted')
  t.match(logConfig(config, { 'flush.messages': '1000' }), { flush: 'always' })
  t.match(logConfig(config, { 'flush.ms': '0' }), { flush: 'always' })
  t.match(logConfig(config, { 'flush.ms': '2000' }), { flush: 'interval', flushIntervalMs: 2000 })
  t.match(logConfig(config, { 'flush.ms': longMax, 'flush.messages': longMax }), defaults)
  t.match(
    logConfig(config, { 'flush.messages': '1', 'ringmq.flush': 'os' }),
    { flush: 'os' },
    'our own setting says it all'
  )
  t.match(logConfig(brokerConfig(), { 'flush.ms': '2000' }), { flush: 'always' }, 'never less than the broker')
  t.match(
    logConfig(config, internalConfig(groupsTopic)),
    { flush: 'always', retentionMs: -1 },
    'what the cluster keeps is on disk, whatever users chose for theirs'
  )
  t.match(logConfig(brokerConfig({ logInternalFlush: 'os' }), internalConfig(groupsTopic)), { flush: 'os' })
  t.match(logConfig(brokerConfig({ logFlush: 'interval', logFlushIntervalMs: 500 }), { 'flush.ms': '2000' }), {
    flush: 'interval',
    flushIntervalMs: 500
  })
  t.end()
})

t.test('delays: off, and up to 40 days, unless the topic says otherwise', t => {
  t.match(partitionConfig(brokerConfig(), {}), {
    delaysByHeaders: false,
    forwardsConditions: false,
    delayMsMax: 40 * 86_400_000,
    pendingMax: 1_000_000
  })
  const settings = { 'ringmq.delay': 'true', 'ringmq.delay.max': '5000', 'ringmq.pending.max': '7' }
  t.match(partitionConfig(brokerConfig(), settings), { delaysByHeaders: true, delayMsMax: 5000, pendingMax: 7 })
  t.end()
})

t.test('what earlier versions stored means what it meant', t => {
  const stored = {
    'retention.ms': '0x10',
    'retention.bytes': '1e9',
    'segment.bytes': '70000.0',
    'max.message.bytes': ' 2048 ',
    'min.insync.replicas': '2',
    'ringmq.flush': 'interval',
    'cleanup.policy': 'delete'
  }
  t.match(partitionConfig(brokerConfig(), stored), {
    retentionMs: 16,
    retentionBytes: 1e9,
    segmentBytesMax: 70_000,
    batchBytesMax: 2048,
    minInsyncReplicas: 2,
    flush: 'interval'
  })
  t.equal(logConfig(brokerConfig(), { 'retention.ms': '' }).retentionMs, 0)
  t.end()
})

t.test('only what was set counts as set, and defaults say where they come from', async t => {
  const client = await openClient(t, await openBroker(t, { logSegmentBytes: 2 ** 20, defaultReplicationFactor: 3 }))
  const configs = [{ name: 'retention.ms', value: longMax }, { name: 'cleanup.policy', value: 'delete' }]
  t.match(
    await client.call(createTopics, 7, {
      topics: [{ name: 'history', numPartitions: 1, replicationFactor: 1, configs }]
    }),
    { topics: [{ errorCode: 0 }] }
  )
  const topic = await settingsOf(client, topicType, 'history')
  t.strictSame(
    Object.values(topic).filter(({ configSource }) => configSource === ofTopic).map(({ name, value }) => [name, value])
      .toSorted(),
    [['cleanup.policy', 'delete'], ['retention.ms', longMax]]
  )
  t.strictSame(topic['retention.ms']!.synonyms, [
    { name: 'retention.ms', value: longMax, source: ofTopic }
  ])
  t.match(topic['segment.bytes'], {
    value: '1048576',
    configSource: ofFile,
    configType: 3,
    readOnly: false,
    documentation: /segment/
  })
  t.strictSame(topic['segment.bytes']!.synonyms, [
    { name: 'log.segment.bytes', value: '1048576', source: ofFile },
    { name: 'log.segment.bytes', value: '1073741824', source: ofDefault }
  ])
  t.match(topic['segment.ms'], { value: '604800000', configSource: ofDefault, configType: 5 })
  t.match(topic['remote.storage.enable'], { value: 'false', configSource: ofDefault, configType: 1, synonyms: [] })

  const broker = await settingsOf(client, brokerType, '1')
  t.match(broker['default.replication.factor'], { value: '3', configSource: ofFile, readOnly: true })
  t.match(broker['log.segment.bytes'], { value: '1048576', configSource: ofFile })
  t.match(broker['auto.create.topics.enable'], { value: 'true', configSource: ofDefault, configType: 1 })
  t.match(broker['node.id'], { value: '1' })
  t.match(broker['advertised.listeners'], { value: /^PLAINTEXT:\/\/127\.0\.0\.1:\d+$/ })
  // What the first release had.
  for (const name of [
    'num.partitions',
    'log.flush',
    'log.retention.ms',
    'log.retention.bytes',
    'message.max.bytes',
    'socket.request.max.bytes'
  ]) t.type(broker[name]?.value, 'string', name)
  t.strictSame(await settingsOf(client, brokerType, ''), {}, 'nothing is set for all brokers while they run')
  t.strictSame(Object.keys(await settingsOf(client, topicType, 'history', ['segment.ms', 'no.such'])), ['segment.ms'])
  t.strictSame(
    Object.keys(await settingsOf(client, topicType, 'history', [])),
    Object.keys(topic),
    'no keys are all keys'
  )
  t.match((await settingsOf(client, topicType, 'history', null, 1))['retention.ms'], {
    value: longMax,
    configType: 0,
    documentation: null
  })
})

t.test('a topic is told its settings when it is made', async t => {
  const client = await openClient(t, await openBroker(t))
  const create = async (configs: Array<{ name: string, value: string | null }>) =>
    (await client.call(createTopics, 7, {
      topics: [{ name: 'a', numPartitions: 1, replicationFactor: 1, configs }],
      validateOnly: true
    })).topics[0]!
  const { configs } = await create([{ name: 'retention.ms', value: '+5' }])
  t.match(configs!.filter(({ configSource }) => configSource !== ofDefault), [{
    name: 'retention.ms',
    value: '5',
    configSource: ofTopic
  }])
  t.equal((await create([{ name: 'retention.ms', value: null }])).errorCode, ErrorCode.INVALID_CONFIG)
})

t.test('settings that change outlive a restart', async t => {
  const dataDir = await temporaryFolder(t)
  const change = async (
    t: Test,
    client: RawClient,
    ...configs: Array<[name: string, configOperation: number, value: string | null]>
  ): Promise<void> => {
    const { resources } = await client.call(incrementalAlterConfigs, 1, {
      resources: [{
        resourceType: topicType,
        resourceName: 'a',
        configs: configs.map(([name, configOperation, value]) => ({ name, configOperation, value }))
      }],
      validateOnly: false
    })
    t.match(resources, [{ errorCode: 0 }])
  }
  const own = async (client: RawClient): Promise<unknown> =>
    Object.values(await settingsOf(client, topicType, 'a')).filter(({ configSource }) => configSource === ofTopic).map((
      { name, value }
    ) => [name, value])
  const throttled = 'leader.replication.throttled.replicas'
  const first = await openBroker(t, { dataDir, threads: 1 })
  const client = await openClient(t, first)
  await createTopic(client, 'a', 1, { 'retention.ms': '5' })
  await change(t, client, ['retention.ms', 0, longMax], [throttled, 2, '0:1'], ['segment.ms', 1, null])
  await change(t, client, [throttled, 2, '1:1'])
  await change(t, client, [throttled, 3, '0:1'])
  await first.close()
  const again = await openClient(t, await openBroker(t, { dataDir, threads: 1 }))
  t.strictSame(await own(again), [['retention.ms', longMax], [throttled, '1:1']])
})

async function setForBrokers (client: RawClient, name: string, value: string, resourceName = '', configOperation = 0) {
  const resources = [{ resourceType: brokerType, resourceName, configs: [{ name, configOperation, value }] }]
  return (await client.call(incrementalAlterConfigs, 1, { resources, validateOnly: false })).resources[0]!
}

t.test("defaults outrank the configuration and outlive a restart, with Kafka's sources and synonyms", async t => {
  const options = { dataDir: await temporaryFolder(t), threads: 1, logRetentionMs: 604_800_000 }
  const first = await openBroker(t, options)
  let client = await openClient(t, first)
  const sources = async (type: number, resource: string, name: string): Promise<string> =>
    (await settingsOf(client, type, resource))[name]!.synonyms.map(one => `${one.source}:${one.name}=${one.value}`)
      .join(' ')
  const sendLarge = async (topic: string) => (await append(client, topic, 0, batchOf(['x'.repeat(500)]))).errorCode
  await createTopic(client, 'a')
  await createTopic(client, 'own', 1, { 'retention.ms': '7', 'max.message.bytes': '1000' })
  await setForBrokers(client, 'log.retention.ms', ' +9')
  await setForBrokers(client, 'message.max.bytes', '200')
  t.same([await sendLarge('a'), await sendLarge('own')], [ErrorCode.MESSAGE_TOO_LARGE, 0])
  await first.close()
  client = await openClient(t, await openBroker(t, options))
  const inherited = '3:log.retention.ms=9 4:log.retention.ms=604800000 5:log.retention.hours=168'
  t.equal(await sources(topicType, 'a', 'retention.ms'), inherited)
  t.equal(await sources(topicType, 'own', 'retention.ms'), `1:retention.ms=7 ${inherited}`)
  t.equal(await sources(brokerType, '1', 'log.retention.ms'), inherited)
  t.equal(await sources(brokerType, '', 'log.retention.ms'), '3:log.retention.ms=9')
  t.equal(await sendLarge('a'), ErrorCode.MESSAGE_TOO_LARGE)
  const resources = [{ resourceType: brokerType, resourceName: '', configs: [{ name: 'log.roll.ms', value: '5' }] }]
  await client.call(alterConfigs, 2, { resources, validateOnly: false })
  t.same(Object.keys(await settingsOf(client, brokerType, '')), ['log.roll.ms'], 'AlterConfigs replaces them all')
  t.equal(await sendLarge('a'), 0)
})

t.test("a later topic must suit the defaults, which outrank the broker's settings for new topics", async t => {
  const client = await openClient(t, await openBroker(t, { deduplicationEnabled: true, compressionEnabled: true }))
  await setForBrokers(client, 'log.cleanup.policy', 'compact', '', 2)
  await setForBrokers(client, 'compression.type', 'lz4')
  await createTopic(client, 'a')
  t.match(await settingsOf(client, topicType, 'a'), {
    'cleanup.policy': { value: 'delete,compact' },
    'compression.type': { value: 'lz4' },
    'ringmq.dedup': { value: 'off' }
  })
  const configs = [{ name: 'ringmq.delay', value: 'true' }]
  const topics = [{ name: 'b', numPartitions: 1, replicationFactor: 1, configs }]
  t.match(await client.call(createTopics, 7, { topics }), { topics: [{ errorMessage: /inherits one of these/ }] })
})

t.test("a default of log.flush does not weaken a topic's flush.messages", async t => {
  const flushOf = (own: Record<string, string>): string =>
    logConfig(brokerConfig(), withInherited(own, { brokerConfigs: { '': { 'log.flush': 'os' } } })).flush
  t.same([flushOf({}), flushOf({ 'flush.messages': '1' })], ['os', 'always'])
})

t.test("a setting that cannot change is refused with RingMQ's name for it", async t => {
  const client = await openClient(t, await openBroker(t))
  for (
    const [name, broker, errorMessage] of [
      ['num.partitions', '', /use num_partitions in broker.yaml/],
      ['num_partitions', '', /set it in broker.yaml/],
      ['max.connections.per.ip', '', /RingMQ does not have this Kafka setting/],
      ['background.threads', '1', /RingMQ has no such setting/],
      ['log.retention.hours', '', /log.retention_ms.*log.retention.ms needs no restart/],
      ['message.max.bytes', '1', /--entity-default.*message_max_bytes/],
      ['retention.ms', '1', /its default is named log.retention.ms/],
      ['ringmq.delay', '', /has no default/],
      ['log.segment.bytes', '', /is 5, allowed: whole numbers from 65536/]
    ] as const
  ) {
    t.match(await setForBrokers(client, name, '5', broker), { errorCode: ErrorCode.INVALID_REQUEST, errorMessage })
  }
  t.match(await setForBrokers(client, 'cleanup.policy', 'delete', '1'), { errorCode: 0 }, 'it applies already')
})

t.test('ListConfigResources names topics and brokers', async t => {
  const client = await openClient(t, await openBroker(t))
  await createTopic(client, 'a')
  const list = async (...resourceTypes: number[]): Promise<unknown> => {
    const { errorCode, configResources } = await client.call(listConfigResources, 1, { resourceTypes })
    return [errorCode, ...configResources.map(({ resourceType, resourceName }) => `${resourceType} ${resourceName}`)]
  }
  t.strictSame(await list(), [0, '4 1', '8 1', '2 a'])
  t.strictSame(await list(topicType, topicType), [0, '2 a'])
  t.strictSame(await list(brokerType), [0, '4 1'])
  t.strictSame(await list(8, 16, 32), [0, '8 1'])
  t.strictSame(await list(topicType, 99), [ErrorCode.UNSUPPORTED_VERSION])
  t.match(
    await client.call(listConfigResources, 0, {}),
    { errorCode: 0, configResources: [] },
    'version 0 asks for client metrics alone'
  )
})

t.test('min.insync.replicas above the replica count is accepted, and writes succeed', async t => {
  const client = await openClient(t, await openBroker(t))
  await createTopic(client, 'orders', 1, { 'min.insync.replicas': '2' })
  t.match(await append(client, 'orders', 0, batchOf(['a'])), { errorCode: 0 })
})

t.test('compaction alone turns retention off, and its maximum lag closes segments', async t => {
  const settings = { 'retention.ms': '5', 'retention.bytes': '6', 'segment.ms': '100', 'max.compaction.lag.ms': '70' }
  const configOf = (policy: string) => partitionConfig(brokerConfig(), { ...settings, 'cleanup.policy': policy })
  t.match(configOf('delete'), { retentionMs: 5, segmentMs: 100, compaction: { isEnabled: false } })
  t.match(configOf('compact'), { retentionMs: -1, retentionBytes: -1, segmentMs: 70 })
  t.match(configOf('compact,delete'), { retentionMs: 5, retentionBytes: 6, segmentMs: 70 })
  t.strictSame(configOf('compact').compaction, {
    isEnabled: true,
    deletes: false,
    dirtyRatioMin: 0.5,
    lagMsMin: 0,
    lagMsMax: 70,
    deleteRetentionMs: 86_400_000
  })
})
