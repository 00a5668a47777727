/** What members and offsets count against the coordinator's limits, and where exactly those limits lie. */
import t from 'tap'
import type { GroupConfig } from '../../../../src/actors/coordinator/groups/group-config.ts'
import type { TopicId } from '../../../../src/base/ids.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { atAndBelow } from '../limits.ts'
import { joinFields } from './group-kit.ts'
import { LogKit } from './log-kit.ts'

/** The kit's member with its one protocol, and the names of its group and protocol type. */
const [memberBytes, namesBytes] = [512 + 16 + 128 + 6, 1 + 8]
const [objectBytes, topicBytes, offsetBytes, stagedBytes] = [512, 256, 32, 128]
/** A group with one offset, whose metadata is `abc`. */
const groupBytes = objectBytes + 1 + topicBytes + offsetBytes + 3

const join = (kit: LogKit, groupId = 'g'): number => kit.sendJoin({ groupId, memberIdRequired: false })

function commit (kit: LogKit, { groupId = 'g', partitions = [0], metadata = 'abc', isStaged = false } = {}): number {
  const entries = partitions.map(partition => ({ partition, offset: 5, leaderEpoch: 1, metadata }))
  const topics = [{ id: 't' as TopicId, partitions: entries }]
  const fields = { groupId, generation: -1, memberId: '', instanceId: null, topics }
  if (!isStaged) return kit.send({ kind: 'offset-commit', ...fields })
  const producer = { transactionalId: 'x', producerId: 7, epoch: 0, connection: 1, adds: true }
  const sent = kit.send({ kind: 'transaction-offset-commit', ...fields, ...producer })
  kit.reply()
  return sent
}

function assign (kit: LogKit): number {
  const joined = kit.respond('joined', join(kit))
  return kit.sync(joined, { [joined.memberId]: 'x'.repeat(700) })
}

/** Commits an offset, and then runs the rest of a scenario. */
const afterCommit = (next: (kit: LogKit) => number, commits = true) => (kit: LogKit): number => {
  kit.commits = commits
  commit(kit)
  return next(kit)
}
const ofOther = (kit: LogKit): number => commit(kit, { groupId: 'h' })
const ofTwo = (kit: LogKit): number => commit(kit, { partitions: [0, 1] })

const cases: Array<
  [what: string, limit: keyof GroupConfig, needed: number, keyof typeof ErrorCode, run: (kit: LogKit) => number]
> = [
  ['a join', 'bytesMax', memberBytes + namesBytes, 'COORDINATOR_NOT_AVAILABLE', join],
  ['a join', 'entryBytesMax', memberBytes + namesBytes, 'GROUP_MAX_SIZE_REACHED', join],
  ['an assignment', 'entryBytesMax', 700, 'UNKNOWN_SERVER_ERROR', assign],
  ['an assignment', 'bytesMax', 2 * objectBytes + memberBytes + namesBytes + 700, 'COORDINATOR_NOT_AVAILABLE', assign],
  ['two offsets', 'entryBytesMax', 2 * (offsetBytes + 3), 'INVALID_COMMIT_OFFSET_SIZE', ofTwo],
  ['two offsets', 'bytesMax', 2 * (offsetBytes + 3), 'INVALID_COMMIT_OFFSET_SIZE', ofTwo],
  ['two offsets', 'committedPartitionsMax', 2, 'INVALID_COMMIT_OFFSET_SIZE', ofTwo],
  [
    'longer metadata',
    'bytesMax',
    groupBytes + 2,
    'INVALID_COMMIT_OFFSET_SIZE',
    afterCommit(kit => commit(kit, { metadata: 'abcde' }))
  ],
  ['a commit behind another', 'groupsMax', 2, 'COORDINATOR_NOT_AVAILABLE', afterCommit(ofOther, false)],
  ['a commit behind another', 'committedPartitionsMax', 2, 'INVALID_COMMIT_OFFSET_SIZE', afterCommit(ofOther, false)],
  [
    'a commit behind another',
    'bytesMax',
    objectBytes + 1 + 2 * (offsetBytes + 3),
    'INVALID_COMMIT_OFFSET_SIZE',
    afterCommit(ofOther, false)
  ],
  ['a join of a second group', 'groupsMax', 2, 'COORDINATOR_NOT_AVAILABLE', afterCommit(kit => join(kit, 'h'))],
  [
    'a transaction, which may exceed the limit by one entry,',
    'bytesMax',
    groupBytes + 2 * (stagedBytes + 3) - 300,
    'CONCURRENT_TRANSACTIONS',
    afterCommit(kit => commit(kit, { partitions: [0, 0], isStaged: true }))
  ]
]

for (const [what, limit, needed, error, run] of cases) {
  t.test(`${what} needs ${limit} of ${needed}`, async t => {
    const errorCodes = atAndBelow(needed, value => {
      const kit = new LogKit({ ...error === 'CONCURRENT_TRANSACTIONS' && { entryBytesMax: 300 }, [limit]: value })
      const sent = run(kit)
      kit.commitAll()
      const reply = kit.replies.get(sent) as { errorCode?: number, errorCodes?: readonly number[] }
      return reply.errorCode ?? reply.errorCodes!.at(-1)!
    })
    t.same(errorCodes, [ErrorCode.NONE, ErrorCode[error]])
  })
}

t.test('a member counts once, before and after its generation is committed', async t => {
  const kit = new LogKit()
  kit.commits = false
  join(kit)
  t.same([kit.coordinator.usage.bytes, kit.coordinator.memberCount], [objectBytes + memberBytes + namesBytes, 1])
  kit.commitAll()
  t.equal(kit.coordinator.usage.bytes, 2 * objectBytes + memberBytes + namesBytes)
})

t.test("a transaction's offset counts beside the committed one", async t => {
  const kit = new LogKit()
  commit(kit)
  kit.commits = false
  commit(kit, { isStaged: true })
  const usage = { bytes: groupBytes + stagedBytes + 3, committedPartitions: 2, members: 0 }
  t.same(kit.coordinator.usage, usage)
  kit.commitAll()
  t.same(kit.coordinator.usage, usage)
})

t.test('a group that exists takes members at the limit of groups', async t => {
  const kit = new LogKit({ groupsMax: 1 })
  commit(kit)
  t.equal(kit.respond('joined', join(kit)).errorCode, ErrorCode.NONE)
})

t.test('a rejected join leaves no group behind, although it waited between other requests', async t => {
  const kit = new LogKit()
  kit.commits = false
  const changes = [{ name: 'share.auto.offset.reset', value: 'earliest' }]
  kit.send({ kind: 'alter-group-settings', groupId: 'g', changes, replaces: false, validateOnly: false })
  kit.send(joinFields({ protocols: [] }))
  kit.send({ kind: 'heartbeat', groupId: 'g', generation: 1, memberId: 'm', instanceId: null })
  kit.commitAll()
  t.equal(kit.coordinator.groupCount, 0)
})
