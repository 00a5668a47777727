/** The limits of users, ACLs and quotas, and their place in snapshots. */
import t from 'tap'
import { decideSecurity } from '../../../../src/actors/controller/active/security-decisions.ts'
import { Metadata } from '../../../../src/actors/controller/metadata/metadata.ts'
import type { PackedState } from '../../../../src/actors/controller/metadata/snapshot.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { decode, encode } from '../../../../src/base/encoding/msgpack.ts'
import type { SecurityEdit } from '../../../../src/security/edit.ts'
import { securityLimits } from '../../../../src/security/tables.ts'
import { aclOf, verifier } from '../../../security/acls.ts'
import {
  FullBrokers,
  type FullBrokersDependencies,
  spareSecurityBytes
} from '../../../../src/actors/controller/degraded/full-brokers.ts'
import type { MemberId } from '../../../../src/base/ids.ts'

const { NONE, POLICY_VIOLATION, INVALID_REQUEST } = ErrorCode
const createAcl = (name: unknown): SecurityEdit => ({ kind: 'create-acl', acl: aclOf({ resourceName: String(name) }) })
const setUser = (name: unknown): SecurityEdit => ({
  kind: 'set-credential',
  user: String(name),
  mechanism: 'SCRAM-SHA-256',
  verifier,
  disconnect: false
})
const setQuota = (name: unknown): SecurityEdit => ({
  kind: 'alter-quota',
  entity: { user: String(name), 'client-id': null },
  set: { producer_byte_rate: 1 },
  remove: []
})

function open () {
  const metadata = new Metadata([])
  const dependencies = { options: { member: 1 }, state: metadata.state, changed: () => {} }
  const fullBrokers = new FullBrokers(dependencies as unknown as FullBrokersDependencies)
  const alter = (...edits: SecurityEdit[]) => {
    const decided = decideSecurity({ author: 'User:admin', edits }, metadata.state, fullBrokers)
    for (const record of decided.records) metadata.apply(record)
    return { ...decided, codes: decided.results.map(({ errorCode }) => errorCode) }
  }
  return { metadata, alter, fullBrokers }
}

t.test('a snapshot restores the tables, and a clone is independent', async t => {
  const { metadata, alter } = open()
  t.match(alter(createAcl('a'), createAcl('a'), setUser('a'), setQuota('a')), { records: { length: 3 } })
  t.same(alter(createAcl('a'), setQuota('a')).records, [], 'a repetition stores nothing')
  const restored = new Metadata([])
  restored.restore(decode<PackedState>(encode(metadata.snapshot())))
  t.same(restored.state.security, metadata.state.security)
  const clone = metadata.state.clone()
  alter(
    { kind: 'delete-acls', filter: aclOf({ resourceName: 'a' }) },
    { kind: 'remove-credential', user: 'a', mechanism: 'SCRAM-SHA-256' },
    { kind: 'alter-quota', entity: { 'client-id': null, user: 'a' }, set: {}, remove: ['producer_byte_rate'] }
  )
  t.match(metadata.state.security, { bytes: 0, version: 6 })
  t.same(clone.security, restored.state.security)
})

t.test('each table has its limit, and a request may neither match nor scan without bound', async t => {
  const { metadata, alter } = open()
  for (
    const [editOf, limit] of [
      [createAcl, securityLimits.acls],
      [setUser, securityLimits.users],
      [setQuota, securityLimits.quotas]
    ] as const
  ) {
    alter(...Array.from({ length: limit - 1 }, (_, i) => editOf(i)))
    t.same(alter(editOf('last'), editOf('more'), editOf(0)).codes, [NONE, POLICY_VIOLATION, NONE])
  }
  const { security } = metadata.state
  t.ok(encode(security.pack()).length <= security.bytes, 'the estimate covers the snapshot')
  const all: SecurityEdit = { kind: 'delete-acls', filter: { ...aclOf(), resourceName: null } }
  const none: SecurityEdit = { kind: 'delete-acls', filter: { ...all.filter, principal: 'User:bob' } }
  t.match(alter(all), { errorCode: INVALID_REQUEST, errorMessage: /match too many/ })
  t.match(alter(...Array.from({ length: 100 }, () => none)), { errorCode: INVALID_REQUEST, errorMessage: /split/ })
  t.equal(security.acls.size, securityLimits.acls)
})

t.test('long names reach the limit in bytes first', async t => {
  const { metadata, alter } = open()
  const { codes } = alter(...Array.from({ length: 6000 }, (_, i) => createAcl('€'.repeat(1000) + i)))
  t.same([codes[0], codes.at(-1)], [NONE, POLICY_VIOLATION])
  t.ok(metadata.state.security.bytes <= securityLimits.bytes)
})

t.test('while a broker is short of memory, a few entries are added and a flood is refused', async t => {
  const { alter, fullBrokers } = open()
  fullBrokers.learn(2 as MemberId, 'full')
  t.same(alter(setQuota('a'), setUser('a')).codes, [NONE, NONE])
  const flood = Array.from({ length: spareSecurityBytes / 512 }, (_, index) => createAcl(`${index}`.padEnd(512)))
  t.match(alter(...flood).results.at(-1), { errorCode: ErrorCode.NOT_ENOUGH_REPLICAS, errorMessage: /short of memory/ })
  t.same(alter(setUser('a')).codes, [NONE], 'a password can still change')
  fullBrokers.learn(2 as MemberId, 'room')
  t.equal(alter(...flood).codes.at(-1), NONE)
})
