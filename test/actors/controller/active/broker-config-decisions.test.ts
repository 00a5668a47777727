/** The broker settings in the metadata: their feature level, their snapshot, and their end with their broker. */
import t from 'tap'
import { decideBrokerConfigs } from '../../../../src/actors/controller/active/broker-config-decisions.ts'
import { packState, unpackState } from '../../../../src/actors/controller/metadata/snapshot.ts'
import { MetadataState } from '../../../../src/actors/controller/metadata/state.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import type { NodeId, TopicId } from '../../../../src/base/ids.ts'
import { withInherited } from '../../../../src/config/cluster-defaults.ts'
import { internalConfig, internalTopics } from '../../../../src/protocol/domain/internal-topics.ts'
import { decideAlterConfigs } from '../../../../src/actors/controller/active/topic-decisions.ts'
import type { ConfigChange } from '../../../../src/actors/controller/messages.ts'

const name = 'follower.replication.throttled.rate'

function set (state: MetadataState, broker: string): { errorCode: number, records: number } {
  const changes = [{ name, operation: 'set', value: '5' }] as const
  const { records, results } = decideBrokerConfigs([{ broker, replace: false, changes }], state)
  for (const record of records) state.apply(record)
  return { errorCode: results[0]!.errorCode, records: records.length }
}

t.test('a rate is stored only for a known broker, and only if it changes', async t => {
  const state = new MetadataState([])
  t.same(set(state, '7'), { errorCode: ErrorCode.BROKER_ID_NOT_REGISTERED, records: 0 })
  t.same(set(state, ''), { errorCode: ErrorCode.NONE, records: 1 })
  t.same(set(state, ''), { errorCode: ErrorCode.NONE, records: 0 })
})

t.test('rates survive a snapshot and a new active controller, but not their broker', async t => {
  const state = new MetadataState([])
  state.apply({ kind: 'broker-config-changed', broker: '2', config: { [name]: '5' } })
  const restored = new MetadataState([])
  restored.load(unpackState(packState(state.tables(), [])).tables)
  t.same(restored.clone().brokerConfigs, { 2: { [name]: '5' } })
  restored.apply({ kind: 'broker-struck-off', nodeId: 2 as NodeId })
  t.notOk('brokerConfigs' in restored.tables())
})

type Values = Record<string, string | null>

function clusterWith (config: Record<string, string>) {
  const state = new MetadataState([])
  state.apply({ kind: 'topic-created', name: 'a', id: 'a' as TopicId, partitions: 1, replicas: 1, config })
  const request = (values: Values) => ({
    replace: false,
    changes: Object.entries(values).map(([name, value]): ConfigChange => ({
      name,
      value,
      operation: value === null ? 'delete' : 'set'
    }))
  })
  /** Decides both changes as one request, and returns its first error. */
  const alter = (defaults: Values, own: Values = {}): string | null => {
    const first = decideAlterConfigs([{ topic: 'a', ...request(own) }], state)
    const second = decideBrokerConfigs([{ broker: '', ...request(defaults) }], state, first.records)
    for (const record of [...first.records, ...second.records]) state.apply(record)
    return first.results[0]!.errorMessage ?? second.results[0]!.errorMessage
  }
  return { state, alter }
}

const compact = { 'log.cleanup.policy': 'compact' }

t.test('a default conflicts with a topic, which gets its own value and then tries to delete it', async t => {
  const { alter, state } = clusterWith({ 'ringmq.delay': 'true' })
  t.match(alter({ ...compact, 'log.retention.ms': '5' }), /do not suit topic a: ringmq.delay and cleanup.policy/)
  t.same(state.brokerConfigs, {})
  t.equal(alter(compact, { 'cleanup.policy': 'delete' }), null)
  t.match(alter({}, { 'cleanup.policy': null }), /inherits one of these/)
})

t.test('one request changes a topic and a default, which conflict only together', async t => {
  t.match(clusterWith({}).alter(compact, { 'ringmq.dedup': 'id' }), /do not suit topic a/)
})

t.test('two defaults contradict each other, although no topic inherits both', async t => {
  const { alter } = clusterWith({ 'min.compaction.lag.ms': '0' })
  t.equal(alter({ 'log.cleaner.min.compaction.lag.ms': '9' }), null)
  t.match(alter({ 'log.cleaner.max.compaction.lag.ms': '5' }), /^the default of min.compaction.lag.ms is 9.* 5$/)
})

t.test('defaults reach no internal topic, and do not compact failed messages', async t => {
  const retries = { 'ringmq.retry.of': 'a/g', 'ringmq.delay': 'true' }
  const { alter, state } = clusterWith(retries)
  t.equal(alter({ ...compact, 'log.retention.ms': '5', 'log.message.timestamp.before.max.ms': '5' }), null)
  t.same(withInherited(retries, state), { ...retries, 'retention.ms': '5' })
  for (const config of internalTopics.map(internalConfig)) t.same(withInherited(config, state), config)
})
