/** Static members that restart with the other group protocol. */
import t from 'tap'
import { ReplacedMembers } from '../../../../../src/actors/coordinator/groups/replaced-members.ts'
import { ErrorCode } from '../../../../../src/protocol/domain/error-code.ts'
import { joinFields } from '../group-kit.ts'
import { MemberKit } from './member-kit.ts'

const { FENCED_INSTANCE_ID: fenced, COORDINATOR_LOAD_IN_PROGRESS: waits } = ErrorCode

t.test('a static member replaces its classic predecessor, and the others read meanwhile', async t => {
  const kit = new MemberKit({ initialRebalanceDelayMs: 100 })
  kit.commit()
  const joins = ['i', 'j'].map(instanceId => kit.sendJoin({ instanceId }))
  kit.advance(200)
  const [i, j] = [kit.respond('joined', joins[0]!), kit.respond('joined', joins[1]!)]
  for (const joined of [i, j]) kit.sync(joined)
  kit.world.isDiskFull = true
  const a = kit.join('a', { instanceId: 'i' })
  kit.world.isDiskFull = false
  t.same([kit.join('x', { instanceId: 'other' }).errorCode, kit.heartbeat(i, 'i')], [waits, 0])
  a.beat()
  t.same([a.errorCode, kit.heartbeat(j, 'j')], [waits, ErrorCode.REBALANCE_IN_PROGRESS])
  t.equal(kit.ask('joined', joinFields({ memberId: j.memberId, instanceId: 'j' })).members.length, 1)
  const b = kit.join('b', { instanceId: 'j' })
  t.same([b.errorCode, kit.run(b, a)], [0, ['t0 t1', 't2 t3']])
  const rejoined = kit.ask('joined', joinFields({ memberId: i.memberId, instanceId: 'i' }))
  const synced = kit.respond('synced', kit.sync(i))
  t.same([kit.heartbeat(i, 'i'), kit.commit(i), rejoined.errorCode, synced.errorCode], Array(4).fill(fenced))
  const { usage } = kit.coordinator
  kit.takeOver()
  t.same([kit.listed(), kit.committed(), kit.coordinator.usage], [['g consumer Stable'], ['t-0=5'], usage])
})

for (const hasLeft of [true, false]) {
  t.test(`a classic member replaces a predecessor that has ${hasLeft ? 'left' : 'not left'}`, async t => {
    const kit = new MemberKit()
    const [a, b] = [kit.join('a', { instanceId: 'i' }), kit.join('b', { instanceId: 'j' })]
    for (const invalid of [{ sessionTimeoutMs: 1 }, { protocolType: 'connect' }]) {
      kit.sendJoin({ instanceId: 'i', ...invalid })
    }
    t.same(kit.run(a, b), ['t0 t1', 't2 t3'])
    if (hasLeft) a.beat({ epoch: -2 })
    t.equal(kit.ask('joined', joinFields({ instanceId: 'i' })).errorCode, waits)
    t.same([kit.run(b), a.peek().errorCode], [['t0 t1 t2 t3'], fenced])
    if (hasLeft) b.beat({ epoch: -2 })
    kit.sync(kit.ask('joined', joinFields({ instanceId: 'j' })))
    t.same([kit.listed(), b.peek().errorCode], [['g classic Stable'], fenced])
  })
}

t.test('the oldest replaced members are forgotten', async t => {
  const replaced = new ReplacedMembers()
  for (let index = 0; index < 10_000; index++) replaced.add('g', String(index))
  replaced.checkInvariants()
  t.same(['0', '9000'].map(memberId => replaced.has({ groupId: 'g', memberId })), [false, true])
})
