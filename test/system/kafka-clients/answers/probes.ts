/**
 * What Kafka and RingMQ are both asked: each API that RingMQ offers, in each version, with good and with bad input. In
 * the order of this table; a question is asked in all versions before the next one. What it names must suit that: a
 * topic that is made is made once a version.
 */
import type { RequestToWrite } from '../../../../src/protocol/api.ts'
import type { Apis } from '../../../../src/protocol/apis.ts'
import { batchOf } from '../../../broker/requests.ts'
import { memberProbes } from './member-probes.ts'
import { type Requested, bytes, type Facts, forever, nowhere, of, type Probe, timeoutMs, unknownId } from './probe.ts'
import { shareProbes } from './share-probes.ts'
import { transactionProbes } from './transaction-probes.ts'

const group = ({ topic, version }: Facts): string => `${topic}-group-${version}`
const member = (facts: Facts): string => facts.kept.get(group(facts)) ?? 'nobody'
const produced = (
  { topic, topicId }: Facts,
  records: Uint8Array,
  index = 0
): RequestToWrite<Apis['produce']>['topics'] => [{ name: topic, topicId, partitions: [{ index, records }] }]
const broken = (batch: Uint8Array): Uint8Array => {
  batch[batch.length - 1]! ^= 1
  return batch
}

const topicProbes: readonly Probe[] = [
  ...of('apiVersions', {
    'a plain one': () => ({ clientSoftwareName: 'answers', clientSoftwareVersion: '1' }),
    'without a name': [() => ({}), { versions: [3, Infinity] }],
    'a name with a space': [() => ({ clientSoftwareName: 'a b', clientSoftwareVersion: '1' }), {
      versions: [3, Infinity]
    }]
  }),
  ...of('metadata', {
    'one topic': ({ topic }) => ({ topics: [{ name: topic }], allowAutoTopicCreation: false }),
    'no topic': [() => ({ topics: [] }), { versions: [1, Infinity] }],
    'all topics': ({ version }) => ({ topics: version === 0 ? [] : null }),
    'an unknown topic': [() => ({ topics: [{ name: nowhere }], allowAutoTopicCreation: false }), {
      versions: [4, Infinity]
    }],
    'a topic that is made': ({ topic, version }) => ({ topics: [{ name: `${topic}-auto-${version}` }] }),
    'an empty name': () => ({ topics: [{ name: '' }] }),
    'a bad name': () => ({ topics: [{ name: 'a/b' }] }),
    'a topic twice': ({ topic }) => ({ topics: [{ name: topic }, { name: topic }] }),
    'by id': [({ topicId }) => ({ topics: [{ name: null, topicId }] }), { versions: [12, Infinity] }],
    'by id, with an empty name': [({ topicId }) => ({ topics: [{ name: '', topicId }] }), { versions: [12, Infinity] }],
    'an unknown id': [() => ({ topics: [{ name: null, topicId: unknownId }] }), { versions: [12, Infinity] }],
    'id and name': [({ topic, topicId }) => ({ topics: [{ name: topic, topicId }] }), { versions: [12, Infinity] }],
    'authorized operations': [
      ({ topic }) => ({
        topics: [{ name: topic }],
        includeClusterAuthorizedOperations: true,
        includeTopicAuthorizedOperations: true
      }),
      { versions: [8, Infinity] }
    ]
  }),
  ...of('describeTopicPartitions', {
    'one topic': ({ topic }) => ({ topics: [{ name: topic }], cursor: null }),
    'an unknown name': () => ({ topics: [{ name: nowhere }], cursor: null }),
    'one partition at a time': ({ topic }) => ({ topics: [{ name: topic }], responsePartitionLimit: 1, cursor: null }),
    'from a cursor': ({ topic }) => ({ topics: [{ name: topic }], cursor: { topicName: topic, partitionIndex: 1 } }),
    'a cursor below 0': ({ topic }) => ({ topics: [{ name: topic }], cursor: { topicName: topic, partitionIndex: -1 } })
  }),
  ...of('describeCluster', {
    'the brokers': () => ({}),
    'with authorized operations': () => ({ includeClusterAuthorizedOperations: true }),
    'the controllers': [() => ({ endpointType: 2 }), { versions: [1, Infinity] }],
    'another type': [() => ({ endpointType: 7 }), { versions: [1, Infinity] }]
  }),
  ...of('createTopics', {
    'a topic': ({ topic, version }) => ({
      topics: [{ name: `${topic}-made-${version}`, numPartitions: 2, replicationFactor: 1 }],
      timeoutMs
    }),
    'with defaults': [
      ({ topic, version }) => ({
        topics: [{ name: `${topic}-defaults-${version}`, numPartitions: -1, replicationFactor: -1 }],
        timeoutMs
      }),
      { versions: [4, Infinity] }
    ],
    'only to see whether it could be': ({ topic }) => ({
      topics: [{ name: `${topic}-not-made`, numPartitions: 1, replicationFactor: 1 }],
      timeoutMs,
      validateOnly: true
    }),
    'one that is there': ({ topic }) => ({
      topics: [{ name: topic, numPartitions: 1, replicationFactor: 1 }],
      timeoutMs
    }),
    'one named twice': ({ topic }) => ({
      topics: ['a', 'a', 'b'].map(name => ({ name: `${topic}-twice-${name}`, numPartitions: 1, replicationFactor: 1 })),
      timeoutMs,
      validateOnly: true
    }),
    'names that collide': ({ topic }) => ({
      topics: [
        { name: topic.replaceAll('-', '_'), numPartitions: 1, replicationFactor: 1 },
        { name: topic.replaceAll('-', '.'), numPartitions: 1, replicationFactor: 1 }
      ],
      timeoutMs,
      validateOnly: true
    }),
    'bad names': () => ({
      topics: ['', '.', '..', 'a/b', 'x'.repeat(250)].map(name => ({ name, numPartitions: 1, replicationFactor: 1 })),
      timeoutMs,
      validateOnly: true
    }),
    'bad numbers': ({ topic }) => ({
      topics: [[0, 1], [-2, 1], [1, 0], [1, -2], [1, 9]].map(([numPartitions, replicationFactor], i) => ({
        name: `${topic}-number-${i}`,
        numPartitions: numPartitions!,
        replicationFactor: replicationFactor!
      })),
      timeoutMs,
      validateOnly: true
    }),
    assignments: ({ topic, nodeId }) => ({
      topics: [
        [[0, [nodeId]]],
        [[1, [nodeId]]],
        [[0, [nodeId]], [0, [nodeId]]],
        [[0, []]],
        [[0, [99]]],
        [[0, [nodeId, nodeId]]]
      ].map((assignments, i) => ({
        name: `${topic}-assigned-${i}`,
        numPartitions: -1,
        replicationFactor: -1,
        assignments: assignments.map(([partitionIndex, brokerIds]) => ({
          partitionIndex: partitionIndex as number,
          brokerIds: brokerIds as number[]
        }))
      })),
      timeoutMs,
      validateOnly: true
    }),
    'a count beside an assignment': ({ topic, nodeId }) => ({
      topics: [[1, -1], [-1, 1], [1, 1], [2, -1]].map(([numPartitions, replicationFactor], i) => ({
        name: `${topic}-both-${i}`,
        numPartitions: numPartitions!,
        replicationFactor: replicationFactor!,
        assignments: [{ partitionIndex: 0, brokerIds: [nodeId] }]
      })),
      timeoutMs,
      validateOnly: true
    })
  }),
  ...of('createPartitions', {
    'one more': ({ topic, version }) => ({
      topics: [{ name: `${topic}-made-${version + 2}`, count: 3, assignments: null }],
      timeoutMs,
      validateOnly: false
    }),
    'as many, fewer, none': ({ topic }) => ({
      topics: [
        { name: topic, count: 2, assignments: null },
        { name: `${topic}-made-2`, count: 1, assignments: null },
        { name: `${topic}-made-3`, count: 0, assignments: null }
      ],
      timeoutMs,
      validateOnly: true
    }),
    'unknown and empty names': () => ({
      topics: [{ name: nowhere, count: 3, assignments: null }, { name: '', count: 3, assignments: null }],
      timeoutMs,
      validateOnly: true
    }),
    'one named twice': ({ topic }) => ({
      topics: [{ name: topic, count: 3, assignments: null }, { name: topic, count: 4, assignments: null }],
      timeoutMs,
      validateOnly: true
    }),
    assignments: ({ topic, nodeId }) => ({
      topics: [
        [topic, [[nodeId]]],
        [`${topic}-made-2`, []],
        [`${topic}-made-4`, [[99]]],
        [`${topic}-made-5`, [[nodeId], [nodeId]]]
      ].map(([name, replicas]) => ({
        name: name as string,
        count: name === `${topic}-made-2` || name === topic ? 3 : 4,
        assignments: (replicas as number[][]).map(brokerIds => ({ brokerIds }))
      })),
      timeoutMs,
      validateOnly: true
    })
  })
]

