/**
 * The rights that Kafka's APIs need. Many requests fail after the check, or change nothing, so that the scene lasts for
 * all trials.
 */
import { Operation, PatternType, Permission, ResourceType } from '../../../src/protocol/domain/acl.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { batchOf } from '../../broker/requests.ts'
import { nowhere, timeoutMs, unknownId } from '../../system/kafka-clients/answers/probe.ts'
import { type Case, casesOf, type Facts } from './case.ts'
import type { Scene, Target } from './scene.ts'

/** Returns the listed topics with these partitions. */
export const topicsWith = <Partition>({ listed }: Pick<Facts, 'listed'>, ...partitions: Partition[]): Array<
  Target & { partitions: Partition[], partitionIndexes: number[] }
> => listed.map(topic => ({ ...topic, partitions, partitionIndexes: [0] }))

const names = ({ listed }: Facts): string[] => listed.map(({ name }) => name)
const has = (operations: number, operation: Operation): boolean => operations > 0 && (operations & 1 << operation) !== 0
const isNamed = (entries: ReadonlyArray<{ readonly name: string | null }>, name: string): boolean =>
  entries.some(entry => entry.name === name)

const newName = ({ inside }: Scene, trial: number): Target => ({
  name: `${inside.name}-new${trial}`,
  topicId: unknownId
})
/** Kafka's metadata may still list the topic that the last trial has deleted. */
const doomed = async (scene: Scene, trial: number): Promise<Target> =>
  await scene.topic(`${scene.inside.name}-doomed${trial % 2}`)

const metadataCases = [
  ...casesOf('metadata', {
    'by name': {
      needs: ['Topic Describe'],
      each: 'Topic',
      request: facts => ({ topics: names(facts).map(name => ({ name })), allowAutoTopicCreation: false })
    },
    'by id': {
      needs: ['Topic Describe'],
      each: 'Topic',
      versions: [12, Infinity],
      request: ({ listed }) => ({ topics: listed.map(({ topicId }) => ({ name: '', topicId })) })
    },
    'all topics': {
      needs: ['Topic Describe'],
      lists: 'Topic',
      request: ({ version }) => ({ topics: version === 0 ? [] : null }),
      shows: ({ topics }, name) => isNamed(topics, name)
    },
    'operations on a topic': {
      needs: ['Topic Describe', 'Topic Alter'],
      versions: [8, Infinity],
      request: ({ name }) => ({ topics: [{ name }], includeTopicAuthorizedOperations: true }),
      shows: ({ topics }) => has(topics[0]!.topicAuthorizedOperations, Operation.Alter)
    },
    'operations on the cluster': {
      needs: ['Cluster Describe', 'Cluster Create'],
      versions: [8, 10],
      request: () => ({ topics: [], includeClusterAuthorizedOperations: true }),
      shows: response => has(response.clusterAuthorizedOperations, Operation.Create)
    }
  }),
  ...casesOf('describeTopicPartitions', {
    'by name': {
      needs: ['Topic Describe'],
      each: 'Topic',
      request: facts => ({ topics: names(facts).map(name => ({ name })) })
    },
    'all topics, one page': {
      needs: ['Topic Describe'],
      lists: 'Topic',
      request: () => ({ topics: [], responsePartitionLimit: 2 }),
      shows: ({ topics, nextCursor }, name) => isNamed(topics, name) || nextCursor?.topicName === name
    }
  }),
  ...casesOf('describeCluster', {
    brokers: { needs: [], request: () => ({}) },
    operations: {
      needs: ['Cluster Describe', 'Cluster AlterConfigs'],
      request: () => ({ includeClusterAuthorizedOperations: true }),
      shows: response => has(response.clusterAuthorizedOperations, Operation.AlterConfigs)
    }
  })
]

const fetched = (
  facts: Facts
): Array<Target & { partitions: Array<{ index: number, fetchOffset: number, partitionMaxBytes: number }> }> =>
  topicsWith(facts, { index: 0, fetchOffset: 0, partitionMaxBytes: 1 })

