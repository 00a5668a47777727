/** Probes for group settings, and for the members of consumer groups (KIP-848). */
import type { RequestToWrite, ResponseToRead } from '../../../../src/protocol/api.ts'
import type { Apis } from '../../../../src/protocol/apis.ts'
import { type Facts, nowhere, of, type Probe } from './probe.ts'

type Heartbeat = RequestToWrite<Apis['consumerGroupHeartbeat']>
type HeartbeatResponse = ResponseToRead<Apis['consumerGroupHeartbeat']>

const groupResource = 32
const configured = ({ topic }: Facts): string => `${topic}-configured`
export const consumerGroup = ({ topic }: Facts, version = 1): string => `${topic}-consumers-v${version}`

export function setting (
  resourceName: string,
  name: string,
  value: string | null,
  configOperation = 0
): RequestToWrite<Apis['incrementalAlterConfigs']> {
  return {
    resources: [{ resourceType: groupResource, resourceName, configs: [{ name, value, configOperation }] }],
    validateOnly: false
  }
}

const described = (
  resourceName: string,
  configurationKeys: string[] | null
): RequestToWrite<Apis['describeConfigs']> => ({
  resources: [{ resourceType: groupResource, resourceName, configurationKeys }]
})

const settingProbes = [
  ...of('incrementalAlterConfigs', {
    'a group setting': facts => setting(configured(facts), 'share.record.lock.duration.ms', '20000'),
    'a deleted group setting': facts => setting(configured(facts), 'share.isolation.level', null, 1),
    'an unknown group setting': facts => setting(configured(facts), nowhere, '1'),
    'a bad group setting': facts => setting(configured(facts), 'share.auto.offset.reset', 'never'),
    'a group setting without a value': facts => setting(configured(facts), 'share.auto.offset.reset', null),
    'appending to a group setting': facts => setting(configured(facts), 'share.auto.offset.reset', 'latest', 2),
    'a short lock': ({ topic }) => setting(`${topic}-short`, 'share.record.lock.duration.ms', '1000'),
    'a start by duration': ({ topic }) => setting(`${topic}-short`, 'share.auto.offset.reset', 'by_duration:PT1H'),
    'a group without a name': () => setting('', 'share.auto.offset.reset', 'latest')
  }),
  ...of('alterConfigs', { 'a group': ({ topic }) => setting(`${topic}-short`, 'share.auto.offset.reset', 'latest') }),
  ...of('describeConfigs', {
    'a group setting': [facts => described(configured(facts), ['share.record.lock.duration.ms']), {
      until: ({ results }) => results[0]!.configs[0]?.value === '20000'
    }],
    'an unknown group': () => described(nowhere, null),
    'a group without a name': () => described('', null)
  }),
  ...of('listConfigResources', { groups: [() => ({ resourceTypes: [groupResource] }), { versions: [1, Infinity] }] })
]

const heartbeat = (facts: Facts, fields: Partial<Heartbeat> = {}): Heartbeat => ({
  groupId: consumerGroup(facts, facts.version),
  memberId: 'first',
  memberEpoch: facts.kept.get(consumerGroup(facts, facts.version)) ?? 0,
  ...fields
})

export const join = (facts: Facts, fields: Partial<Heartbeat> = {}): Heartbeat =>
  heartbeat(facts, {
    memberEpoch: 0,
    instanceId: 'instance',
    rebalanceTimeoutMs: 60_000,
    subscribedTopicNames: [facts.topic],
    topicPartitions: [],
    ...fields
  })

export const isAssigned = ({ assignment }: HeartbeatResponse): boolean => assignment?.topicPartitions.length === 1

const commit = (facts: Facts, memberId: string, epochChange: number) => ({
  groupId: consumerGroup(facts),
  memberId,
  generationIdOrMemberEpoch: facts.kept.get(consumerGroup(facts)) + epochChange,
  topics: [{ name: facts.topic, topicId: facts.topicId, partitions: [{ index: 0, committedOffset: 1 }] }]
})

const consumerProbes = [
  ...of('consumerGroupHeartbeat', {
    'without a group id': facts => join(facts, { groupId: '' }),
    'without a member id': [facts => join(facts, { memberId: '' }), { versions: [1, 1] }],
    'without a subscription': facts => join(facts, { subscribedTopicNames: null }),
    'without a rebalance timeout': facts => join(facts, { rebalanceTimeoutMs: -1 }),
    'an empty instance id': facts => join(facts, { instanceId: '' }),
    'an unknown assignor': facts => join(facts, { serverAssignor: nowhere }),
    'a bad pattern': [facts => join(facts, { subscribedTopicRegex: '(' }), { versions: [1, 1] }],
    'an epoch below -2': facts => heartbeat(facts, { memberEpoch: -3 }),
    'an unknown group': facts => heartbeat(facts, { groupId: nowhere, memberEpoch: 1 }),
    'a join': [facts => join(facts), {
      keep: ({ memberEpoch }, facts) => facts.kept.set(consumerGroup(facts, facts.version), memberEpoch)
    }],
    'the owned partitions': facts =>
      heartbeat(facts, { topicPartitions: [{ topicId: facts.topicId, partitions: [0, 1] }] }),
    'no change': facts => heartbeat(facts),
    'an unknown member': facts => heartbeat(facts, { memberId: 'nobody' }),
    'a later epoch': facts => heartbeat(facts, { memberEpoch: 99 }),
    'an instance id in use': facts => join(facts, { memberId: 'second' }),
    'the instance id of another': facts => heartbeat(facts, { memberId: 'second', instanceId: 'instance' })
  }),
  ...of('consumerGroupDescribe', {
    'a stable group': facts => ({ groupIds: [consumerGroup(facts)], includeAuthorizedOperations: true }),
    'unknown and empty ids': () => ({ groupIds: [nowhere, ''] })
  }),
  ...of('describeGroups', { 'a consumer group': facts => ({ groups: [consumerGroup(facts)] }) }),
  ...of('listGroups', { 'consumer groups': [() => ({ typesFilter: ['Consumer'] }), { versions: [5, Infinity] }] }),
  ...of('offsetCommit', {
    'with the member epoch': [facts => commit(facts, 'first', 0), { versions: [9, Infinity] }],
    'with a later member epoch': [facts => commit(facts, 'first', 1), { versions: [9, Infinity] }],
    'by a stranger to a consumer group': [facts => commit(facts, 'nobody', 0), { versions: [9, Infinity] }]
  }),
  ...of('offsetDelete', { 'of a subscribed consumer group': facts => commit(facts, '', 0) }),
  ...of('deleteGroups', { 'a consumer group with a member': facts => ({ groupNames: [consumerGroup(facts)] }) }),
  ...of('consumerGroupHeartbeat', {
    'a static member leaves': facts => heartbeat(facts, { memberEpoch: -2, instanceId: 'instance' }),
    'its successor joins': facts => join(facts, { memberId: 'second' }),
    'a leave': facts => heartbeat(facts, { memberId: 'second', memberEpoch: -1 }),
    'a second leave': facts => heartbeat(facts, { memberId: 'second', memberEpoch: -1 })
  }),
  ...of('consumerGroupDescribe', { 'an empty group': facts => ({ groupIds: [consumerGroup(facts)] }) })
]

export const memberProbes: readonly Probe[] = [...settingProbes, ...consumerProbes]
