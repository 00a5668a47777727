/**
 * Questions about transactions. Each version of a request has a transactional id of its own, so that all find the same.
 */
import type { RequestToWrite } from '../../../../src/protocol/api.ts'
import type { Apis } from '../../../../src/protocol/apis.ts'
import { batchOf } from '../../../broker/requests.ts'
import { type Facts, nowhere, of, type Probe, timeoutMs } from './probe.ts'

interface Identity {
  readonly producerId: number
  readonly producerEpoch: number
}

const id = ({ topic, version }: Facts): string => `${topic}-tx-${version}`
const nobody: Identity = { producerId: -1, producerEpoch: -1 }
/** As the coordinator gave it last. */
const identity = (facts: Facts): Identity => facts.kept.get(id(facts)) ?? nobody
const keep = (
  { errorCode, producerId, producerEpoch }: Identity & { readonly errorCode: number },
  facts: Facts
): void => {
  if (errorCode === 0 && producerId >= 0) facts.kept.set(id(facts), { producerId, producerEpoch })
}
const own = (facts: Facts): Identity & { transactionalId: string } => ({
  transactionalId: id(facts),
  ...identity(facts)
})
const older = (facts: Facts): Identity & { transactionalId: string } => ({
  ...own(facts),
  producerEpoch: identity(facts).producerEpoch - 1
})
const other = (facts: Facts): Identity & { transactionalId: string } => ({
  ...own(facts),
  producerId: identity(facts).producerId + 1_000_000
})
const unknown = (facts: Facts): Identity & { transactionalId: string } => ({ ...own(facts), transactionalId: nowhere })

type AddPartitions = RequestToWrite<Apis['addPartitionsToTxn']>

/** In the form of its version. */
function add (
  topicsOf: (facts: Facts) => NonNullable<AddPartitions['topics']>,
  by = own,
  verifyOnly = false
): (facts: Facts) => AddPartitions {
  return facts => {
    const topics = topicsOf(facts)
    return facts.version < 4 ? { ...by(facts), topics } : { transactions: [{ ...by(facts), topics, verifyOnly }] }
  }
}

const first = ({ topic }: Facts): NonNullable<AddPartitions['topics']> => [{ name: topic, partitions: [0] }]
const commitOffset = (facts: Facts, by = own): RequestToWrite<Apis['txnOffsetCommit']> => ({
  ...by(facts),
  groupId: `${id(facts)}-group`,
  topics: [{ name: facts.topic, partitions: [{ index: 0, committedOffset: 3, committedMetadata: 'note' }] }]
})
/** Of the transaction of version 3, to the partition that it has joined, or to the other one. */
const produced = (
  facts: Facts,
  index: number,
  transactionalId: string | null,
  isTransactional = true
): RequestToWrite<Apis['produce']> => {
  const { producerId, producerEpoch } = identity({ ...facts, version: 3 })
  const records = batchOf(['one'], {
    producerId,
    producerEpoch,
    baseSequence: isTransactional ? 0 : 1,
    attributes: isTransactional ? 0x10 : 0,
    timestamp: Date.now()
  })
  return {
    transactionalId,
    acks: -1,
    timeoutMs,
    topics: [{ name: facts.topic, topicId: facts.topicId, partitions: [{ index, records }] }]
  }
}

/** From a tool, which knows of all coordinators. */
const marker = (
  facts: Facts,
  { index = 0, name = facts.topic, committed = false, by = own } = {}
): RequestToWrite<Apis['writeTxnMarkers']> => {
  const { producerId, producerEpoch } = by(facts)
  return {
    markers: [{
      producerId,
      producerEpoch,
      committed,
      topics: [{ name, partitionIndexes: [index] }],
      coordinatorEpoch: 1_000_000
    }]
  }
}