const recordCases = [
  ...casesOf('fetch', {
    'without a session': {
      needs: ['Topic Read'],
      each: 'Topic',
      request: facts => ({ maxWaitMs: 0, minBytes: 0, topics: fetched(facts) })
    },
    'a new session': {
      needs: ['Topic Read'],
      each: 'Topic',
      versions: [12, 13],
      request: facts => ({ maxWaitMs: 0, minBytes: 0, sessionEpoch: 0, topics: fetched(facts) })
    }
  }),
  ...casesOf('produce', {
    records: {
      needs: ['Topic Write'],
      each: 'Topic',
      request: facts => ({ acks: -1, timeoutMs, topics: topicsWith(facts, { index: 0, records: batchOf(['one']) }) })
    },
    'in a transaction, to an unknown partition': {
      needs: ['TransactionalId Write', 'Topic Write'],
      each: 'Topic',
      request: facts => ({
        transactionalId: facts.name,
        acks: -1,
        timeoutMs,
        topics: topicsWith(facts, {
          index: 9,
          records: batchOf(['one'], { ...facts.producer, baseSequence: 0, attributes: 0x10 })
        })
      })
    }
  }),
  ...casesOf('listOffsets', {
    'the end': {
      needs: ['Topic Describe'],
      each: 'Topic',
      request: facts => ({ topics: topicsWith(facts, { index: 0, timestamp: -1 }) })
    }
  }),
  ...casesOf('offsetForLeaderEpoch', {
    'an unknown epoch': {
      needs: [['Topic Describe', 'Cluster ClusterAction']],
      each: 'Topic',
      request: facts => ({ topics: topicsWith(facts, { index: 0, leaderEpoch: 99 }) })
    }
  }),
  ...casesOf('deleteRecords', {
    none: {
      needs: ['Topic Delete'],
      each: 'Topic',
      request: facts => ({ timeoutMs, topics: topicsWith(facts, { index: 0, offset: 0 }) })
    }
  }),
  ...casesOf('describeProducers', {
    partitions: { needs: ['Topic Read'], each: 'Topic', request: facts => ({ topics: topicsWith(facts) }) }
  })
]

const stranger = ({ name }: Facts): { groupId: string, memberId: string, generationId: number } => ({
  groupId: name,
  memberId: 'stranger',
  generationId: 7
})
const offset = { index: 0, committedOffset: 1 }

