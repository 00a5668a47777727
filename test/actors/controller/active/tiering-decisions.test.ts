/** The settings of tiered topics, their generation, and what replicas make of them. */
import t from 'tap'
import { decideBrokerConfigs } from '../../../../src/actors/controller/active/broker-config-decisions.ts'
import { newConfig } from '../../../../src/actors/controller/active/config-decisions.ts'
import { decideAlterConfigs } from '../../../../src/actors/controller/active/topic-decisions.ts'
import type { ConfigChange } from '../../../../src/actors/controller/messages.ts'
import { MetadataState } from '../../../../src/actors/controller/metadata/state.ts'
import type { TopicId } from '../../../../src/base/ids.ts'
import { partitionConfig } from '../../../../src/actors/partition/partition-config.ts'
import { withInherited } from '../../../../src/config/cluster-defaults.ts'
import { brokerConfig } from '../../../../src/config/config.ts'
import { generationKey } from '../../../../src/config/tiering.ts'
import { groupsTopic, internalConfig } from '../../../../src/protocol/domain/internal-topics.ts'
import { registered } from '../records.ts'

type Values = Record<string, string | null>

const on = { 'remote.storage.enable': 'true' }
const deleting = { 'remote.log.delete.on.disable': 'true' }

function topicWith (config: Record<string, string>, lacks?: string) {
  const archive = { lacks, defaults: { 'retention.ms': 1000, 'retention.bytes': -1 } }
  const state = new MetadataState([])
  state.apply({ kind: 'topic-created', name: 'a', id: 'a' as TopicId, partitions: 1, replicas: 1, config })
  const changesOf = (values: Values): ConfigChange[] =>
    Object.entries(values).map(([name, value]) => ({ name, value, operation: value === null ? 'delete' : 'set' }))
  const apply = ({ records, results }: ReturnType<typeof decideAlterConfigs>): string | null => {
    for (const record of records) state.apply(record)
    state.checkInvariants()
    return results[0]!.errorMessage
  }
  return {
    state,
    alter: (values: Values, replace = false) =>
      apply(decideAlterConfigs([{ topic: 'a', replace, changes: changesOf(values) }], state, archive)),
    setDefaults: (values: Values) =>
      apply(decideBrokerConfigs([{ broker: '', replace: false, changes: changesOf(values) }], state, [], archive)),
    ofReplica: (options = {}) =>
      partitionConfig(brokerConfig(options), withInherited(state.topicByName('a')!.config, state))
  }
}

t.test('the generation rises with each switch, and no request can set, delete or drop it', async t => {
  const { alter, ofReplica } = topicWith({})
  t.equal(ofReplica().archive, undefined)
  for (const [values, generation] of [[on, 1], [on, 1], [deleting, 2], [{}, 2], [on, 3], [on, 3]] as const) {
    t.equal(alter(values, true), null)
    t.has(ofReplica().archive, { generation, isEnabled: values === on })
  }
  for (const value of ['1', '3', null]) t.match(alter({ [generationKey]: value }), /only the cluster can change/)
  t.match(newConfig({ ...on, [generationKey]: '7' }).problem, /only the cluster can change/)
})

t.test('no way of turning tiering off deletes the archive without consent', async t => {
  const { alter } = topicWith(on)
  const refusal = /needs remote.log.delete.on.disable=true/
  for (const value of ['false', ' FALSE ', null]) t.match(alter({ 'remote.storage.enable': value }), refusal)
  t.match(alter({ 'retention.ms': '5' }, true), refusal)
  t.equal(alter({ 'remote.storage.enable': 'True' }), null)
})

t.test('local limits stay within the total ones, wherever those come from', async t => {
  const { alter, setDefaults, ofReplica } = topicWith(on)
  t.match(alter({ 'local.retention.ms': '1001' }), /must not exceed retention.ms, which is 1000 by default$/)
  t.match(alter({ 'local.retention.bytes': '-1', 'retention.bytes': '5' }), /is -1 \(no limit\), but must not exceed/)
  t.match(setDefaults({ 'log.local.retention.ms': '1001' }), /the default of local.retention.ms is 1001/)
  t.equal(setDefaults({ 'log.local.retention.ms': '500' }), null)
  t.match(alter({ 'retention.ms': '400' }), /inherits one of these/)
  t.equal(alter({ 'local.retention.bytes': '70' }), null)
  t.match(setDefaults({ 'log.retention.bytes': '60' }), /do not suit topic a: local.retention.bytes is 70/)
  t.same(ofReplica().archive!.local, { retentionMs: 500, retentionBytes: 70 })
  const paused = { 'remote.log.copy.disable': 'true', 'retention.bytes': '70' }
  t.match(alter(paused), /local.retention.ms must be -2 or equal retention.ms/)
  t.equal(alter({ ...paused, 'local.retention.ms': '-2', 'retention.ms': '900' }), null)
  t.has(ofReplica().archive, { isPaused: true, local: { retentionMs: 900, retentionBytes: 70 } })
})

t.test("a local limit may exceed the controller's default if another broker's is longer", async t => {
  const { state, alter } = topicWith(on)
  state.apply(registered(1, { retention: { retentionMs: 9000, retentionBytes: -1, isSuspended: false } }))
  t.equal(alter({ 'local.retention.ms': '5000' }), null)
  t.match(alter({ 'local.retention.ms': '9001' }), /which is 9000 by default$/)
})

t.test('values that had no effect in earlier releases matter only once the topic is tiered', async t => {
  const stored = { 'local.retention.ms': '-1', 'local.retention.bytes': '1', 'remote.log.copy.disable': 'true' }
  const { alter, ofReplica } = topicWith(stored)
  t.equal(alter({ 'retention.ms': '5', 'local.retention.bytes': '2', 'remote.storage.enable': 'false' }), null)
  t.has(ofReplica(), { archive: undefined, retentionMs: 5, retentionBytes: -1 })
  t.match(alter(on), /local.retention.bytes must be -2/)
})

t.test('compacted and internal topics are refused, in either order and through defaults', async t => {
  const refusal = /remote.storage.enable and cleanup.policy=compact exclude each other/
  t.match(topicWith(on).alter({ 'cleanup.policy': 'delete, compact' }), refusal)
  t.match(topicWith({ 'cleanup.policy': 'compact' }).alter(on), refusal)
  t.match(topicWith(on).setDefaults({ 'log.cleanup.policy': 'compact' }), refusal)
  const { alter, setDefaults } = topicWith({})
  setDefaults({ 'log.cleanup.policy': 'compact' })
  t.match(alter(on), /exclude each other.*inherits/)
  t.equal(alter({ ...on, 'cleanup.policy': 'delete' }), null)
  t.match(alter({ 'cleanup.policy': null }), refusal)
  t.match(topicWith(internalConfig(groupsTopic)).alter(on), /is an internal topic/)
})

t.test('a tiered topic can be altered and turned off after the store has been taken away', async t => {
  const { alter } = topicWith(on, 'a store')
  t.equal(alter({ 'retention.ms': '5' }), null)
  t.equal(alter(deleting, true), null)
  t.equal(alter(on), 'remote.storage.enable needs a store')
})

t.test('local limits still free the disks while nothing expires', async t => {
  const config = { ...on, 'retention.ms': '900', 'local.retention.ms': '5' }
  const wanted = { retentionMs: -1, archive: { local: { retentionMs: 5 } } }
  t.has(topicWith(config).ofReplica({ restoreFrom: 'backups', restoreBackup: 'one' }), wanted)
  t.has(topicWith({ ...config, 'cleanup.policy': '' }).ofReplica(), wanted)
})
