/** @platformatic/kafka as an oracle for the flexible versions: we read its requests, it reads our responses. */
import * as platformatic from '@platformatic/kafka'
import t from 'tap'
import type { AnyApi } from '../../src/protocol/api.ts'
import { apis, type ApiName } from '../../src/protocol/apis.ts'
import { readRequest } from '../../src/protocol/frame.ts'
import { Reader } from '../../src/protocol/reader.ts'
import type { AnyField, Fields } from '../../src/protocol/schema.ts'
import { missingLeaves, responseSample } from './oracle.ts'
import { type Message, plain, readBack, versionsOf } from './values.ts'

interface ClientApi {
  createRequest(...args: unknown[]): { readonly buffer: Buffer }
  parseResponse(correlationId: number, apiKey: number, apiVersion: number, reader: platformatic.Reader): unknown
}

function clientApi (name: string, version: number): ClientApi | undefined {
  // What it calls version 0 of this API is version 1 on the wire.
  if (name === 'describeClientQuotas') version--
  return (platformatic as unknown as Record<string, ClientApi>)[`${name}V${version}`]
}

const bytes = Buffer.from([1, 2, 3])
const dashed = '00112233-4455-6677-8899-aabbccddeeff'
const topicId = dashed.replaceAll('-', '')
const groupId = 'group'
const memberId = 'member'
const groupInstanceId = 'instance'
const identity = { transactionalId: 'tx', producerId: 5, producerEpoch: 6 }
const partitions = [{
  partition: 1,
  currentLeaderEpoch: 8,
  fetchOffset: 99n,
  lastFetchedEpoch: 7,
  partitionMaxBytes: 2000
}]
const fetched = [{
  index: 1,
  currentLeaderEpoch: 8,
  fetchOffset: 99,
  lastFetchedEpoch: 7,
  logStartOffset: -1,
  partitionMaxBytes: 2000,
  replicaDirectoryId: '0'.repeat(32),
  highWatermark: Number.MAX_SAFE_INTEGER
}]
const fetchHead = [100, 2, 3000, 1, 5, 6]
const fetchedHead = {
  maxWaitMs: 100,
  minBytes: 2,
  maxBytes: 3000,
  isolationLevel: 1,
  sessionId: 5,
  sessionEpoch: 6,
  forgottenTopics: [],
  rackId: 'rack'
}

/** The input of the client, and the request that should arrive. */
const requests: ReadonlyArray<
  { name: ApiName, versions: readonly [number, number], ask: readonly unknown[], expect: Message }