const groupCases = [
  ...(['Group', 'TransactionalId'] as const).flatMap((type, keyType) =>
    casesOf('findCoordinator', {
      [`one ${type}`]: {
        needs: [`${type} Describe`],
        versions: [keyType, 3],
        request: ({ name }) => ({ keyType, key: name })
      },
      [`each ${type}`]: {
        needs: [`${type} Describe`],
        each: type,
        versions: [4, Infinity],
        request: facts => ({ keyType, coordinatorKeys: names(facts) })
      }
    })
  ),
  ...casesOf('joinGroup', {
    'an unknown member': {
      needs: ['Group Read'],
      request: facts => ({
        ...stranger(facts),
        sessionTimeoutMs: 10_000,
        protocolType: 'consumer',
        protocols: [{ name: 'range', metadata: new Uint8Array(0) }]
      })
    }
  }),
  ...casesOf('syncGroup', {
    'an unknown member': {
      needs: ['Group Read'],
      request: facts => ({ ...stranger(facts), protocolType: 'consumer', protocolName: 'range', assignments: [] })
    }
  }),
  ...casesOf('heartbeat', { 'an unknown member': { needs: ['Group Read'], request: stranger } }),
  ...casesOf('leaveGroup', {
    'an unknown member': {
      needs: ['Group Read'],
      request: facts => ({ ...stranger(facts), members: [stranger(facts)] })
    }
  }),
  ...casesOf('offsetCommit', {
    offsets: {
      needs: ['Group Read', 'Topic Read'],
      each: 'Topic',
      request: facts => ({ groupId: facts.name, memberId: '', topics: topicsWith(facts, offset) })
    }
  }),
  ...casesOf('offsetFetch', {
    'some topics': {
      needs: ['Group Describe', 'Topic Describe'],
      each: 'Topic',
      request: facts => {
        const group = { groupId: facts.name, topics: topicsWith(facts) }
        return { ...group, groups: [group] }
      }
    },
    'all topics': {
      needs: ['Group Describe', 'Topic Describe'],
      lists: 'Topic',
      versions: [2, 9],
      request: ({ name }) => ({ groupId: name, topics: null, groups: [{ groupId: name, topics: null }] }),
      shows: ({ topics, groups }, name) => isNamed(groups[0]?.topics ?? topics, name)
    },
    'all topics, with ids': {
      needs: ['Group Describe', 'Topic Describe'],
      versions: [10, Infinity],
      request: ({ name }) => ({ groups: [{ groupId: name, topics: null }] }),
      shows: ({ groups }) => groups[0]!.topics.length > 0
    },
    'several groups': {
      needs: ['Group Describe'],
      each: 'Group',
      versions: [8, Infinity],
      request: facts => ({ groups: names(facts).map(groupId => ({ groupId, topics: [] })) })
    }
  }),
  ...casesOf('offsetDelete', {
    'one that is not there': {
      needs: ['Group Delete', 'Topic Read'],
      each: 'Topic',
      request: facts => ({ groupId: facts.name, topics: topicsWith(facts, { index: 1 }) })
    }
  }),
  ...casesOf('describeGroups', {
    groups: { needs: ['Group Describe'], each: 'Group', request: facts => ({ groups: names(facts) }) },
    operations: {
      needs: ['Group Describe', 'Group Delete'],
      versions: [3, Infinity],
      request: ({ name }) => ({ groups: [name], includeAuthorizedOperations: true }),
      shows: ({ groups }) => has(groups[0]!.authorizedOperations, Operation.Delete)
    }
  }),
  ...casesOf('listGroups', {
    all: {
      needs: [['Group Describe', 'Cluster Describe']],
      lists: 'Group',
      request: () => ({}),
      shows: ({ groups }, name) => groups.some(({ groupId }) => groupId === name)
    }
  }),
  ...casesOf('deleteGroups', {
    'unknown ones': {
      needs: ['Group Delete'],
      each: 'Group',
      request: facts => ({ groupNames: names(facts).map(name => `${name}-unknown`) })
    }
  })
]

/** A producer that the coordinator does not know for this id. */
const impostor = ({ name, producer }: Facts): Facts['producer'] & { transactionalId: string } => ({
  transactionalId: name,
  producerId: producer.producerId + 1_000_000,
  producerEpoch: 0
})

const memberCases = [
  ...(['consumerGroupHeartbeat', 'shareGroupHeartbeat'] as const).flatMap(api =>
    casesOf(api, {
      'an unknown group': {
        needs: ['Group Read', 'Topic Describe'],
        request: ({ name }) => ({
          groupId: `${name}-unknown`,
          memberId: 'm',
          memberEpoch: 1,
          subscribedTopicNames: [name]
        })
      }
    })
  ),
  ...(['consumerGroupDescribe', 'shareGroupDescribe'] as const).flatMap(api =>
    casesOf(api, {
      groups: { needs: ['Group Describe'], each: 'Group', request: facts => ({ groupIds: names(facts) }) }
    })
  )
]

/**
 * The request names a partition that does not exist, so it needs no member and no records. It has no unknown topic id,
 * for which a Kafka with ACLs fails the whole request with UNKNOWN_SERVER_ERROR.
 */
const shareRequest = (facts: Facts, shareSessionEpoch: number, acknowledges = false) => ({
  groupId: facts.name,
  memberId: 'm',
  shareSessionEpoch,
  maxWaitMs: 0,
  maxRecords: 1,
  topics: topicsWith(
    { listed: facts.listed.filter(({ topicId }) => topicId !== unknownId) },
    { index: 9, acknowledgementBatches: acknowledges ? [{ firstOffset: 0, lastOffset: 0, acknowledgeTypes: [1] }] : [] }
  )
})