const recordProbes: readonly Probe[] = [
  ...of('produce', {
    'one batch': facts => ({
      acks: -1,
      timeoutMs,
      topics: produced(facts, batchOf(['one'], { timestamp: Date.now() }), 1)
    }),
    'acks 1': facts => ({
      acks: 1,
      timeoutMs,
      topics: produced(facts, batchOf(['one'], { timestamp: Date.now() }), 1)
    }),
    'acks 2': facts => ({ acks: 2, timeoutMs, topics: produced(facts, batchOf(['one'])) }),
    'an unknown partition': facts => ({ acks: -1, timeoutMs, topics: produced(facts, batchOf(['one']), 9) }),
    'an unknown topic': () => ({
      acks: -1,
      timeoutMs,
      topics: produced({ topic: nowhere, topicId: unknownId } as Facts, batchOf(['one']))
    }),
    'an empty name': [
      () => ({ acks: -1, timeoutMs, topics: produced({ topic: '', topicId: unknownId } as Facts, batchOf(['one'])) }),
      { versions: [3, 12] }
    ],
    'no bytes': facts => ({ acks: -1, timeoutMs, topics: produced(facts, new Uint8Array(0)) }),
    'two batches': facts => ({
      acks: -1,
      timeoutMs,
      topics: produced(facts, Buffer.concat([batchOf(['a']), batchOf(['b'])]))
    }),
    'a wrong checksum': facts => ({ acks: -1, timeoutMs, topics: produced(facts, broken(batchOf(['one']))) }),
    'in a transaction': facts => ({
      transactionalId: 'tx',
      acks: -1,
      timeoutMs,
      // A much later date would make Kafka begin a new segment, at which its fetches end.
      topics: produced(facts, batchOf(['one'], { timestamp: 1_700_000_000_000 }))
    })
  }),
  ...of('listOffsets', {
    'the ends': ({ topic }) => ({
      topics: [{ name: topic, partitions: [{ index: 0, timestamp: -1 }, { index: 1, timestamp: -2 }] }]
    }),
    'the largest timestamp': ({ topic }) => ({ topics: [{ name: topic, partitions: [{ index: 0, timestamp: -3 }] }] }),
    'the local and the tiered ends': ({ topic }) => ({
      topics: [{ name: topic, partitions: [{ index: 0, timestamp: -4 }, { index: 1, timestamp: -5 }] }]
    }),
    '-6 and below': ({ topic }) => ({
      topics: [{ name: topic, partitions: [{ index: 0, timestamp: -6 }, { index: 1, timestamp: -7 }] }]
    }),
    'by time': ({ topic }) => ({
      topics: [{
        name: topic,
        partitions: [{ index: 0, timestamp: 1_700_000_000_001 }, { index: 1, timestamp: 4_000_000_000_000 }]
      }]
    }),
    'only what is committed': [
      ({ topic }) => ({ isolationLevel: 1, topics: [{ name: topic, partitions: [{ index: 0, timestamp: -1 }] }] }),
      { versions: [2, Infinity] }
    ],
    'another epoch': [
      ({ topic, epoch }) => ({
        topics: [{
          name: topic,
          partitions: [
            { index: 0, timestamp: -1, currentLeaderEpoch: epoch + 9 },
            { index: 1, timestamp: -1, currentLeaderEpoch: epoch }
          ]
        }]
      }),
      { versions: [4, Infinity] }
    ],
    'unknown ones': ({ topic }) => ({
      topics: [
        { name: topic, partitions: [{ index: 9, timestamp: -1 }, { index: -1, timestamp: -1 }] },
        { name: nowhere, partitions: [{ index: 0, timestamp: -1 }] },
        { name: '', partitions: [{ index: 0, timestamp: -1 }] }
      ]
    }),
    'a partition twice': ({ topic }) => ({
      topics: [{
        name: topic,
        partitions: [{ index: 0, timestamp: -1 }, { index: 0, timestamp: -2 }, { index: 1, timestamp: -2 }]
      }]
    })
  }),
  ...of('offsetForLeaderEpoch', {
    'the present one': ({ topic, epoch }) => ({
      topics: [{ name: topic, partitions: [{ index: 0, leaderEpoch: epoch }] }]
    }),
    'a later one': ({ topic, epoch }) => ({
      topics: [{ name: topic, partitions: [{ index: 0, leaderEpoch: epoch + 9 }] }]
    }),
    none: ({ topic }) => ({ topics: [{ name: topic, partitions: [{ index: 0, leaderEpoch: -1 }] }] }),
    'another leader': ({ topic, epoch }) => ({
      topics: [{ name: topic, partitions: [{ index: 0, leaderEpoch: epoch, currentLeaderEpoch: epoch + 9 }] }]
    }),
    'unknown ones': ({ topic }) => ({
      topics: [
        { name: topic, partitions: [{ index: 9, leaderEpoch: 0 }] },
        { name: nowhere, partitions: [{ index: 0, leaderEpoch: 0 }] }
      ]
    })
  }),
  ...of('fetch', {
    'from the start': ({ topic, topicId }) => ({
      maxWaitMs: 0,
      minBytes: 0,
      topics: [{ name: topic, topicId, partitions: [{ index: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 }] }]
    }),
    'from the middle of a batch, one byte': ({ topic, topicId }) => ({
      maxWaitMs: 0,
      minBytes: 0,
      topics: [{ name: topic, topicId, partitions: [{ index: 0, fetchOffset: 3, partitionMaxBytes: 1 }] }]
    }),
    'at the end': ({ topic, topicId }) => ({
      maxWaitMs: 10,
      minBytes: 1,
      topics: [{ name: topic, topicId, partitions: [{ index: 0, fetchOffset: 6, partitionMaxBytes: 1 << 20 }] }]
    }),
    'beyond the end': ({ topic, topicId }) => ({
      maxWaitMs: 0,
      minBytes: 0,
      topics: [{ name: topic, topicId, partitions: [{ index: 0, fetchOffset: 100, partitionMaxBytes: 1 << 20 }] }]
    }),
    'below 0': ({ topic, topicId }) => ({
      maxWaitMs: 0,
      minBytes: 0,
      topics: [{ name: topic, topicId, partitions: [{ index: 0, fetchOffset: -1, partitionMaxBytes: 1 << 20 }] }]
    }),
    'only what is committed': ({ topic, topicId }) => ({
      maxWaitMs: 0,
      minBytes: 0,
      isolationLevel: 1,
      topics: [{ name: topic, topicId, partitions: [{ index: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 }] }]
    }),
    'unknown ones': ({ topic, topicId }) => ({
      maxWaitMs: 0,
      minBytes: 0,
      topics: [
        { name: topic, topicId, partitions: [{ index: 9, fetchOffset: 0, partitionMaxBytes: 1 }] },
        { name: nowhere, topicId: unknownId, partitions: [{ index: 0, fetchOffset: 0, partitionMaxBytes: 1 }] }
      ]
    }),
    'another epoch': [
      ({ topic, topicId, epoch }) => ({
        maxWaitMs: 0,
        minBytes: 0,
        topics: [{
          name: topic,
          topicId,
          partitions: [{ index: 0, currentLeaderEpoch: epoch + 9, fetchOffset: 0, partitionMaxBytes: 1 }]
        }]
      }),
      { versions: [9, Infinity] }
    ],
    'after a later epoch': [
      ({ topic, topicId, epoch }) => ({
        maxWaitMs: 0,
        minBytes: 0,
        topics: [{
          name: topic,
          topicId,
          partitions: [{ index: 0, lastFetchedEpoch: epoch + 9, fetchOffset: 1, partitionMaxBytes: 1 }]
        }]
      }),
      { versions: [12, Infinity] }
    ],
    'a new session': [
      ({ topic, topicId }) => ({
        maxWaitMs: 0,
        minBytes: 0,
        sessionEpoch: 0,
        topics: [{
          name: topic,
          topicId,
          partitions: [
            { index: 0, fetchOffset: 6, partitionMaxBytes: 1 << 20 },
            { index: 1, fetchOffset: 0, partitionMaxBytes: 1 << 20 }
          ]
        }]
      }),
      { versions: [7, Infinity], keep: ({ sessionId }, { kept }) => kept.set('session', sessionId) }
    ],
    // A connection has one session, as clients use them: that of the last version.
    'a session goes on': [
      ({ kept }) => ({ maxWaitMs: 0, minBytes: 0, sessionId: kept.get('session'), sessionEpoch: 1, topics: [] }),
      { versions: [18, Infinity] }
    ],
    'a session from another offset': [
      ({ topic, topicId, kept }) => ({
        maxWaitMs: 0,
        minBytes: 0,
        sessionId: kept.get('session'),
        sessionEpoch: 2,
        topics: [{ name: topic, topicId, partitions: [{ index: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 }] }]
      }),
      { versions: [18, Infinity] }
    ],
    'a wrong epoch of a session': [
      ({ kept }) => ({ maxWaitMs: 0, minBytes: 0, sessionId: kept.get('session'), sessionEpoch: 9, topics: [] }),
      { versions: [18, Infinity] }
    ],
    'the end of a session': [
      ({ kept }) => ({ maxWaitMs: 0, minBytes: 0, sessionId: kept.get('session'), sessionEpoch: -1, topics: [] }),
      { versions: [18, Infinity] }
    ],
    'an unknown session': [
      ({ topic, topicId }) => ({
        maxWaitMs: 0,
        minBytes: 0,
        sessionId: 77,
        sessionEpoch: 3,
        topics: [{ name: topic, topicId, partitions: [{ index: 0, fetchOffset: 0, partitionMaxBytes: 1 }] }]
      }),
      { versions: [7, Infinity] }
    ]
  }),
  ...of('deleteRecords', {
    'the first batch': ({ topic }) => ({ topics: [{ name: topic, partitions: [{ index: 0, offset: 2 }] }], timeoutMs }),
    'beyond the end, below -1': ({ topic }) => ({
      topics: [{ name: topic, partitions: [{ index: 0, offset: 100 }, { index: 1, offset: -2 }] }],
      timeoutMs
    }),
    'unknown ones': ({ topic }) => ({
      topics: [
        { name: topic, partitions: [{ index: 9, offset: 0 }] },
        { name: nowhere, partitions: [{ index: 0, offset: 0 }] }
      ],
      timeoutMs
    })
  }),
  ...of('initProducerId', {
    'a new one': [() => ({ transactionalId: null, transactionTimeoutMs: 0 }), {
      keep: ({ producerId }, { kept }) => kept.set('producer', producerId)
    }],
    'the next epoch': [
      ({ kept }) => ({
        transactionalId: null,
        transactionTimeoutMs: 0,
        producerId: kept.get('producer'),
        producerEpoch: 0
      }),
      { versions: [3, Infinity] }
    ],
    'an empty transactional id': () => ({ transactionalId: '', transactionTimeoutMs: 1000 })
  }),
  ...of('produce', {
    'the first batch of a producer': [
      facts => ({
        acks: -1,
        timeoutMs,
        topics: produced(
          facts,
          batchOf(['one'], {
            producerId: facts.kept.get('producer'),
            producerEpoch: 0,
            baseSequence: 0,
            timestamp: Date.now()
          }),
          1
        )
      }),
      { versions: [9, 9] }
    ],
    'the same batch again': [
      facts => ({
        acks: -1,
        timeoutMs,
        topics: produced(
          facts,
          batchOf(['one'], {
            producerId: facts.kept.get('producer'),
            producerEpoch: 0,
            baseSequence: 0,
            timestamp: Date.now()
          }),
          1
        )
      }),
      { versions: [9, 9] }
    ],
    'a batch after a gap': [
      facts => ({
        acks: -1,
        timeoutMs,
        topics: produced(
          facts,
          batchOf(['one'], {
            producerId: facts.kept.get('producer'),
            producerEpoch: 0,
            baseSequence: 5,
            timestamp: Date.now()
          }),
          1
        )
      }),
      { versions: [9, 9] }
    ]
  }),
  ...of('describeProducers', {
    'of a topic': ({ topic }) => ({ topics: [{ name: topic, partitionIndexes: [0, 1, 9] }] }),
    'of an unknown topic, an empty name': () => ({
      topics: [{ name: nowhere, partitionIndexes: [0] }, { name: '', partitionIndexes: [0] }]
    })
  })
]

