/** What coordinators refuse while a replica is short of memory, and what goes on. */
import t from 'tap'
import { shareLimits, stateLimits, StateMemory } from '../../../src/actors/common/state-memory.ts'
import { entryBytes } from '../../../src/actors/coordinator/memory-gate.ts'
import type { MemberId } from '../../../src/base/ids.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { Configuration } from '../../../src/replication/raft/configuration.ts'
import type { Fullness } from '../../../src/runtime/memory-budget.ts'
import { override } from '../../support/override.ts'
import { MemberKit, TestMember } from './groups/assigned/member-kit.ts'
import { bytes } from './groups/group-kit.ts'
import { TransactionKit } from './transactions/transaction-kit.ts'

const { NONE, COORDINATOR_NOT_AVAILABLE: refused } = ErrorCode
override(t, stateLimits, { smallTableMax: 0, allowance: 20, drainingAllowance: 100 })
const { family } = shareLimits
override(t, shareLimits, { family: 0 })

function open () {
  const memory = { fullness: 'room' as Fullness }
  const self = { member: 1 as MemberId, name: 'small' }
  const configuration = { voters: [self.member] } as unknown as Configuration
  const stateMemory = new StateMemory({ self, memory, brokers: () => [], monotonicMs: () => 0, onRefusal: () => {} })
    .of({ configuration })
  return { memory, stateMemory, kit: new MemberKit({}, { stateMemory }) }
}

/** Repeats a request, and returns the last error code. */
const flood = (ask: (index: number) => number, length = 100): number => Array.from({ length }, (_, i) => ask(i)).at(-1)!
const join = (kit: MemberKit, metadata: string, memberId = '') =>
  kit.respond(
    'joined',
    kit.sendJoin({ memberId, memberIdRequired: false, protocols: [{ name: 'range', metadata: bytes(metadata) }] })
  )

t.test('new consumers start on a broker that is full of something else', async t => {
  const { kit, memory } = open()
  memory.fullness = 'critical'
  const joined = join(kit, 'm')
  t.equal(kit.respond('synced', kit.sync(joined, { [joined.memberId]: 'all' })).errorCode, NONE)
  t.equal(kit.commit(joined), NONE)
  t.same(kit.run(kit.join('a', { groupId: 'h', type: 'share' })), ['t0 t1 t2 t3'])
})

t.test('a flood of groups is refused until memory recovers, and an existing group still grows', async t => {
  const { kit, memory } = open()
  kit.commit()
  memory.fullness = 'critical'
  t.equal(flood(index => kit.commit({ groupId: `new-${index}` })), refused)
  t.match(new TestMember(kit, 'a', { groupId: 'h' }).peek().errorMessage, /broker small is short of memory/)
  const changes = [{ name: 'share.auto.offset.reset', value: 'earliest' }]
  const settings = { groupId: 'h'.repeat(1000), changes, replaces: false, validateOnly: false }
  t.equal(kit.ask('group-altered', { kind: 'alter-group-settings', ...settings }).errorCode, refused)
  t.equal(kit.commit({ partition: 1 }), NONE)
  t.equal(kit.commit({ metadata: 'x'.repeat(4000) }), refused)
  t.equal(join(kit, 'x'.repeat(4000)).errorCode, refused)
  const joined = join(kit, 'm')
  t.equal(joined.errorCode, NONE)
  t.equal(kit.respond('synced', kit.sync(joined, { [joined.memberId]: 'x'.repeat(4000) })).errorCode, refused)
  memory.fullness = 'room'
  t.equal(kit.commit({ groupId: 'h' }), NONE)
})

t.test('groups rebalance and commit although a flood takes every byte that they release', async t => {
  const { kit, memory } = open()
  const first = join(kit, 'm')
  const assignments = { [first.memberId]: 'x'.repeat(5000) }
  kit.sync(first, assignments)
  kit.commit(first)
  const [a, b] = [kit.join('a', { groupId: 'h' }), kit.join('b', { groupId: 'h' })]
  kit.run(a, b)
  kit.commit({ groupId: 'flood' })
  memory.fullness = 'critical'
  kit.checkInterval = 100
  let partition = 0
  const offsetCount = stateLimits.drainingAllowance * entryBytes / 32 + 1
  const fill = () => flood(() => kit.commit({ groupId: 'flood', partition: ++partition }), offsetCount)
  t.equal(fill(), refused)
  const second = join(kit, 'with the partitions that it owns', first.memberId)
  b.beat({ epoch: -1 })
  t.equal(fill(), refused)
  t.equal(kit.respond('synced', kit.sync(second, assignments)).errorCode, NONE)
  t.equal(kit.commit({ ...second, metadata: 'short' }), NONE)
  t.same(kit.run(a), ['t0 t1 t2 t3'])
})

t.test('a flood of transactional ids is refused, and a known id starts again and commits', async t => {
  const { stateMemory, memory } = open()
  const kit = new TransactionKit({ stateMemory })
  memory.fullness = 'critical'
  t.equal(kit.init().errorCode, NONE)
  t.equal(flood(index => kit.init({ transactionalId: `new-${index}` }).errorCode), refused)
  const producer = kit.begin()
  t.equal(kit.join(producer), NONE)
  t.equal(kit.end(producer).errorCode, NONE)
})

const letters = (index: number): string => String(index).replace(/\d/g, digit => 'qrstuvwxyz'[Number(digit)]!)
for (const suffix of [String, letters]) {
  t.test(`another team's first group and offset get in beside a flood like new-${suffix(12)}`, async t => {
    override(t, shareLimits, { family })
    const { kit, memory } = open()
    memory.fullness = 'critical'
    t.equal(flood(index => kit.commit({ groupId: `new-${suffix(index)}` }), 200), refused)
    const joined = join(kit, 'm')
    t.equal(kit.respond('synced', kit.sync(joined, { [joined.memberId]: 'all' })).errorCode, NONE)
    t.equal(kit.commit(joined), NONE)
    t.equal(kit.commit({ groupId: 'news' }), suffix === String ? NONE : refused)
    t.same(kit.run(kit.join('a', { groupId: 'h' })), ['t0 t1 t2 t3'])
    t.equal(flood(index => kit.commit({ groupId: String.fromCharCode(0x100 + index) })), refused, 'shares are few')
  })
}

t.test("another team's transactional id gets in beside a flood", async t => {
  override(t, shareLimits, { family })
  const { stateMemory, memory } = open()
  const kit = new TransactionKit({ stateMemory })
  memory.fullness = 'critical'
  t.equal(flood(index => kit.init({ transactionalId: `new-${index}` }).errorCode, 300), refused)
  t.equal(kit.init().errorCode, NONE)
})
