/** Builds Kafka's state as the readers return it. */
import type { KafkaGroup } from '../../../../src/backup/kafka/state/groups.ts'
import type { Setting, Settings } from '../../../../src/backup/kafka/state/settings.ts'
import type { KafkaState } from '../../../../src/backup/kafka/state/state.ts'
import type { TopicId } from '../../../../src/base/ids.ts'
import { type Acl, Operation, PatternType, Permission, ResourceType } from '../../../../src/protocol/domain/acl.ts'

export const settings = (source: Setting['source'], values: Record<string, string | null>): Settings =>
  Object.fromEntries(Object.entries(values).map(([name, value]) => [name, { value, source }]))

export const topic = (name: string, own: Settings = {}, replicaCounts = [1]): KafkaState['topics'][number] => ({
  name,
  topicId: Buffer.alloc(16, name).toString('hex') as TopicId,
  isInternal: false,
  settings: own,
  partitions: replicaCounts.map((count, index) => ({
    index,
    leaderId: 0,
    leaderEpoch: 0,
    replicaNodes: [...Array(count).keys()],
    isrNodes: [...Array(count).keys()]
  }))
})

/** It has one offset for each partition of `orders`. */
export const group = (id: string, offsets: number[], type = 'classic'): KafkaGroup => ({
  id,
  type,
  protocolType: type === 'classic' ? 'consumer' : type,
  hasMembers: false,
  isAssigned: false,
  isCommitting: false,
  offsets: offsets.map((offset, partition) => ({ topic: 'orders', partition, offset, metadata: 'note' }))
})

export const allow = (principal: string, fields: Partial<Acl> = {}): Acl => ({
  resourceType: ResourceType.Topic,
  resourceName: 'orders',
  patternType: PatternType.Literal,
  principal,
  host: '*',
  operation: Operation.Read,
  permissionType: Permission.Allow,
  ...fields
})

export const deny = (principal: string, fields: Partial<Acl> = {}): Acl =>
  allow(principal, { ...fields, permissionType: Permission.Deny })

export const stateWith = (fields: Partial<KafkaState>): KafkaState => ({
  clusterId: 'kafka',
  brokers: [{ nodeId: 0, rack: null }],
  brokerSettings: [],
  topics: [topic('orders')],
  excludedTopics: [],
  excludedNames: [],
  sizes: new Map(),
  groups: [],
  groupSettings: new Map(),
  transactions: [],
  hasAuthorizer: false,
  hasLoggedIn: false,
  acls: [],
  quotas: [],
  users: [],
  ...fields
})
