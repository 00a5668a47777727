/** Probes for share groups: one member joins, works on six records and leaves, and then the offsets are changed. */
import type { RequestToWrite } from '../../../../src/protocol/api.ts'
import type { Apis } from '../../../../src/protocol/apis.ts'
import { AcknowledgeType } from '../../../../src/protocol/group-fields.ts'
import { batchOf } from '../../../broker/requests.ts'
import { consumerGroup, isAssigned, join, setting } from './member-probes.ts'
import { type Facts, nowhere, of, type Probe, timeoutMs, unknownId } from './probe.ts'

type Fetch = RequestToWrite<Apis['shareFetch']>
type Heartbeat = RequestToWrite<Apis['shareGroupHeartbeat']>

const { accept, release, reject, renew } = AcknowledgeType
const memberId = 'AAAAAAAAAAAAAAAAAAAAAg'
/** The name of the group, and of its topic. */
const shared = ({ topic }: Facts): string => `${topic}-shared`
const limits = { maxWaitMs: 500, maxRecords: 4, batchSize: 4 }
/** For a fetch that must return records, which can take long on a busy machine. */
const patient = { maxWaitMs: timeoutMs }
/** For a request that changes records, and so cannot be repeated in each version. */
const once = { versions: [2, 2] } as const

const heartbeat = (facts: Facts, fields: Partial<Heartbeat> = {}): Heartbeat => ({
  groupId: shared(facts),
  memberId,
  memberEpoch: facts.kept.get('share epoch') ?? 0,
  subscribedTopicNames: [shared(facts)],
  ...fields
})

/** Returns a ShareFetch or ShareAcknowledge. Unless `fields` has an epoch, it gets the session's next one. */
function request (facts: Facts, fields: Partial<Fetch> = {}): Fetch {
  const shareSessionEpoch: number = fields.shareSessionEpoch ?? facts.kept.get('session epoch') ?? 0
  if (fields.shareSessionEpoch === undefined) facts.kept.set('session epoch', shareSessionEpoch + 1)
  const topics = [{ topicId: facts.kept.get('shared id'), partitions: [{ index: 0 }] }]
  return { groupId: shared(facts), memberId, shareSessionEpoch, ...limits, topics, ...fields }
}

function acknowledging (facts: Facts, batches: number[][], fields: Partial<Fetch> = {}): Fetch {
  const acknowledgementBatches = batches.map(([first, last, ...acknowledgeTypes]) => (
    { firstOffset: first!, lastOffset: last!, acknowledgeTypes }
  ))
  const topics = [{ topicId: facts.kept.get('shared id'), partitions: [{ index: 0, acknowledgementBatches }] }]
  return request(facts, { topics, ...fields })
}

function unknownPartitions (facts: Facts): Fetch {
  const acknowledgementBatches = [{ firstOffset: 0, lastOffset: 0, acknowledgeTypes: [accept] }]
  const partitions = [{ index: 9, acknowledgementBatches }]
  return request(facts, { topics: [unknownId, facts.topicId].map(topicId => ({ topicId, partitions })) })
}

const reset = (groupId: string, name: string, index = 0): RequestToWrite<Apis['alterShareGroupOffsets']> => (
  { groupId, topics: [{ name, partitions: [{ index, startOffset: 2 }] }] }
)

const joinProbes = [
  ...of('createTopics', {
    'for a share group': [
      facts => ({ timeoutMs, topics: [{ name: shared(facts), numPartitions: 1, replicationFactor: 1 }] }),
      { versions: [7, 7], keep: ({ topics }, { kept }) => kept.set('shared id', topics[0]!.topicId) }
    ]
  }),
  ...of('produce', {
    'for a share group': [
      facts => ({
        acks: -1,
        timeoutMs,
        topics: [{ name: shared(facts), partitions: [{ index: 0, records: batchOf(['one', 'two']) }] }]
      }),
      { versions: [9, 11], until: ({ topics }) => topics[0]!.partitions[0]!.errorCode === 0 }
    ]
  }),
  ...of('incrementalAlterConfigs', {
    'the start of a share group': facts => setting(shared(facts), 'share.auto.offset.reset', 'earliest')
  }),
  ...of('shareGroupHeartbeat', {
    'without a group id': facts => heartbeat(facts, { groupId: '' }),
    'without a member id': facts => heartbeat(facts, { memberId: '' }),
    'without a subscription': facts => heartbeat(facts, { subscribedTopicNames: null }),
    'an epoch below -1': facts => heartbeat(facts, { memberEpoch: -2 }),
    'an unknown group': facts => heartbeat(facts, { groupId: nowhere, memberEpoch: 1 }),
    'a consumer group': facts => heartbeat(facts, { groupId: consumerGroup(facts) }),
    'a join': [facts => heartbeat(facts), {
      until: isAssigned,
      keep: ({ memberEpoch }, { kept }) => kept.set('share epoch', memberEpoch)
    }],
    'no change': facts => heartbeat(facts, { subscribedTopicNames: null }),
    'an unknown member': facts => heartbeat(facts, { memberId: 'nobody' }),
    'a later epoch': facts => heartbeat(facts, { memberEpoch: 99 })
  }),
  ...of('shareGroupDescribe', {
    'a stable group': facts => ({ groupIds: [shared(facts)], includeAuthorizedOperations: true }),
    'other ids': facts => ({ groupIds: [nowhere, '', consumerGroup(facts)] })
  }),
  ...of('consumerGroupHeartbeat', { 'a share group': facts => join(facts, { groupId: shared(facts) }) }),
  ...of('consumerGroupDescribe', { 'a share group': facts => ({ groupIds: [shared(facts)] }) }),
  ...of('listGroups', { 'share groups': [() => ({ typesFilter: ['share'] }), { versions: [5, Infinity] }] })
]