const subscription = bytes('\0\0\0\0\0\0\0\0\0\0')

const staticGroup = ({ topic, version }: Facts): string => `${topic}-static-${version}`
const joinAs = (facts: Facts, memberId: string): RequestToWrite<Apis['joinGroup']> => ({
  groupId: staticGroup(facts),
  sessionTimeoutMs: 300_000,
  rebalanceTimeoutMs: 60_000,
  memberId,
  groupInstanceId: 'one',
  protocolType: 'consumer',
  protocols: [{ name: 'range', metadata: subscription }]
})

const groupProbes: readonly Probe[] = [
  ...of('findCoordinator', {
    'of a group': facts => ({ key: group(facts), coordinatorKeys: [group(facts)] }),
    'of an empty group': () => ({ key: '', coordinatorKeys: [''] }),
    'of no group': [() => ({ coordinatorKeys: [] }), { versions: [4, Infinity] }],
    'another type': [() => ({ key: 'x', keyType: 9, coordinatorKeys: ['x'] }), { versions: [1, Infinity] }],
    'of a transaction': [() => ({ key: 'x', keyType: 1, coordinatorKeys: ['x'] }), { versions: [1, Infinity] }]
  }),
  ...of('joinGroup', {
    'without a member id': [
      facts => ({
        groupId: group(facts),
        sessionTimeoutMs: 300_000,
        rebalanceTimeoutMs: 300_000,
        memberId: '',
        protocolType: 'consumer',
        protocols: [{ name: 'range', metadata: subscription }]
      }),
      { keep: ({ memberId }, facts) => facts.kept.set(group(facts), memberId) }
    ],
    'with it': [
      facts => ({
        groupId: group(facts),
        sessionTimeoutMs: 300_000,
        rebalanceTimeoutMs: 300_000,
        memberId: member(facts),
        protocolType: 'consumer',
        protocols: [{ name: 'range', metadata: subscription }]
      }),
      { versions: [4, Infinity] }
    ],
    'an unknown member': facts => ({
      groupId: group(facts),
      sessionTimeoutMs: 300_000,
      rebalanceTimeoutMs: 1000,
      memberId: 'stranger',
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata: subscription }]
    }),
    'another protocol': facts => ({
      groupId: group(facts),
      sessionTimeoutMs: 300_000,
      rebalanceTimeoutMs: 1000,
      memberId: '',
      protocolType: 'connect',
      protocols: [{ name: 'range', metadata: subscription }]
    }),
    'no protocol': facts => ({
      groupId: group(facts),
      sessionTimeoutMs: 300_000,
      rebalanceTimeoutMs: 1000,
      memberId: '',
      protocolType: 'consumer',
      protocols: []
    }),
    'an empty group': () => ({
      groupId: '',
      sessionTimeoutMs: 300_000,
      rebalanceTimeoutMs: 1000,
      memberId: '',
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata: subscription }]
    }),
    'a session that is too short': facts => ({
      groupId: `${group(facts)}-short`,
      sessionTimeoutMs: 1,
      rebalanceTimeoutMs: 1000,
      memberId: '',
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata: subscription }]
    })
  }),
  ...of('joinGroup', {
    'a member with an instance id': [facts => joinAs(facts, ''), {
      versions: [5, Infinity],
      keep: ({ memberId }, facts) => facts.kept.set(staticGroup(facts), memberId)
    }],
    'the same instance started again': [facts => joinAs(facts, ''), {
      versions: [5, Infinity],
      keep: ({ memberId }, facts) => facts.kept.set(`${staticGroup(facts)} now`, memberId)
    }],
    'the instance that was replaced': [facts => joinAs(facts, facts.kept.get(staticGroup(facts))), {
      versions: [5, Infinity]
    }]
  }),
  ...of('heartbeat', {
    'of an instance that was replaced': [
      facts => ({
        groupId: `${facts.topic}-static-5`,
        generationId: 1,
        memberId: facts.kept.get(`${facts.topic}-static-5`),
        groupInstanceId: 'one'
      }),
      { versions: [3, Infinity] }
    ],
    'of an unknown instance': [
      facts => ({ groupId: `${facts.topic}-static-5`, generationId: 1, memberId: 'stranger', groupInstanceId: 'two' }),
      { versions: [3, Infinity] }
    ]
  }),
  ...of('describeGroups', {
    'while it waits for the assignment': [facts => ({ groups: [group(facts)] }), { versions: [5, 5] }]
  }),
  ...of('syncGroup', {
    'by the leader': facts => ({
      groupId: group(facts),
      generationId: 1,
      memberId: member(facts),
      protocolType: 'consumer',
      protocolName: 'range',
      assignments: [{ memberId: member(facts), assignment: bytes('mine') }]
    }),
    'another generation': facts => ({
      groupId: group(facts),
      generationId: 9,
      memberId: member(facts),
      protocolType: 'consumer',
      protocolName: 'range',
      assignments: []
    }),
    'an unknown member': facts => ({
      groupId: group(facts),
      generationId: 1,
      memberId: 'stranger',
      protocolType: 'consumer',
      protocolName: 'range',
      assignments: []
    }),
    'another protocol': [
      facts => ({
        groupId: group(facts),
        generationId: 1,
        memberId: member(facts),
        protocolType: 'consumer',
        protocolName: 'sticky',
        assignments: []
      }),
      { versions: [5, Infinity] }
    ],
    'an unknown group': () => ({
      groupId: nowhere,
      generationId: 1,
      memberId: 'stranger',
      protocolType: 'consumer',
      protocolName: 'range',
      assignments: []
    })
  }),
  ...of('heartbeat', {
    'of the member': facts => ({ groupId: group(facts), generationId: 1, memberId: member(facts) }),
    'another generation': facts => ({ groupId: group(facts), generationId: 9, memberId: member(facts) }),
    'an unknown member': facts => ({ groupId: group(facts), generationId: 1, memberId: 'stranger' }),
    'an unknown group': () => ({ groupId: nowhere, generationId: 1, memberId: 'stranger' }),
    'an empty group': () => ({ groupId: '', generationId: 1, memberId: 'stranger' })
  }),
  ...of('offsetCommit', {
    'by the member': facts => ({
      groupId: `${facts.topic}-group-5`,
      generationIdOrMemberEpoch: 1,
      memberId: facts.kept.get(`${facts.topic}-group-5`) ?? '',
      topics: [{
        name: facts.topic,
        topicId: facts.topicId,
        partitions: [{ index: 0, committedOffset: 3, committedLeaderEpoch: facts.epoch, committedMetadata: 'note' }]
      }]
    }),
    'by nobody': facts => ({
      groupId: `${group(facts)}-alone`,
      memberId: '',
      topics: [{
        name: facts.topic,
        topicId: facts.topicId,
        partitions: [
          { index: 0, committedOffset: 3, committedMetadata: null },
          { index: 9, committedOffset: 3, committedMetadata: '' }
        ]
      }]
    }),
    'by nobody, to a group with members': facts => ({
      groupId: `${facts.topic}-group-5`,
      memberId: '',
      topics: [{
        name: facts.topic,
        topicId: facts.topicId,
        partitions: [{ index: 0, committedOffset: 3, committedMetadata: null }]
      }]
    }),
    'by a stranger': facts => ({
      groupId: `${facts.topic}-group-5`,
      generationIdOrMemberEpoch: 1,
      memberId: 'stranger',
      topics: [{
        name: facts.topic,
        topicId: facts.topicId,
        partitions: [{ index: 0, committedOffset: 3, committedMetadata: null }]
      }]
    }),
    'to an unknown group': facts => ({
      groupId: nowhere,
      generationIdOrMemberEpoch: 1,
      memberId: 'stranger',
      topics: [{
        name: facts.topic,
        topicId: facts.topicId,
        partitions: [{ index: 0, committedOffset: 3, committedMetadata: null }]
      }]
    }),
    'of an unknown topic': facts => ({
      groupId: `${group(facts)}-alone`,
      memberId: '',
      topics: [{
        name: nowhere,
        topicId: unknownId,
        partitions: [{ index: 0, committedOffset: 3, committedMetadata: null }]
      }]
    }),
    'to an empty group': facts => ({
      groupId: '',
      memberId: '',
      topics: [{
        name: facts.topic,
        topicId: facts.topicId,
        partitions: [{ index: 0, committedOffset: 3, committedMetadata: null }]
      }]
    }),
    'too much metadata': facts => ({
      groupId: `${group(facts)}-alone`,
      memberId: '',
      topics: [{
        name: facts.topic,
        topicId: facts.topicId,
        partitions: [{ index: 0, committedOffset: 4, committedMetadata: 'x'.repeat(5000) }]
      }]
    })
  }),
  ...of(
    'offsetFetch',
    Object.fromEntries(([
      [
        'one partition',
        ({ topic }) => `${topic}-group-5`,
        ({ topic, topicId }) => [{ name: topic, topicId, partitionIndexes: [0, 1, 9] }]
      ],
      ['all', ({ topic }) => `${topic}-group-5`, () => null],
      [
        'an unknown topic',
        ({ topic }) => `${topic}-group-5`,
        () => [{ name: nowhere, topicId: unknownId, partitionIndexes: [0] }]
      ],
      ['an unknown group', () => nowhere, ({ topic, topicId }) => [{ name: topic, topicId, partitionIndexes: [0] }]],
      ['an empty group', () => '', ({ topic, topicId }) => [{ name: topic, topicId, partitionIndexes: [0] }]]
    ] as ReadonlyArray<
      [
        string,
        (facts: Facts) => string,
        (facts: Facts) => Array<{ name: string, topicId: string, partitionIndexes: number[] }> | null
      ]
    >).map(([title, groupOf, topicsOf]) => [title, [
      (facts: Facts) => ({
        groupId: groupOf(facts),
        topics: topicsOf(facts),
        groups: [{ groupId: groupOf(facts), memberId: null, topics: topicsOf(facts) }]
      }),
      { versions: title === 'all' ? [2, Infinity] : [0, Infinity] }
    ]])) as Requested<'offsetFetch'>
  ),
  ...of('describeGroups', {
    'a stable one': ({ topic }) => ({ groups: [`${topic}-group-5`] }),
    'with authorized operations': [
      ({ topic }) => ({ groups: [`${topic}-group-5`], includeAuthorizedOperations: true }),
      { versions: [3, Infinity] }
    ],
    'one without members': ({ topic }) => ({ groups: [`${topic}-group-5-alone`] }),
    'unknown and empty names': () => ({ groups: [nowhere, ''] }),
    'one twice': ({ topic }) => ({ groups: [`${topic}-group-5`, `${topic}-group-5`] })
  }),
  ...of('listGroups', {
    all: () => ({}),
    'stable ones': [() => ({ statesFilter: ['Stable'] }), { versions: [4, Infinity] }],
    'of an unknown state': [() => ({ statesFilter: ['Glad'] }), { versions: [4, Infinity] }],
    'classic ones': [() => ({ typesFilter: ['classic'] }), { versions: [5, Infinity] }],
    'of an unknown type': [() => ({ typesFilter: ['Glad'] }), { versions: [5, Infinity] }]
  }),
  ...of('offsetDelete', {
    'of a topic that is read, an unknown one': ({ topic }) => ({
      groupId: `${topic}-group-5`,
      topics: [
        { name: topic, partitions: [{ index: 0 }, { index: 9 }] },
        { name: nowhere, partitions: [{ index: 0 }] }
      ]
    }),
    'of a group without members': ({ topic }) => ({
      groupId: `${topic}-group-6-alone`,
      topics: [{ name: topic, partitions: [{ index: 0 }, { index: 1 }] }]
    }),
    'of an unknown group': ({ topic }) => ({ groupId: nowhere, topics: [{ name: topic, partitions: [{ index: 0 }] }] }),
    'of an empty group': ({ topic }) => ({ groupId: '', topics: [{ name: topic, partitions: [{ index: 0 }] }] })
  }),
  ...of('leaveGroup', {
    'a stranger': facts => ({ groupId: group(facts), memberId: 'stranger', members: [{ memberId: 'stranger' }] }),
    'by instance id, an unknown one': [
      facts => ({
        groupId: `${facts.topic}-static-${facts.version + 3}`,
        members: [{ memberId: '', groupInstanceId: 'one' }, { memberId: '', groupInstanceId: 'two' }]
      }),
      { versions: [3, Infinity] }
    ],
    'the member': facts => ({ groupId: group(facts), memberId: member(facts), members: [{ memberId: member(facts) }] }),
    'an unknown group': () => ({ groupId: nowhere, memberId: 'stranger', members: [{ memberId: 'stranger' }] }),
    'an empty group': () => ({ groupId: '', memberId: 'stranger', members: [{ memberId: 'stranger' }] })
  }),
  ...of('deleteGroups', {
    'one without members': ({ topic, version }) => ({ groupNames: [`${topic}-group-${version}`] }),
    'one with members': ({ topic }) => ({ groupNames: [`${topic}-group-8`] }),
    'unknown and empty names': () => ({ groupNames: [nowhere, ''] }),
    'one twice': ({ topic, version }) => ({
      groupNames: [`${topic}-group-${version + 2}-alone`, `${topic}-group-${version + 2}-alone`]
    })
  })
]

