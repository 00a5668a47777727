/** Many members at once: their changes are committed together, and their target is computed in slices. */
import t from 'tap'
import { ErrorCode } from '../../../../../src/protocol/domain/error-code.ts'
import { type Fields, labels, MemberKit, TestMember } from './member-kit.ts'

const crowd = (kit: MemberKit, length: number, fields?: Fields): TestMember[] =>
  Array.from({ length }, (_, index) => new TestMember(kit, `m${index}`, fields))

/** Commits what has been proposed so far, as one write of the log does. */
function write (kit: MemberKit): void {
  for (let left = kit.log.pending.length; left > 0; left--) kit.commitOne()
}

/** Lets all members send an offset commit and a heartbeat at once. Returns the number of writes that this took. */
function beatTogether (kit: MemberKit, members: readonly TestMember[], fields?: Fields): number {
  const sent = members.map(member => {
    const { memberId, epoch: generation } = member
    kit.send({ kind: 'offset-commit', groupId: 'g', memberId, generation, instanceId: null, topics: [] })
    return member.send(fields)
  })
  let writes = 0
  for (; kit.log.pending.length > 0; writes++) write(kit)
  members.forEach((member, index) => member.take(sent[index]!))
  return writes
}

for (const type of ['consumer', 'share'] as const) {
  t.test(`waiting joins, reconciliations and leaves of a ${type} group are committed together`, async t => {
    const kit = new MemberKit()
    kit.checkInterval = 250
    kit.world.topics = { t: 300 }
    kit.commits = false
    const members = crowd(kit, 300, { type })
    for (let round = 0; round < 5; round++, kit.advance(1000)) t.ok(beatTogether(kit, members) <= 3)
    const owned = members.map(({ owned }) => labels(owned))
    t.same([new Set(owned.flat()).size, owned.every(({ length }) => length === 1)], [300, true])
    t.equal(beatTogether(kit, members, { epoch: -1 }), 3, 'the first, then 250, then the rest')
    t.same([kit.listed(), kit.coordinator.usage.members], [[`g ${type} Empty`], 0])
  })
}

t.test('heartbeats and their duplicates wait together, see each other, and reveal nothing uncommitted', async t => {
  const kit = new MemberKit({ membersMax: 3 })
  const settled = kit.join('settled')
  kit.commits = false
  const [a, b, c] = crowd(kit, 3)
  a!.send()
  const held = [b!.send({ instanceId: 'i' }), b!.send({ instanceId: 'i' }), c!.send({ instanceId: 'i' }), c!.send()]
  const unaffected = settled.send()
  write(kit)
  t.same([held.every(sent => kit.waits(sent)), kit.waits(unaffected)], [true, false])
  write(kit)
  const codes = held.map(sent => kit.respond('member-heartbeat-taken', sent).errorCode)
  t.same(codes, [0, 0, ErrorCode.UNRELEASED_INSTANCE_ID, ErrorCode.GROUP_MAX_SIZE_REACHED])
  a!.send({ epoch: -1 })
  const lost = [b!.send({ epoch: -1 }), b!.send({ epoch: -1 }), c!.send()]
  write(kit)
  kit.takeOver()
  t.same([lost.every(sent => kit.isSentOn(sent)), kit.coordinator.memberCount], [true, 2])
})

t.test('a long commit of many changes extends the sessions only once', async t => {
  const kit = new MemberKit()
  kit.commits = false
  for (const member of crowd(kit, 10)) member.send()
  write(kit)
  kit.advance(10_000)
  write(kit)
  kit.commits = true
  kit.advance(45_000)
  t.equal(kit.coordinator.memberCount, 0)
})

for (const fields of [{}, { assignor: 'range' }, { type: 'share' }] as const) {
  t.test(`members are served, and may change, while a target is computed: ${JSON.stringify(fields)}`, async t => {
    const kit = new MemberKit()
    const members = crowd(kit, 4, fields)
    const [leaving, changing] = members
    kit.run(...members)
    kit.checkInterval = 10
    kit.world.topics = { t: 4000, u: 1 }
    leaving!.beat()
    t.equal(labels(leaving!.owned).length, 1, 'the target is not ready')
    leaving!.beat({ epoch: -1 })
    changing!.beat({ topics: ['u'] })
    kit.advance(100)
    changing!.beat()
    t.equal(labels(changing!.owned).length, 1, 'it gets nothing for its old subscription')
    t.same(kit.run(...members.slice(1)).map(owned => owned.split(' ').length), [1, 2000, 2000])
    t.equal(kit.state(), 'Stable')
  })
}