/** Kafka takes acknowledgements only in a share session, but on any connection. */
async function withShareSession ({ admin, inside }: Scene): Promise<Target> {
  const request = { groupId: inside.name, memberId: 'm', shareSessionEpoch: 0, maxWaitMs: 0, maxRecords: 1, topics: [] }
  await admin.call(apis.shareFetch, 2, request)
  return inside
}

const shareOffsets = (facts: Pick<Facts, 'name' | 'listed'>) => ({
  groupId: `${facts.name}-shared`,
  topics: topicsWith(facts, { index: 0, startOffset: 0 })
})

async function withShareOffsets ({ admin, inside, outside }: Scene): Promise<Target> {
  await admin.call(apis.alterShareGroupOffsets, 0, shareOffsets({ ...inside, listed: [inside, outside] }))
  return inside
}

const consumes = { needs: ['Group Read', 'Topic Read'], each: 'Topic' } as const

const shareCases = [
  ...casesOf('shareFetch', { 'a new session': { ...consumes, request: facts => shareRequest(facts, 0) } }),
  ...casesOf('shareAcknowledge', {
    'a record': { ...consumes, prepare: withShareSession, request: facts => shareRequest(facts, 1, true) }
  }),
  ...casesOf('alterShareGroupOffsets', { 'a reset': { ...consumes, request: shareOffsets } }),
  ...casesOf('describeShareGroupOffsets', {
    'by name': {
      needs: ['Group Describe', 'Topic Describe'],
      each: 'Topic',
      request: facts => ({ groups: [{ groupId: `${facts.name}-shared`, topics: topicsWith(facts, 0) }] })
    },
    'all topics': {
      needs: ['Group Describe', 'Topic Describe'],
      lists: 'Topic',
      prepare: withShareOffsets,
      request: ({ name }) => ({ groups: [{ groupId: `${name}-shared` }] }),
      shows: ({ groups }, name) => isNamed(groups[0]!.topics, name)
    }
  }),
  ...casesOf('deleteShareGroupOffsets', {
    topics: { needs: ['Group Delete', 'Topic Read'], each: 'Topic', prepare: withShareOffsets, request: shareOffsets }
  })
]

const transactionCases = [
  ...casesOf('initProducerId', {
    idempotent: {
      needs: [['Cluster IdempotentWrite', 'Topic Write', 'Tube Write']],
      request: () => ({ transactionalId: null, transactionTimeoutMs: 0 })
    },
    transactional: {
      reconnects: true,
      needs: ['TransactionalId Write'],
      request: ({ name }) => ({ transactionalId: `${name}-other`, transactionTimeoutMs: 10_000 })
    }
  }),
  ...casesOf('addPartitionsToTxn', {
    'as a client': {
      reconnects: true,
      needs: ['TransactionalId Write', 'Topic Write'],
      each: 'Topic',
      versions: [0, 3],
      request: facts => ({ transactionalId: facts.name, ...facts.producer, topics: topicsWith(facts, 1) })
    },
    'as a broker': {
      reconnects: true,
      needs: ['Cluster ClusterAction'],
      versions: [4, Infinity],
      request: facts => ({
        transactions: [{ transactionalId: facts.name, ...facts.producer, topics: topicsWith(facts, 1) }]
      })
    }
  }),
  ...casesOf('addOffsetsToTxn', {
    'another producer': {
      needs: ['TransactionalId Write', 'Group Read'],
      request: facts => ({ ...impostor(facts), groupId: facts.name })
    }
  }),
  ...casesOf('txnOffsetCommit', {
    'another producer': {
      needs: ['TransactionalId Write', 'Group Read', 'Topic Read'],
      each: 'Topic',
      request: facts => ({ ...impostor(facts), groupId: facts.name, topics: topicsWith(facts, offset) })
    }
  }),
  ...casesOf('endTxn', {
    'another producer': {
      needs: ['TransactionalId Write'],
      request: facts => ({ ...impostor(facts), committed: false })
    }
  }),
  ...casesOf('writeTxnMarkers', {
    'an unknown partition': {
      needs: [['Cluster Alter', 'Cluster ClusterAction']],
      request: ({ name, producer }) => ({
        markers: [{ ...producer, committed: false, coordinatorEpoch: 0, topics: [{ name, partitionIndexes: [9] }] }]
      })
    }
  }),
  ...casesOf('describeTransactions', {
    'open ones': {
      needs: ['TransactionalId Describe'],
      each: 'TransactionalId',
      request: facts => ({ transactionalIds: names(facts) })
    },
    'their topics': {
      needs: ['TransactionalId Describe', 'Topic Describe'],
      lists: 'Topic',
      request: ({ name }) => ({ transactionalIds: [name] }),
      shows: ({ transactions }, name) => isNamed(transactions[0]!.topics, name)
    }
  }),
  ...casesOf('listTransactions', {
    'open ones': {
      needs: ['TransactionalId Describe'],
      lists: 'TransactionalId',
      request: () => ({ statesFilter: ['Ongoing'], producerIdsFilter: [] }),
      shows: ({ transactions }, name) => transactions.some(({ transactionalId }) => transactionalId === name)
    }
  })
]