> = [
  {
    name: 'apiVersions',
    versions: [3, 4],
    ask: ['soft', '1.0'],
    expect: { clientSoftwareName: 'soft', clientSoftwareVersion: '1.0' }
  },
  // Not 11: it writes a field there that this version does not have.
  {
    name: 'metadata',
    versions: [9, 10],
    ask: [['a', 'é'], false, true],
    expect: {
      topics: [{ name: 'a' }, { name: 'é' }],
      allowAutoTopicCreation: false,
      includeTopicAuthorizedOperations: true
    }
  },
  {
    name: 'metadata',
    versions: [12, 12],
    ask: [['a', 'é'], false, true],
    expect: {
      topics: [{ name: 'a' }, { name: 'é' }],
      allowAutoTopicCreation: false,
      includeTopicAuthorizedOperations: true
    }
  },
  {
    name: 'metadata',
    versions: [9, 10],
    ask: [null, true, false],
    expect: { topics: null, allowAutoTopicCreation: true }
  },
  {
    name: 'metadata',
    versions: [12, 12],
    ask: [null, true, false],
    expect: { topics: null, allowAutoTopicCreation: true }
  },
  {
    name: 'fetch',
    versions: [12, 12],
    ask: [...fetchHead, [{ topicId: 'orders', partitions }], [], 'rack'],
    expect: { ...fetchedHead, replicaId: -1, topics: [{ name: 'orders', partitions: fetched }] }
  },
  {
    name: 'fetch',
    versions: [13, 17],
    ask: [...fetchHead, [{ topicId: dashed, partitions }], [], 'rack'],
    expect: { ...fetchedHead, replicaId: -1, topics: [{ topicId, partitions: fetched }] }
  },
  {
    name: 'listOffsets',
    versions: [5, 9],
    ask: [-1, 1, [{ name: 'orders', partitions: [{ partitionIndex: 2, currentLeaderEpoch: 4, timestamp: -3n }] }]],
    expect: {
      replicaId: -1,
      isolationLevel: 1,
      topics: [{ name: 'orders', partitions: [{ index: 2, currentLeaderEpoch: 4, timestamp: -3 }] }]
    }
  },
  {
    name: 'findCoordinator',
    versions: [4, 6],
    ask: [1, ['a', 'b']],
    expect: { keyType: 1, coordinatorKeys: ['a', 'b'] }
  },
  {
    name: 'joinGroup',
    versions: [6, 9],
    ask: [groupId, 1, 2, memberId, groupInstanceId, 'consumer', [{ name: 'p', metadata: bytes }], 'why'],
    expect: {
      groupId,
      sessionTimeoutMs: 1,
      rebalanceTimeoutMs: 2,
      memberId,
      groupInstanceId,
      protocolType: 'consumer',
      protocols: [{ name: 'p', metadata: bytes }],
      reason: 'why'
    }
  },
  {
    name: 'syncGroup',
    versions: [4, 5],
    ask: [groupId, 7, memberId, null, 'consumer', 'p', [{ memberId, assignment: bytes }]],
    expect: {
      groupId,
      generationId: 7,
      memberId,
      groupInstanceId: null,
      protocolType: 'consumer',
      protocolName: 'p',
      assignments: [{ memberId, assignment: bytes }]
    }
  },
  {
    name: 'heartbeat',
    versions: [4, 4],
    ask: [groupId, 7, memberId, groupInstanceId],
    expect: { groupId, generationId: 7, memberId, groupInstanceId }
  },
  {
    name: 'leaveGroup',
    versions: [4, 5],
    ask: [groupId, [{ memberId, groupInstanceId: null, reason: 'why' }]],
    expect: { groupId, members: [{ memberId, groupInstanceId: null, reason: 'why' }] }
  },
  {
    name: 'offsetCommit',
    versions: [8, 9],
    ask: [groupId, 7, memberId, null, [{
      name: 'orders',
      partitions: [{
        partitionIndex: 2,
        committedOffset: 12345678901n,
        committedLeaderEpoch: 4,
        committedMetadata: null
      }]
    }]],
    expect: {
      groupId,
      generationIdOrMemberEpoch: 7,
      memberId,
      groupInstanceId: null,
      topics: [{
        name: 'orders',
        partitions: [{ index: 2, committedOffset: 12345678901, committedLeaderEpoch: 4, committedMetadata: null }]
      }]
    }
  },
  {
    name: 'offsetFetch',
    versions: [8, 9],
    ask: [[{ groupId, memberId, memberEpoch: 3, topics: [{ name: 'orders', partitionIndexes: [0, 1] }] }], true],
    expect: {
      groups: [{ groupId, memberId, memberEpoch: 3, topics: [{ name: 'orders', partitionIndexes: [0, 1] }] }],
      requireStable: true
    }
  },
  {
    name: 'offsetForLeaderEpoch',
    versions: [4, 4],
    ask: [-1, [{ name: 'orders', partitions: [{ partitionIndex: 2, currentLeaderEpoch: 4, leaderEpoch: 3 }] }]],
    expect: {
      replicaId: -1,
      topics: [{ name: 'orders', partitions: [{ index: 2, currentLeaderEpoch: 4, leaderEpoch: 3 }] }]
    }
  },
  {
    name: 'initProducerId',
    versions: [3, 5],
    ask: [null, 4, 5n, 6],
    expect: { transactionalId: null, transactionTimeoutMs: 4, producerId: 5, producerEpoch: 6 }
  },
  {
    name: 'addPartitionsToTxn',
    versions: [3, 3],
    ask: [[{
      transactionalId: 'tx',
      producerId: 5n,
      producerEpoch: 6,
      topics: [{ name: 'orders', partitions: [1, 2] }]
    }]],
    expect: { ...identity, topics: [{ name: 'orders', partitions: [1, 2] }] }
  },
  {
    name: 'addPartitionsToTxn',
    versions: [4, 5],
    ask: [[{
      transactionalId: 'tx',
      producerId: 5n,
      producerEpoch: 6,
      verifyOnly: true,
      topics: [{ name: 'orders', partitions: [1, 2] }]
    }]],
    expect: { transactions: [{ ...identity, verifyOnly: true, topics: [{ name: 'orders', partitions: [1, 2] }] }] }
  },
  { name: 'addOffsetsToTxn', versions: [3, 4], ask: ['tx', 5n, 6, groupId], expect: { ...identity, groupId } },
  { name: 'endTxn', versions: [3, 4], ask: ['tx', 5n, 6, true], expect: { ...identity, committed: true } },
  {
    name: 'txnOffsetCommit',
    versions: [3, 4],
    ask: ['tx', groupId, 5n, 6, 7, memberId, groupInstanceId, [{
      name: 'orders',
      partitions: [{
        partitionIndex: 2,
        committedOffset: 12345678901n,
        committedLeaderEpoch: 4,
        committedMetadata: null
      }]
    }]],
    expect: {
      ...identity,
      groupId,
      generationIdOrMemberEpoch: 7,
      memberId,
      groupInstanceId,
      topics: [{
        name: 'orders',
        partitions: [{ index: 2, committedOffset: 12345678901, committedLeaderEpoch: 4, committedMetadata: null }]
      }]
    }
  },
  { name: 'describeTransactions', versions: [0, 0], ask: [['a', 'b']], expect: { transactionalIds: ['a', 'b'] } },
  {
    name: 'listTransactions',
    versions: [0, 0],
    ask: [['Ongoing'], [5n]],
    expect: { statesFilter: ['Ongoing'], producerIdsFilter: [5] }
  },
  {
    name: 'listTransactions',
    versions: [1, 1],
    ask: [['Ongoing'], [5n], 9n],
    expect: { statesFilter: ['Ongoing'], producerIdsFilter: [5], durationFilterMs: 9 }
  },
  {
    name: 'createTopics',
    versions: [7, 7],
    ask: [
      [{
        name: 'new',
        numPartitions: 4,
        replicationFactor: 2,
        assignments: [{ partitionIndex: 0, brokerIds: [1, 2] }],
        configs: [{ name: 'k', value: 'v' }]
      }],
      9,
      true
    ],
    expect: {
      topics: [{
        name: 'new',
        numPartitions: 4,
        replicationFactor: 2,
        assignments: [{ partitionIndex: 0, brokerIds: [1, 2] }],
        configs: [{ name: 'k', value: 'v' }]
      }],
      timeoutMs: 9,
      validateOnly: true
    }
  },
  {
    name: 'deleteTopics',
    versions: [6, 6],
    ask: [[{ name: 'a', topicId: null }, { name: null, topicId: dashed }], 8],
    expect: { topics: [{ name: 'a' }, { name: null, topicId }], timeoutMs: 8 }
  },
  {
    name: 'describeConfigs',
    versions: [3, 4],
    ask: [
      [
        { resourceType: 2, resourceName: 'orders', configurationKeys: ['a'] },
        { resourceType: 4, resourceName: '1', configurationKeys: null }
      ],
      true,
      true
    ],
    expect: {
      resources: [
        { resourceType: 2, resourceName: 'orders', configurationKeys: ['a'] },
        { resourceType: 4, resourceName: '1', configurationKeys: null }
      ],
      includeSynonyms: true,
      includeDocumentation: true
    }
  },
  {
    name: 'describeCluster',
    versions: [1, 1],
    ask: [true, 2],
    expect: { includeClusterAuthorizedOperations: true, endpointType: 2 }
  },
  {
    name: 'describeGroups',
    versions: [5, 5],
    ask: [['a', 'b'], true],
    expect: { groups: ['a', 'b'], includeAuthorizedOperations: true }
  },
  {
    name: 'listGroups',
    versions: [5, 5],
    ask: [['STABLE'], ['CLASSIC']],
    expect: { statesFilter: ['STABLE'], typesFilter: ['CLASSIC'] }
  },
  { name: 'deleteGroups', versions: [2, 2], ask: [['a']], expect: { groupNames: ['a'] } },
  {
    name: 'deleteRecords',
    versions: [2, 2],
    ask: [[{ name: 'orders', partitions: [{ partitionIndex: 3, offset: -1n }] }], 5],
    expect: { topics: [{ name: 'orders', partitions: [{ index: 3, offset: -1 }] }], timeoutMs: 5 }
  },
  {
    name: 'createPartitions',
    versions: [1, 3],
    ask: [[{ name: 'a', count: 3, assignments: [{ brokerIds: [1] }] }], 5, true],
    expect: { topics: [{ name: 'a', count: 3, assignments: [{ brokerIds: [1] }] }], timeoutMs: 5, validateOnly: true }
  },
  {
    name: 'alterConfigs',
    versions: [2, 2],
    ask: [[{ resourceType: 2, resourceName: 'orders', configs: [{ name: 'k', value: null }] }], true],
    expect: {
      resources: [{ resourceType: 2, resourceName: 'orders', configs: [{ name: 'k', value: null }] }],
      validateOnly: true
    }
  },
  {
    name: 'incrementalAlterConfigs',
    versions: [1, 1],
    ask: [
      [{ resourceType: 2, resourceName: 'orders', configs: [{ name: 'k', configOperation: 2, value: 'v' }] }],
      false
    ],
    expect: {
      resources: [{
        resourceType: 2,
        resourceName: 'orders',
        configs: [{ name: 'k', configOperation: 2, value: 'v' }]
      }],
      validateOnly: false
    }
  },
  {
    name: 'describeTopicPartitions',
    versions: [0, 0],
    ask: [[{ name: 'a' }], 10, { topicName: 'a', partitionIndex: 3 }],
    expect: { topics: [{ name: 'a' }], responsePartitionLimit: 10, cursor: { topicName: 'a', partitionIndex: 3 } }
  },
  {
    name: 'describeTopicPartitions',
    versions: [0, 0],
    ask: [[], 10, undefined],
    expect: { topics: [], responsePartitionLimit: 10, cursor: null }
  },
  {
    name: 'listPartitionReassignments',
    versions: [0, 0],
    ask: [5, [{ name: 'a', partitionIndexes: [1, 2] }]],
    expect: { timeoutMs: 5, topics: [{ name: 'a', partitionIndexes: [1, 2] }] }
  },
  {
    name: 'alterPartitionReassignments',
    versions: [0, 0],
    ask: [5, true, [{
      name: 'a',
      partitions: [{ partitionIndex: 1, replicas: [2, 3] }, { partitionIndex: 2, replicas: null }]
    }]],
    expect: {
      timeoutMs: 5,
      topics: [{ name: 'a', partitions: [{ index: 1, replicas: [2, 3] }, { index: 2, replicas: null }] }]
    }
  },
  {
    name: 'alterPartitionReassignments',
    versions: [1, 1],
    ask: [5, false, [{ name: 'a', partitions: [{ partitionIndex: 1, replicas: [2, 3] }] }]],
    expect: {
      timeoutMs: 5,
      allowReplicationFactorChange: false,
      topics: [{ name: 'a', partitions: [{ index: 1, replicas: [2, 3] }] }]
    }
  },
  {
    name: 'describeQuorum',
    versions: [2, 2],
    ask: [[{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]],
    expect: { topics: [{ name: '__cluster_metadata', partitions: [{ index: 0 }] }] }
  },
  {
    name: 'updateFeatures',
    versions: [1, 1],
    ask: [5, [{ feature: 'f', maxVersionLevel: 2, upgradeType: 3 }], true],
    expect: {
      timeoutMs: 5,
      features: [{ name: 'f', maxVersionLevel: 2, allowDowngrade: false, upgradeType: 3 }],
      validateOnly: true
    }
  }
]

t.test('its requests', t => {
  for (const { name, versions, ask, expect } of requests) {
    for (let version = versions[0]; version <= versions[1]; version++) {
      const { buffer } = clientApi(name, version)!.createRequest(...ask)
      const codec = (apis[name] as AnyApi).codec(version)!
      const fields: Fields = apis[name].request
      t.strictSame(
        plain(readRequest(new Reader(buffer), codec)),
        plain(readBack(fields, version, expect)),
        `${name} ${version}`
      )
    }
  }
  t.end()
})

t.test('its produce requests', t => {
  for (let version = 7; version <= 11; version++) {
    const { buffer } = clientApi('produce', version)!.createRequest(-1, 30, [{
      topic: 'orders',
      partition: 4,
      key: Buffer.from('k'),
      value: Buffer.from('v')
    }], {})
    const { topics, ...rest } = readRequest(new Reader(buffer), apis.produce.codec(version)!)
    t.strictSame(rest, { transactionalId: null, acks: -1, timeoutMs: 30, countsDuplicates: false })
    t.equal(topics[0]!.name, 'orders')
    const { index, records } = topics[0]!.partitions[0]!
    t.equal(index, 4)
    t.equal(records![16], 2, 'a record batch of version 2')
    t.equal(Buffer.from(records!).readInt32BE(8), records!.length - 12, 'and nothing else')
  }
  t.end()
})

/**
 * Where it differs from Kafka: two fields are swapped; fields are read that came with version 3; a field of version 1
 * is not read; an error message is read that the response does not have; a list of topics is read as a string.
 */
const wrong = new Set([
  'offsetForLeaderEpoch 4',
  'describeConfigs 2',
  'alterPartitionReassignments 1',
  'listTransactions 2',
  'consumerGroupDescribe 0'
])

/**
 * It throws on error codes and texts, and opens records: those stay empty here. So do tagged fields: it takes their
 * count for a length in zigzag, and loses its place after a section that is not empty. It ends reading Metadata before
 * the cluster's operations.
 */
function quiet (name: string, value: unknown, field: AnyField): unknown {
  if (field.tag !== undefined || name === 'clusterAuthorizedOperations') return undefined
  if (/errorCode/i.test(name)) return 0
  if (/errorMessage/i.test(name) || name === 'message' || name === 'records') return null
  return value
}

t.test('it reads our responses', t => {
  let read = 0
  for (const api of Object.values<AnyApi>(apis)) {
    for (const version of versionsOf(api)) {
      const client = clientApi(api.name, version)
      if (client === undefined || wrong.has(`${api.name} ${version}`)) continue
      const { message, bytes } = responseSample(api, version, quiet)
      const decoded = client.parseResponse(1, api.key, version, platformatic.Reader.from(bytes))
      t.strictSame(missingLeaves(message, decoded), [], `${api.name} ${version}`)
      read++
    }
  }
  t.ok(read > 40, `${read} responses`)
  t.end()
})