const adminProbes: readonly Probe[] = [
  ...of('describeConfigs', {
    'two settings of a topic': ({ topic }) => ({
      resources: [{ resourceType: 2, resourceName: topic, configurationKeys: ['retention.ms', 'cleanup.policy'] }],
      includeSynonyms: true
    }),
    'all of a topic': ({ topic }) => ({
      resources: [{ resourceType: 2, resourceName: topic, configurationKeys: null }]
    }),
    'no keys': ({ topic }) => ({ resources: [{ resourceType: 2, resourceName: topic, configurationKeys: [] }] }),
    'unknown and empty names': () => ({
      resources: [
        { resourceType: 2, resourceName: nowhere, configurationKeys: null },
        { resourceType: 2, resourceName: '', configurationKeys: null }
      ]
    }),
    'another broker': () => ({
      resources: [
        { resourceType: 4, resourceName: '99', configurationKeys: null },
        { resourceType: 4, resourceName: 'x', configurationKeys: null }
      ]
    }),
    'another type': () => ({ resources: [{ resourceType: 77, resourceName: 'x', configurationKeys: null }] })
  }),
  ...of('alterConfigs', {
    'a topic': ({ topic }) => ({
      resources: [{ resourceType: 2, resourceName: topic, configs: [{ name: 'retention.ms', value: forever }] }],
      validateOnly: false
    }),
    'bad values': ({ topic }) => ({
      resources: [
        { resourceType: 2, resourceName: topic, configs: [{ name: 'retention.ms', value: 'x' }] },
        { resourceType: 2, resourceName: `${topic}-made-5`, configs: [{ name: 'unknown', value: 'x' }] }
      ],
      validateOnly: true
    }),
    null: ({ topic }) => ({
      resources: [{ resourceType: 2, resourceName: topic, configs: [{ name: 'retention.ms', value: null }] }],
      validateOnly: true
    }),
    'unknown and empty names': () => ({
      resources: [
        { resourceType: 2, resourceName: nowhere, configs: [] },
        { resourceType: 2, resourceName: '', configs: [] }
      ],
      validateOnly: true
    })
  }),
  ...of('incrementalAlterConfigs', {
    'set and delete': ({ topic }) => ({
      resources: [{
        resourceType: 2,
        resourceName: topic,
        configs: [
          { name: 'retention.ms', configOperation: 0, value: forever },
          { name: 'retention.bytes', configOperation: 1, value: null }
        ]
      }],
      validateOnly: false
    }),
    append: ({ topic }) => ({
      resources: [
        { resourceType: 2, resourceName: topic, configs: [{ name: 'retention.ms', configOperation: 2, value: '1' }] },
        {
          resourceType: 2,
          resourceName: `${topic}-made-5`,
          configs: [{ name: 'cleanup.policy', configOperation: 2, value: 'delete' }]
        }
      ],
      validateOnly: true
    }),
    'an unknown operation': ({ topic }) => ({
      resources: [{
        resourceType: 2,
        resourceName: topic,
        configs: [{ name: 'retention.ms', configOperation: 9, value: '1' }]
      }],
      validateOnly: true
    }),
    'one setting twice': ({ topic }) => ({
      resources: [{
        resourceType: 2,
        resourceName: topic,
        configs: [
          { name: 'retention.ms', configOperation: 0, value: '1' },
          { name: 'retention.ms', configOperation: 0, value: '2' }
        ]
      }],
      validateOnly: true
    })
  }),
  ...of('listConfigResources', {
    'client metrics and groups': () => ({ resourceTypes: [16, 32] }),
    'an unknown type': [() => ({ resourceTypes: [2, 99] }), { versions: [1, Infinity] }]
  }),
  ...of('listConfigResources', {
    all: () => ({}),
    'topics, an unknown type': [() => ({ resourceTypes: [2, 77] }), { versions: [1, Infinity] }]
  }),
  ...of('listPartitionReassignments', {
    all: () => ({ topics: null }),
    'of a topic, an unknown one': ({ topic }) => ({
      topics: [{ name: topic, partitionIndexes: [0, 9] }, { name: nowhere, partitionIndexes: [0] }]
    })
  }),
  ...of('alterPartitionReassignments', {
    'as it is': ({ topic, nodeId }) => ({ topics: [{ name: topic, partitions: [{ index: 0, replicas: [nodeId] }] }] }),
    'to nobody, twice, to a stranger': ({ topic, nodeId }) => ({
      topics: [
        { name: topic, partitions: [{ index: 0, replicas: [] }, { index: 1, replicas: [nodeId, nodeId] }] },
        { name: `${topic}-made-5`, partitions: [{ index: 0, replicas: [99] }] }
      ]
    }),
    'none to call off': ({ topic }) => ({ topics: [{ name: topic, partitions: [{ index: 0, replicas: null }] }] }),
    'unknown ones': ({ topic, nodeId }) => ({
      topics: [
        { name: topic, partitions: [{ index: 9, replicas: [nodeId] }] },
        { name: nowhere, partitions: [{ index: 0, replicas: [nodeId] }] }
      ]
    })
  }),
  ...of('electLeaders', {
    'the preferred one, which leads': ({ topic }) => ({ topics: [{ name: topic, partitions: [0] }] }),
    any: [({ topic }) => ({ electionType: 1, topics: [{ name: topic, partitions: [0] }] }), {
      versions: [1, Infinity]
    }],
    'of all': () => ({ topics: null }),
    'unknown ones': ({ topic }) => ({ topics: [{ name: topic, partitions: [9] }, { name: nowhere, partitions: [0] }] }),
    'an unknown type': [({ topic }) => ({ electionType: 9, topics: [{ name: topic, partitions: [0] }] }), {
      versions: [1, Infinity]
    }]
  }),
  ...of('alterReplicaLogDirs', {
    'an unknown folder': ({ topic }) => ({ dirs: [{ path: '/nowhere', topics: [{ name: topic, partitions: [0] }] }] }),
    none: () => ({ dirs: [] })
  }),
  ...of('describeLogDirs', {
    'one topic, unknown ones': ({ topic }) => ({
      topics: [{ name: topic, partitions: [0, 9] }, { name: nowhere, partitions: [0] }, { name: '', partitions: [0] }]
    }),
    none: () => ({ topics: [] }),
    all: () => ({ topics: null })
  }),
  ...of('describeAcls', { all: () => anyAcl }),
  ...of('createAcls', {
    one: ({ topic }) => ({
      creations: [
        { resourceType: 2, resourceName: topic, principal: 'User:anna', host: '*', operation: 3, permissionType: 3 }
      ]
    })
  }),
  ...of('deleteAcls', { all: () => ({ filters: [anyAcl] }) }),
  ...of('describeUserScramCredentials', {
    all: () => ({ users: null }),
    'an unknown user, one twice': () => ({ users: [{ name: nowhere }, { name: 'anna' }, { name: 'anna' }] })
  }),
  ...of('alterUserScramCredentials', {
    'an unknown user': () => ({ deletions: [{ name: nowhere, mechanism: 1 }], upsertions: [] })
  }),
  ...of('describeClientQuotas', {
    all: () => ({ components: [], strict: false }),
    'an unknown type': () => ({ components: [{ entityType: nowhere, matchType: 2 }], strict: false })
  }),
  ...of('alterClientQuotas', {
    'only to see whether it could be': () => ({
      entries: [{
        entity: [{ entityType: 'user', entityName: 'anna' }],
        ops: [{ key: 'producer_byte_rate', value: 1000, remove: false }]
      }],
      validateOnly: true
    })
  }),
  ...of('describeQuorum', {
    'of the metadata': () => ({ topics: [{ name: '__cluster_metadata', partitions: [{ index: 0 }] }] }),
    'of a topic': ({ topic }) => ({ topics: [{ name: topic, partitions: [{ index: 0 }] }] })
  }),
  ...of('updateFeatures', {
    'an unknown one': () => ({ features: [{ name: nowhere, maxVersionLevel: 1 }] }),
    none: () => ({ features: [] })
  }),
  ...of('unregisterBroker', { 'an unknown one': () => ({ brokerId: 99 }) }),
  ...of('deleteTopics', {
    one: ({ topic, version }) =>
      version < 6
        ? { topicNames: [`${topic}-auto-${version}`], timeoutMs }
        : { topics: [{ name: `${topic}-auto-${version}` }], timeoutMs },
    'unknown and empty names': ({ version }) =>
      version < 6 ? { topicNames: [nowhere, ''], timeoutMs } : { topics: [{ name: nowhere }, { name: '' }], timeoutMs },
    'one twice': ({ topic, version }) =>
      version < 6
        ? { topicNames: [`${topic}-made-${version}`, `${topic}-made-${version}`], timeoutMs }
        : { topics: [{ name: `${topic}-made-7` }, { name: `${topic}-made-7` }], timeoutMs },
    'by an unknown id, by none': [() => ({ topics: [{ name: null, topicId: unknownId }, { name: null }], timeoutMs }), {
      versions: [6, Infinity]
    }],
    'by id and name': [({ topic, topicId }) => ({ topics: [{ name: topic, topicId }], timeoutMs }), {
      versions: [6, Infinity]
    }]
  })
]

/** A filter that matches every ACL. */
const anyAcl = {
  resourceType: 1,
  resourceName: null,
  patternType: 1,
  principal: null,
  host: null,
  operation: 1,
  permissionType: 1
}

export const probes: readonly Probe[] = [
  ...topicProbes,
  ...recordProbes,
  ...groupProbes,
  ...transactionProbes,
  ...adminProbes,
  ...memberProbes,
  ...shareProbes
]