const configCases = ([['Topic', 2], ['Group', 32], ['Cluster', 4], ['Cluster', 8], ['Cluster', 16]] as const).flatMap(
  ([type, resourceType]) => {
    const each = type === 'Cluster' ? {} : { each: type }
    const resources = (facts: Facts): Array<{ resourceType: number, resourceName: string, configs: [] }> =>
      (type === 'Cluster' ? [String(facts.nodeId)] : names(facts)).map(resourceName => ({
        resourceType,
        resourceName,
        configurationKeys: [nowhere],
        configs: []
      }))
    const title = `resource type ${resourceType}`
    const alter = {
      needs: [`${type} AlterConfigs` as const],
      ...each,
      request: (facts: Facts) => ({ resources: resources(facts), validateOnly: true })
    }
    return [
      ...casesOf('describeConfigs', {
        [title]: { needs: [`${type} DescribeConfigs`], ...each, request: facts => ({ resources: resources(facts) }) }
      }),
      ...resourceType === 8 ? [] : casesOf('alterConfigs', { [title]: alter }),
      ...casesOf('incrementalAlterConfigs', { [title]: alter })
    ]
  }
)

const nobodysAcl = {
  resourceType: ResourceType.Topic,
  resourceName: nowhere,
  patternType: PatternType.Literal,
  principal: 'User:nobody',
  host: '*',
  operation: Operation.Read,
  permissionType: Permission.Allow
}
const quotaEntity = [{ entityType: 'user', entityName: 'nobody' }]

const clusterCases = [
  ...casesOf('listConfigResources', {
    'client metrics': { needs: ['Cluster DescribeConfigs'], request: () => ({ resourceTypes: [16] }) }
  }),
  ...casesOf('alterReplicaLogDirs', {
    'an unknown folder': {
      needs: ['Cluster Alter'],
      request: facts => ({ dirs: [{ path: '/nowhere', topics: topicsWith(facts, 1) }] })
    }
  }),
  ...casesOf('describeLogDirs', {
    'a partition': {
      needs: ['Cluster Describe'],
      request: facts => ({ topics: topicsWith(facts, 1) }),
      shows: ({ results }) => results.length > 0
    }
  }),
  ...casesOf('describeQuorum', {
    'of a topic': { needs: ['Cluster Describe'], request: facts => ({ topics: topicsWith(facts, { index: 0 }) }) }
  }),
  ...casesOf('listPartitionReassignments', {
    'of a topic': { needs: ['Cluster Describe'], request: facts => ({ topics: topicsWith(facts) }) }
  }),
  ...casesOf('alterPartitionReassignments', {
    'none to call off': {
      needs: ['Cluster Alter'],
      request: facts => ({ topics: topicsWith(facts, { index: 0, replicas: null }) })
    }
  }),
  ...casesOf('electLeaders', {
    'the leader': { needs: ['Cluster Alter'], request: facts => ({ topics: topicsWith(facts, 0) }) }
  }),
  ...casesOf('updateFeatures', {
    'an unknown one': {
      needs: ['Cluster Alter'],
      request: () => ({ features: [{ name: nowhere, maxVersionLevel: 1 }] })
    }
  }),
  ...casesOf('unregisterBroker', { 'an unknown one': { needs: ['Cluster Alter'], request: () => ({ brokerId: 99 }) } }),
  ...casesOf('createAcls', { one: { needs: ['Cluster Alter'], request: () => ({ creations: [nobodysAcl] }) } }),
  ...casesOf('describeAcls', { one: { needs: ['Cluster Describe'], request: () => nobodysAcl } }),
  ...casesOf('deleteAcls', { one: { needs: ['Cluster Alter'], request: () => ({ filters: [nobodysAcl] }) } }),
  ...casesOf('describeUserScramCredentials', {
    'an unknown user': { needs: ['Cluster Describe'], request: () => ({ users: [{ name: 'nobody' }] }) }
  }),
  ...casesOf('alterUserScramCredentials', {
    'an unknown user': {
      needs: ['Cluster Alter'],
      request: () => ({ deletions: [{ name: 'nobody', mechanism: 1 }], upsertions: [] })
    }
  }),
  ...casesOf('describeClientQuotas', {
    all: { needs: ['Cluster DescribeConfigs'], request: () => ({ components: [], strict: false }) }
  }),
  ...casesOf('alterClientQuotas', {
    one: {
      needs: ['Cluster AlterConfigs'],
      request: () => ({
        entries: [{ entity: quotaEntity, ops: [{ key: 'producer_byte_rate', value: 1000, remove: false }] }],
        validateOnly: true
      })
    }
  })
]

