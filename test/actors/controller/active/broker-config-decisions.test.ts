/** The broker settings in the metadata: their feature level, their snapshot, and their end with their broker. */
import t from 'tap'
import { decideBrokerConfigs } from '../../../../src/actors/controller/active/broker-config-decisions.ts'
import { packState, unpackState } from '../../../../src/actors/controller/metadata/snapshot.ts'
import { MetadataState } from '../../../../src/actors/controller/metadata/state.ts'
import { ErrorCode } from '../../../../src/domain/error-code.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { brokerConfigLevel } from '../../../../src/base/versions.ts'

const name = 'follower.replication.throttled.rate'

function set (state: MetadataState, broker: string): { errorCode: number, records: number } {
  const changes = [{ name, operation: 'set', value: '5' }] as const
  const { records, results } = decideBrokerConfigs([{ broker, replace: false, changes }], state)
  for (const record of records) state.apply(record)
  return { errorCode: results[0]!.errorCode, records: records.length }
}

t.test('a rate is stored only from its feature level, for a known broker, and if it changes', async t => {
  const state = new MetadataState([])
  state.apply({ kind: 'feature-finalized', level: brokerConfigLevel - 1 })
  t.same(set(state, ''), { errorCode: ErrorCode.INVALID_CONFIG, records: 0 })
  state.apply({ kind: 'feature-finalized', level: brokerConfigLevel })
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