export const transactionProbes: readonly Probe[] = [
  ...of('initProducerId', {
    'the first of a transactional id': [facts => ({ transactionalId: id(facts), transactionTimeoutMs: 60_000 }), {
      keep
    }],
    'another instance': [facts => ({ transactionalId: id(facts), transactionTimeoutMs: 60_000 }), { keep }],
    'with its identity': [facts => ({ ...own(facts), transactionTimeoutMs: 60_000 }), {
      versions: [3, Infinity],
      keep
    }],
    'with an identity that is too old': [facts => ({ ...own(facts), producerEpoch: 0, transactionTimeoutMs: 60_000 }), {
      versions: [3, Infinity]
    }],
    'with another producer id': [facts => ({ ...other(facts), transactionTimeoutMs: 60_000 }), {
      versions: [3, Infinity]
    }],
    'an unknown id with an identity': [
      facts => ({ ...own(facts), transactionalId: `${id(facts)}-new`, transactionTimeoutMs: 60_000 }),
      { versions: [3, Infinity] }
    ],
    'half an identity': [facts => ({ ...own(facts), producerEpoch: -1, transactionTimeoutMs: 60_000 }), {
      versions: [3, Infinity]
    }],
    'no time at all': facts => ({ transactionalId: id(facts), transactionTimeoutMs: 0 }),
    'too much time': facts => ({ transactionalId: id(facts), transactionTimeoutMs: 2_000_000_000 })
  }),
  ...of('endTxn', {
    'a commit of nothing': facts => ({ ...own(facts), committed: true }),
    'an abort of nothing': [facts => ({ ...own(facts), committed: false }), { keep }]
  }),
  ...of('addPartitionsToTxn', {
    'is it there, before': [add(first, own, true), { versions: [5, Infinity] }],
    'one partition': add(first),
    'the same again': add(first),
    'is it there': [add(({ topic }) => [{ name: topic, partitions: [0, 1] }], own, true), { versions: [5, Infinity] }],
    'unknown ones among them': add((
      { topic }
    ) => [{ name: topic, partitions: [0, 9] }, { name: nowhere, partitions: [0] }]),
    'the offsets of groups': add(() => [{ name: '__consumer_offsets', partitions: [0] }]),
    'an older epoch': add(first, older),
    'another producer': add(first, other),
    'an unknown id': add(first, unknown),
    'an empty id': add(first, facts => ({ ...own(facts), transactionalId: '' }))
  }),
  ...of('addOffsetsToTxn', {
    'a group': facts => ({ ...own(facts), groupId: `${id(facts)}-group` }),
    'an older epoch': facts => ({ ...older(facts), groupId: `${id(facts)}-group` }),
    'another producer': facts => ({ ...other(facts), groupId: `${id(facts)}-group` }),
    'an unknown id': facts => ({ ...unknown(facts), groupId: `${id(facts)}-group` })
  }),
  ...of('txnOffsetCommit', {
    'by nobody': facts => commitOffset(facts),
    'an unknown partition': facts => ({
      ...commitOffset(facts),
      topics: [{ name: nowhere, partitions: [{ index: 0, committedOffset: 3, committedMetadata: null }] }]
    }),
    'by a stranger': [facts => ({ ...commitOffset(facts), generationIdOrMemberEpoch: 1, memberId: 'stranger' }), {
      versions: [3, Infinity]
    }],
    'an older epoch': facts => commitOffset(facts, older),
    'another producer': facts => commitOffset(facts, other),
    'an empty group': facts => ({ ...commitOffset(facts), groupId: '' })
  }),
  ...of('offsetFetch', {
    'while a transaction commits': [
      ({ topic, topicId }) => ({
        groups: [{
          groupId: `${topic}-tx-3-group`,
          memberId: null,
          topics: [{ name: topic, topicId, partitionIndexes: [0] }]
        }],
        requireStable: true
      }),
      { versions: [8, Infinity] }
    ]
  }),
  ...of('produce', {
    'into a transaction': [facts => produced(facts, 0, `${facts.topic}-tx-3`), { versions: [11, 11] }],
    'to a partition that has not joined': [facts => produced(facts, 1, `${facts.topic}-tx-3`), { versions: [9, 11] }],
    'without the transactional id': [facts => produced(facts, 0, null), { versions: [9, Infinity] }],
    'outside of the open transaction': [facts => produced(facts, 0, null, false), { versions: [9, Infinity] }]
  }),
  ...of('listOffsets', {
    'the end of what is committed': [
      ({ topic }) => ({ isolationLevel: 1, topics: [{ name: topic, partitions: [{ index: 0, timestamp: -1 }] }] }),
      { versions: [2, Infinity] }
    ]
  }),
  ...of('describeProducers', {
    'with a transaction': ({ topic }) => ({ topics: [{ name: topic, partitionIndexes: [0] }] })
  }),
  ...of('describeTransactions', {
    'open ones': ({ topic }) => ({ transactionalIds: [`${topic}-tx-2`, `${topic}-tx-3`] }),
    'unknown and empty ids': () => ({ transactionalIds: [nowhere, ''] }),
    'one twice': ({ topic }) => ({ transactionalIds: [`${topic}-tx-3`, `${topic}-tx-3`] })
  }),
  ...of('listTransactions', {
    all: () => ({ statesFilter: [], producerIdsFilter: [] }),
    'open ones': () => ({ statesFilter: ['Ongoing'], producerIdsFilter: [] }),
    'of an unknown state': () => ({ statesFilter: ['Glad'], producerIdsFilter: [] }),
    'of one producer': facts => ({
      statesFilter: [],
      producerIdsFilter: [identity({ ...facts, version: 3 }).producerId]
    }),
    'open for an hour': [() => ({ statesFilter: [], producerIdsFilter: [], durationFilterMs: 3_600_000 }), {
      versions: [1, Infinity]
    }],
    'of an invalid pattern': [() => ({ statesFilter: [], producerIdsFilter: [], transactionalIdPattern: '(' }), {
      versions: [2, Infinity]
    }]
  }),
  ...of('endTxn', {
    'an older epoch': facts => ({ ...older(facts), committed: true }),
    'another producer': facts => ({ ...other(facts), committed: true }),
    'an unknown id': facts => ({ ...unknown(facts), committed: true }),
    'a commit': facts => ({ ...own(facts), committed: true }),
    'the same again': facts => ({ ...own(facts), committed: true }),
    'the other outcome': facts => ({ ...own(facts), committed: false })
  }),
  ...of('describeTransactions', {
    'ended ones': ({ topic }) => ({ transactionalIds: [`${topic}-tx-3`, `${topic}-tx-5`] })
  }),
  ...of('offsetFetch', {
    'what a transaction has committed': [
      ({ topic, topicId }) => ({
        groups: [{
          groupId: `${topic}-tx-3-group`,
          memberId: null,
          topics: [{ name: topic, topicId, partitionIndexes: [0] }]
        }],
        requireStable: true
      }),
      { versions: [8, Infinity] }
    ]
  }),
  ...of('writeTxnMarkers', {
    'an older epoch': facts => marker(facts, { by: older }),
    'an abort of nothing': facts => marker(facts),
    'a commit': facts => marker(facts, { committed: true }),
    'an unknown partition': facts => marker(facts, { index: 9 }),
    'an unknown topic': facts => marker(facts, { name: nowhere })
  }),
  ...of('initProducerId', {
    'before an abort': [facts => ({ transactionalId: id(facts), transactionTimeoutMs: 60_000 }), {
      versions: [3, 3],
      keep
    }]
  }),
  ...of('addPartitionsToTxn', {
    'before an abort': [add(({ topic }) => [{ name: topic, partitions: [1] }]), { versions: [3, 3] }]
  }),
  ...of('produce', {
    'before an abort': [facts => produced(facts, 1, `${facts.topic}-tx-3`), {
      versions: [11, 11],
      keep: ({ topics }, { kept }) => kept.set('aborted offset', topics[0]!.partitions[0]!.baseOffset)
    }]
  }),
  ...of('endTxn', { 'an abort': [facts => ({ ...own(facts), committed: false }), { versions: [3, 3] }] }),
  ...of('fetch', {
    // It waits for the marker.
    'an aborted transaction': ({ topic, topicId, kept }) => ({
      maxWaitMs: 5000,
      minBytes: 1,
      isolationLevel: 1,
      topics: [{
        name: topic,
        topicId,
        partitions: [{ index: 1, fetchOffset: kept.get('aborted offset') ?? 0, partitionMaxBytes: 1 << 20 }]
      }]
    })
  })
]