const recordProbes = [
  ...of('shareFetch', {
    'without a group id': facts => request(facts, { groupId: null, shareSessionEpoch: 0 }),
    'a long member id': facts => request(facts, { memberId: 'm'.repeat(37), shareSessionEpoch: 0 }),
    'without a session': facts => request(facts, { shareSessionEpoch: 1 }),
    'closing no session': facts => request(facts, { shareSessionEpoch: -1, topics: [] }),
    'opening with acknowledgements': facts => acknowledging(facts, [[0, 0, accept]], { shareSessionEpoch: 0 }),
    'a renewal that waits': [facts => request(facts, { isRenewAck: true, shareSessionEpoch: 0 }), once],
    'two batches': [facts => request(facts), {
      versions: [1, 1],
      until: ({ topics }) => topics.some(({ partitions }) => partitions[0]!.records.length > 0)
    }],
    'a renewal': [
      facts => acknowledging(facts, [[0, 0, renew]], { isRenewAck: true, maxWaitMs: 0, maxBytes: 0, maxRecords: 0 }),
      once
    ],
    'acknowledgements and the rest': [facts => acknowledging(facts, [[0, 1, accept, reject]], patient), once],
    'nothing new': facts => request(facts, { topics: [] })
  }),
  ...of('shareAcknowledge', {
    'without a member id': facts => request(facts, { memberId: null, shareSessionEpoch: 1 }),
    'without a session': facts => acknowledging(facts, [[2, 2, accept]], { memberId: 'nobody', shareSessionEpoch: 1 }),
    'descending offsets': facts => acknowledging(facts, [[3, 3, accept], [2, 2, accept]]),
    'too few types': facts => acknowledging(facts, [[2, 4, accept, accept]]),
    'an unknown type': facts => acknowledging(facts, [[2, 2, 5]]),
    'an undeclared renewal': facts => acknowledging(facts, [[2, 2, renew]]),
    'beyond the log': facts => acknowledging(facts, [[99, 99, accept]]),
    'unknown partitions': facts => unknownPartitions(facts),
    'a renewal': [facts => acknowledging(facts, [[2, 3, renew]], { isRenewAck: true }), once],
    'a release': [facts => acknowledging(facts, [[2, 3, release], [4, 4, accept]]), once],
    'a released record': facts => acknowledging(facts, [[2, 2, accept]]),
    'an accepted record': facts => acknowledging(facts, [[4, 4, accept]])
  }),
  ...of('shareFetch', {
    'a redelivery': [facts => request(facts, patient), once],
    'a wrong epoch': facts => request(facts, { shareSessionEpoch: 9999 }),
    'an unknown partition': facts =>
      request(facts, { topics: [{ topicId: facts.topicId, partitions: [{ index: 9 }] }] }),
    'an unknown topic id': facts => request(facts, { topics: [{ topicId: unknownId, partitions: [{ index: 0 }] }] })
  }),
  ...of('shareAcknowledge', {
    'a close': [facts => acknowledging(facts, [[2, 2, accept]], { shareSessionEpoch: -1 }), once]
  })
]

const offsetProbes = [
  ...of('describeShareGroupOffsets', {
    'all topics': facts => ({ groups: [{ groupId: shared(facts) }] }),
    'other topics': facts => ({
      groups: [{ groupId: shared(facts), topics: [nowhere, facts.topic].map(name => ({ name, partitions: [0] })) }]
    }),
    'other groups': facts => ({ groups: [nowhere, consumerGroup(facts)].map(groupId => ({ groupId })) })
  }),
  ...of('alterShareGroupOffsets', { 'with a member': facts => reset(shared(facts), shared(facts)) }),
  ...of('deleteShareGroupOffsets', { 'with a member': facts => reset(shared(facts), shared(facts)) }),
  ...of('deleteGroups', { 'a share group with a member': facts => ({ groupNames: [shared(facts)] }) }),
  ...of('shareGroupHeartbeat', { 'a leave': facts => heartbeat(facts, { memberEpoch: -1 }) }),
  ...of('offsetCommit', {
    'to a share group': [facts => ({
      groupId: shared(facts),
      memberId: '',
      topics: [{ name: shared(facts), partitions: [{ index: 0, committedOffset: 1 }] }]
    }), { versions: [9, 9] }]
  }),
  ...of('alterShareGroupOffsets', {
    'a reset': facts => reset(shared(facts), shared(facts)),
    'a new group': facts => reset(`${shared(facts)}-new`, shared(facts)),
    'an unknown partition': facts => reset(shared(facts), shared(facts), 9)
  }),
  ...of('describeShareGroupOffsets', { 'after a reset': facts => ({ groups: [{ groupId: shared(facts) }] }) }),
  ...(['alterShareGroupOffsets', 'deleteShareGroupOffsets'] as const).flatMap(api =>
    of(api, {
      'an unknown topic': facts => reset(shared(facts), nowhere),
      'without a group id': facts => reset('', shared(facts)),
      'a consumer group': facts => reset(consumerGroup(facts), shared(facts))
    })
  ),
  ...of('deleteShareGroupOffsets', {
    'an unknown group': facts => reset(nowhere, shared(facts)),
    'a topic without offsets': facts => reset(shared(facts), facts.topic),
    'a topic': facts => reset(shared(facts), shared(facts))
  }),
  ...of('deleteGroups', { 'an empty share group': facts => ({ groupNames: [shared(facts)] }) })
]

export const shareProbes: readonly Probe[] = [...joinProbes, ...recordProbes, ...offsetProbes]