const creations = (facts: Facts): Array<{ name: string, numPartitions: number, replicationFactor: number }> =>
  names(facts).map(name => ({ name: `${name}-new`, numPartitions: 1, replicationFactor: 1 }))

/** These come last, because they change which topics there are. */
const topicCases = [
  ...casesOf('createTopics', {
    topics: {
      needs: [['Topic Create', 'Cluster Create']],
      each: 'Topic',
      request: facts => ({ topics: creations(facts), validateOnly: true })
    },
    'the settings of a new topic': {
      needs: [['Topic Create', 'Cluster Create'], 'Topic DescribeConfigs'],
      versions: [5, Infinity],
      request: facts => ({ topics: creations(facts), validateOnly: true }),
      shows: ({ topics }) => (topics[0]!.configs?.length ?? 0) > 0
    }
  }),
  ...casesOf('createPartitions', {
    more: {
      needs: ['Topic Alter'],
      each: 'Topic',
      request: facts => ({ topics: names(facts).map(name => ({ name, count: 3 })), timeoutMs, validateOnly: true })
    }
  }),
  ...casesOf('deleteTopics', {
    'by name': {
      needs: [['Topic Delete', 'Cluster Delete'], ['Topic Describe', 'Cluster Delete']],
      versions: [5, Infinity],
      prepare: doomed,
      request: ({ name }) => ({ topicNames: [name], topics: [{ name }], timeoutMs })
    },
    'by id': {
      needs: [['Topic Delete', 'Cluster Delete']],
      versions: [6, Infinity],
      prepare: doomed,
      request: ({ topicId }) => ({ topics: [{ name: null, topicId }], timeoutMs })
    },
    'unknown ones': {
      needs: [['Topic Describe', 'Cluster Delete']],
      each: 'Topic',
      request: facts => {
        const topicNames = names(facts).map(name => `${name}-unknown`)
        return { topicNames, topics: topicNames.map(name => ({ name })), timeoutMs }
      }
    }
  }),
  ...casesOf('metadata', {
    'a topic that is made': {
      needs: ['Topic Describe', ['Topic Create', 'Cluster Create']],
      versions: [12, 12],
      prepare: newName,
      request: ({ name }) => ({ topics: [{ name }] })
    }
  })
]

export const kafkaCases: readonly Case[] = [
  ...metadataCases,
  ...recordCases,
  ...groupCases,
  ...memberCases,
  ...shareCases,
  ...transactionCases,
  ...configCases,
  ...clusterCases,
  ...topicCases
]
