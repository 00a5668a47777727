/** What the members of consumer groups and share groups count against the limits, and where exactly those lie. */
import t from 'tap'
import type { GroupConfig } from '../../../../../src/actors/coordinator/groups/group-config.ts'
import type { TopicId } from '../../../../../src/base/ids.ts'
import { ErrorCode } from '../../../../../src/protocol/domain/error-code.ts'
import { atAndBelow } from '../../limits.ts'
import { type Fields, MemberKit, TestMember } from './member-kit.ts'

const { NONE, COORDINATOR_NOT_AVAILABLE, INVALID_REGULAR_EXPRESSION, INVALID_REQUEST } = ErrorCode
const [objectBytes, nameBytes, topicBytes, partitionBytes] = [512, 24 + 1, 128, 16]
/** The member `a` with its ids and one topic, its four partitions, and its group with the roster. */
const profileBytes = objectBytes + 8 + nameBytes
const grantBytes = topicBytes + 1 + 4 * partitionBytes
const groupBytes = 2 * objectBytes + 1 + profileBytes + grantBytes
const mebibyte = 1 << 20

const join = (kit: MemberKit): number => kit.join('a').errorCode
const subscribe = (kit: MemberKit): number => kit.join('a').peek({ topics: ['t', 'u'] }).errorCode

/** Fills the coordinator beyond its limit, and then lets the member get a fifth partition. */
function gainPartition (kit: MemberKit): number {
  const a = kit.join('a')
  const metadata = 'x'.repeat(mebibyte - 256 - 32)
  kit.log.apply([{ kind: 'offsets', id: 'g', at: 1e12, topics: [['t' as TopicId, [[0, 0, 0, metadata]]]] }])
  kit.world.topics = { t: 5 }
  kit.advance(1000)
  return a.peek().errorCode
}

const cases: Array<[string, limit: keyof GroupConfig, needed: number, error: number, (kit: MemberKit) => number]> = [
  ['a join', 'bytesMax', profileBytes + 1, COORDINATOR_NOT_AVAILABLE, join],
  ['a join', 'entryBytesMax', profileBytes + 1, INVALID_REQUEST, join],
  ['a further topic', 'bytesMax', groupBytes + nameBytes, COORDINATOR_NOT_AVAILABLE, subscribe],
  [
    'a partition from the reserve',
    'bytesMax',
    groupBytes + topicBytes + 1 + partitionBytes,
    COORDINATOR_NOT_AVAILABLE,
    gainPartition
  ]
]

for (const [what, limit, needed, error, run] of cases) {
  t.test(`${what} needs ${limit} of ${needed}`, async t => {
    t.same(atAndBelow(needed, value => run(new MemberKit({ [limit]: value }))), [NONE, error])
  })
}

t.test('a change counts by its growth until it is committed', async t => {
  const kit = new MemberKit()
  kit.commits = false
  const a = new TestMember(kit, 'a')
  const joining = a.send()
  t.equal(kit.coordinator.usage.bytes, profileBytes + grantBytes + 1)
  kit.commitAll()
  a.take(joining)
  t.equal(kit.coordinator.usage.bytes, groupBytes)
  a.send({ topics: ['t', 'u'] })
  t.equal(kit.coordinator.usage.bytes, groupBytes + nameBytes)
})

t.test('a share group also counts the first size of each topic', async t => {
  const kit = new MemberKit()
  kit.join('a', { type: 'share' })
  t.equal(kit.coordinator.usage.bytes, groupBytes + topicBytes)
})

t.test('a group that has only offsets takes members at the limit of groups', async t => {
  const kit = new MemberKit({ groupsMax: 1 })
  kit.commit()
  t.equal(join(kit), NONE)
})

t.test("neither members without a pattern nor a member's own old one count as a group's patterns", async t => {
  const kit = new MemberKit({ patternsMax: 1 })
  const a = kit.join('a', { pattern: 'x' })
  const b = kit.join('b')
  const errorCodes = [b.errorCode, a.peek({ pattern: 'y' }).errorCode, b.peek({ pattern: 'z' }).errorCode]
  t.same(errorCodes, [NONE, NONE, INVALID_REGULAR_EXPRESSION])
})

t.test('ids and topic names may be as long as DescribeGroups can return them', async t => {
  for (const fieldsOf of [(rackId: string): Fields => ({ rackId }), (name: string): Fields => ({ topics: [name] })]) {
    const errorCodes = [32_767, 32_768].map(length => new MemberKit().join('a', fieldsOf('x'.repeat(length))).errorCode)
    t.same(errorCodes, [NONE, INVALID_REQUEST])
  }
})
