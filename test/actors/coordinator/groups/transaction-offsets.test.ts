/**
 * Transactional offsets and their markers: the group coordinator's replies to producers, consumers and transaction
 * coordinators.
 */
import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import type { TopicId } from '../../../../src/base/ids.ts'
import type { Joined } from '../../../../src/actors/coordinator/groups/messages.ts'
import type { OutcomeKnown } from '../../../../src/actors/coordinator/transactions/messages.ts'
import { transactionsTopic } from '../../../../src/protocol/domain/internal-topics.ts'
import { GroupKit, place } from './group-kit.ts'
import { LogKit } from './log-kit.ts'

const {
  NONE,
  CONCURRENT_TRANSACTIONS,
  ILLEGAL_GENERATION,
  INVALID_COMMIT_OFFSET_SIZE,
  INVALID_PRODUCER_ID_MAPPING,
  NETWORK_EXCEPTION,
  NON_EMPTY_GROUP,
  PRODUCER_FENCED,
  TRANSACTION_ABORTABLE,
  UNKNOWN_MEMBER_ID,
  UNSTABLE_OFFSET_COMMIT
} = ErrorCode
const topic = 't' as TopicId

interface Part {
  producerId?: number
  epoch?: number
  offset?: number
  partition?: number
  generation?: number
  memberId?: string
  instanceId?: string | null
  adds?: boolean
  connection?: number
}

/** As a producer sends its consumer's offsets. */
function send (
  kit: GroupKit,
  {
    producerId = 7,
    epoch = 2,
    offset = 9,
    partition = 0,
    generation = -1,
    memberId = '',
    instanceId = null,
    adds = false,
    connection = 5
  }: Part = {}
): number {
  return kit.send({
    kind: 'transaction-offset-commit',
    groupId: 'g',
    generation,
    memberId,
    instanceId,
    transactionalId: `of ${producerId}`,
    producerId,
    epoch,
    connection,
    adds,
    topics: [{ id: topic, partitions: [{ partition, offset, leaderEpoch: 1, metadata: null }] }]
  })
}

const codeOf = (kit: GroupKit, correlation: number): number =>
  kit.respond('offsets-committed', correlation).errorCodes[0]!

/** The same, and the transaction's coordinator says yes. */
function commit (kit: GroupKit, part: Part = {}, number = 1): number {
  const committing = send(kit, part)
  kit.reply({ number })
  return codeOf(kit, committing)
}

function mark (kit: GroupKit, isCommit = true, number = 1, producerId = 7): number {
  return kit.send({ kind: 'write-markers', markers: [{ producerId, epoch: 2, number, isCommit, coordinatorTerm: 1 }] })
}

const fetch = (kit: GroupKit, requiresStable = false, partition = 0): number =>
  kit.send({
    kind: 'offset-fetch',
    groups: [{ groupId: 'g', topics: [{ id: topic, partitions: [partition] }], isPartial: false }],
    requiresStable
  })

function fetched (kit: GroupKit, correlation: number): number[] {
  const { offset, errorCode } = kit.respond('offsets-fetched', correlation).groups[0]!.topics[0]!.partitions[0]!
  return [offset, errorCode]
}

/** One member in a stable generation. */
function stable (kit: LogKit): Joined {
  const joined = kit.respond('joined', kit.enter().joining)
  kit.sync(joined)
  return joined
}

t.test('offsets count when their transaction is committed, and each answer waits for the log', t => {
  const kit = new LogKit()
  kit.commit({ offset: 5 })
  kit.commits = false
  const committing = send(kit, { adds: true })
  t.match(
    [...kit.requests.values()],
    [{ transactionalId: 'of 7', producerId: 7, epoch: 2, adds: true, topics: [[place.topicId, [place.partition]]] }]
  )
  kit.reply({ number: 4 })
  t.ok(kit.waits(committing))
  kit.commitAll()
  t.equal(codeOf(kit, committing), NONE)
  const marking = mark(kit, true, 4)
  t.ok(kit.waits(marking))
  t.strictSame([...kit.log.table.groups.get('g')!.offsets.list()][0]!.offsets, [[0, 5]])
  kit.commits = true
  kit.commitAll()
  t.strictSame(kit.respond('markers-written', marking).errorCodes, [NONE])
  t.strictSame(kit.committed(), ['t-0=9'])
  const entries = kit.log.entries.length
  t.strictSame(kit.respond('markers-written', mark(kit, true, 4)).errorCodes, [NONE], 'a doubled marker is done')
  t.equal(kit.log.entries.length, entries)
  t.equal(commit(kit, { offset: 11 }, 5), NONE)
  mark(kit, false, 5)
  t.strictSame(kit.committed(), ['t-0=9'], 'an aborted one leaves nothing')
  t.end()
})

t.test('what producers are told when they may not commit', t => {
  const kit = new LogKit()
  for (
    const [reply, errorCode] of [
      [{ errorCode: PRODUCER_FENCED }, PRODUCER_FENCED],
      [{ errorCode: INVALID_PRODUCER_ID_MAPPING }, INVALID_PRODUCER_ID_MAPPING],
      [{ missing: [[place.topicId, [place.partition]]] }, TRANSACTION_ABORTABLE],
      [{ errorCode: ErrorCode.NOT_COORDINATOR }, CONCURRENT_TRANSACTIONS],
      [{ kind: 'undeliverable' }, CONCURRENT_TRANSACTIONS],
      [{ kind: 'topic-unknown' }, CONCURRENT_TRANSACTIONS]
    ] as const
  ) {
    const committing = send(kit)
    kit.reply(reply)
    t.equal(codeOf(kit, committing), errorCode)
  }
  t.strictSame(kit.log.entries, [])
  t.end()
})

t.test('99: member and generation are judged when the transaction is known', t => {
  const kit = new LogKit()
  const joined = stable(kit)
  const member = { generation: joined.generation, memberId: joined.memberId }
  t.equal(commit(kit, member), NONE)
  t.equal(commit(kit), NONE, 'older producers do not name a member')
  t.equal(commit(kit, { memberId: 'somebody', generation: 1 }), UNKNOWN_MEMBER_ID)
  t.equal(commit(kit, { ...member, instanceId: 'i' }), UNKNOWN_MEMBER_ID)
  const late = send(kit, member)
  const next = kit.respond(
    'joined',
    kit.sendJoin({ memberId: joined.memberId, protocols: [{ name: 'range', metadata: new Uint8Array(9) }] })
  )
  kit.reply()
  t.equal(codeOf(kit, late), ILLEGAL_GENERATION, "the partitions may be somebody else's")
  t.equal(commit(kit, { ...member, generation: next.generation }), NONE, 'nobody has read the offsets yet')
  t.equal(kit.state(), 'CompletingRebalance')
  t.end()
})

t.test('a commit that gets its yes while the group rebalances waits for the generation', t => {
  const kit = new LogKit()
  const { memberId, generation } = stable(kit)
  const committing = send(kit, { memberId, generation })
  kit.commits = false
  kit.sendJoin({ memberId, protocols: [{ name: 'range', metadata: new Uint8Array(9) }] })
  kit.reply()
  t.ok(kit.waits(committing))
  kit.commitAll()
  t.equal(codeOf(kit, committing), ILLEGAL_GENERATION)
  t.end()
})

t.test('118: a commit that is decided behind its own marker is void', t => {
  const kit = new LogKit()
  kit.commits = false
  const committing = send(kit)
  mark(kit)
  kit.reply()
  kit.commitAll()
  t.equal(codeOf(kit, committing), CONCURRENT_TRANSACTIONS)
  kit.commits = true
  t.strictSame(kit.committed(), [])
  t.notOk(kit.log.table.staged.has('g'))
  t.end()
})

t.test('102: a late marker ends none but its own transaction', t => {
  const kit = new LogKit()
  t.equal(commit(kit, {}, 5), NONE)
  kit.respond('markers-written', mark(kit, true, 4))
  t.ok(kit.log.table.staged.has('g'))
  mark(kit, true, 5)
  t.strictSame(kit.committed(), ['t-0=9'])
  t.end()
})

t.test('a new coordinator refuses a commit that its predecessor may have served over another connection', t => {
  const kit = new LogKit()
  t.equal(commit(kit, { connection: 6 }), NONE)
  kit.takeOver(0, 10)
  t.equal(commit(kit, { connection: 5 }, 2), NETWORK_EXCEPTION)
  t.equal(commit(kit, { connection: 5, producerId: 8, adds: true }), NONE, 'the newer protocol is fenced by its epoch')
  t.equal(commit(kit, { connection: 11 }, 2), NONE)
  t.end()
})

t.test('121: a commit that comes over an older connection is of an earlier transaction', t => {
  const kit = new LogKit()
  t.equal(commit(kit, { connection: 6 }, 2), NONE)
  t.equal(commit(kit, { offset: 5 }, 2), NETWORK_EXCEPTION)
  t.equal(commit(kit, { producerId: 8 }), NONE, 'another producer')
  mark(kit, false, 1, 8)
  mark(kit, true, 2)
  t.strictSame(kit.committed(), ['t-0=9'])
  t.end()
})

t.test('a new epoch may commit offsets over an older connection', t => {
  const kit = new LogKit()
  t.equal(commit(kit, { connection: 6 }, 2), NONE)
  mark(kit, true, 2)
  t.equal(commit(kit, { epoch: 5, connection: 3 }, 3), NONE)
  t.equal(commit(kit, { epoch: 5, connection: 2 }, 3), NETWORK_EXCEPTION)
  t.end()
})

t.test('95: whoever asks for offsets that are pending waits for the marker', t => {
  const kit = new LogKit()
  kit.commit({ offset: 5 })
  commit(kit)
  const [fetching, other] = [fetch(kit), fetch(kit, true, 1)]
  t.ok(kit.waits(fetching))
  t.strictSame(fetched(kit, other), [-1, NONE], 'nothing is pending there')
  kit.advance(999)
  mark(kit)
  t.strictSame(fetched(kit, fetching), [9, NONE])
  commit(kit, { offset: 12 }, 2)
  const [some, stable] = [fetch(kit), fetch(kit, true)]
  kit.advance(999)
  t.ok(kit.waits(some) && kit.waits(stable))
  kit.advance(1)
  t.strictSame(fetched(kit, some), [9, NONE], 'but not for long')
  t.strictSame(fetched(kit, stable), [-1, UNSTABLE_OFFSET_COMMIT])
  const all = kit.send({ kind: 'offset-fetch', groups: [{ groupId: 'g', topics: null, isPartial: false }] })
  t.ok(kit.waits(all))
  kit.commit({ offset: 20 })
  t.equal(
    kit.respond('offsets-fetched', all).groups[0]!.topics[0]!.partitions[0]!.offset,
    20,
    '96: an ordinary commit outdates it'
  )
  mark(kit, true, 2)
  t.strictSame(kit.committed(), ['t-0=20'])
  t.end()
})

t.test('98: a group stays while a transaction has offsets for it', t => {
  const kit = new LogKit({ emptyRetentionMs: 1000, offsetsRetentionMs: 1000 })
  commit(kit)
  const remove = (): number =>
    kit.ask('groups-deleted', { kind: 'delete-groups', groupIds: ['g'] }).groups[0]!.errorCode
  t.equal(remove(), NON_EMPTY_GROUP)
  kit.advance(200_000)
  t.equal(kit.state(), 'Empty')
  mark(kit)
  t.equal(remove(), NONE)
  kit.commit()
  kit.commits = false
  const committing = send(kit)
  const removing = kit.send({ kind: 'delete-groups', groupIds: ['g'] })
  kit.reply({ number: 2 })
  kit.commits = true
  kit.commitAll()
  t.same([kit.respond('groups-deleted', removing).groups[0]!.errorCode, codeOf(kit, committing)], [NONE, NONE])
  mark(kit, true, 2)
  t.strictSame(kit.committed(), ['t-0=9'], 'one that was deleted just before comes back')
  t.end()
})

t.test('100: a deleted topic takes along what is pending', t => {
  const kit = new LogKit()
  commit(kit)
  kit.takeOver()
  t.strictSame(kit.checked, [topic])
  kit.deliver({ kind: 'forget-topic', id: topic })
  mark(kit)
  t.strictSame(kit.committed(), [])
  t.end()
})

t.test('101: the coordinator changes at any step', t => {
  const kit = new LogKit()
  const requested = send(kit)
  kit.takeOver()
  t.ok(kit.isSentOn(requested), "before the transaction's coordinator has answered")
  kit.commits = false
  const undecided = send(kit)
  kit.reply()
  kit.takeOver(1)
  t.ok(kit.isSentOn(undecided), 'before the log has the offsets for certain')
  kit.commits = true
  const fetching = fetch(kit)
  kit.takeOver()
  t.ok(kit.isSentOn(fetching), 'while somebody waits for the marker')
  kit.commits = false
  const marking = mark(kit)
  kit.takeOver()
  t.ok(kit.isSentOn(marking), 'before the marker is certain')
  t.ok(kit.log.table.staged.has('g'))
  kit.commits = true
  mark(kit)
  t.strictSame(kit.committed(), ['t-0=9'])
  kit.takeOver()
  kit.respond('markers-written', mark(kit))
  t.strictSame(kit.committed(), ['t-0=9'])
  t.end()
})

t.test('16: a transaction whose marker does not come is looked for, and ends as its coordinator says', t => {
  const check = (reply: Partial<OutcomeKnown>): string[] => {
    const kit = new LogKit({ emptyRetentionMs: 1e9, offsetsRetentionMs: 1e9, transactionTimeoutMsMax: 7_200_000 })
    commit(kit, {}, 5)
    kit.advance(7_200_000)
    t.equal(kit.searches.length, 0)
    kit.advance(120_000)
    t.equal(kit.searches.length, transactionsTopic.partitions)
    for (const correlation of kit.searches) {
      kit.hear(
        {
          kind: 'outcome-known',
          errorCode: NONE,
          outcome: 'unknown',
          number: 0,
          markerEpoch: -1,
          ...correlation === kit.searches[3] && reply,
          correlation
        } as OutcomeKnown
      )
    }
    return kit.log.table.staged.has('g') ? ['pending'] : kit.committed()
  }
  t.strictSame(check({ outcome: 'open', number: 5 }), ['pending'])
  t.strictSame(check({ outcome: 'committed', number: 5 }), ['t-0=9'])
  t.strictSame(check({ outcome: 'aborted', number: 5 }), [])
  t.strictSame(check({ outcome: 'committed', number: 6 }), [], 'that is another one: nobody knows any more')
  t.strictSame(check({}), [], 'all have forgotten it')
  t.strictSame(check({ errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE }), ['pending'], 'one may know it')
  t.end()
})

t.test('a full coordinator takes the same offsets in transactions as outside them', t => {
  const kit = new LogKit({ bytesMax: 2000, entryBytesMax: 300 })
  const codes = Array.from({ length: 100 }, (_, partition) => kit.commit({ partition }))
  t.strictSame([codes[0], codes[99]], [NONE, INVALID_COMMIT_OFFSET_SIZE])
  t.equal(commit(kit, { partition: 99 }), INVALID_COMMIT_OFFSET_SIZE)
  t.strictSame([7, 8, 9].map(producerId => commit(kit, { producerId })), [NONE, NONE, CONCURRENT_TRANSACTIONS])
  t.equal(kit.commit({ partition: 1 }), NONE)
  mark(kit)
  t.equal(commit(kit, { producerId: 9 }), NONE, 'the end of a transaction makes room for the next')
  t.end()
})

t.test('bounds', t => {
  const kit = new LogKit({ committedPartitionsMax: 2, waitingMax: 1 })
  kit.commit()
  t.equal(commit(kit, { partition: 1 }), NONE)
  t.equal(commit(kit, { partition: 2 }), INVALID_COMMIT_OFFSET_SIZE)
  const waiting = send(kit)
  t.equal(codeOf(kit, send(kit)), CONCURRENT_TRANSACTIONS)
  kit.reply()
  t.equal(codeOf(kit, waiting), NONE, 'an offset that replaces a committed one fits')
  const [one, two] = [fetch(kit, false, 1), fetch(kit, false, 1)]
  t.ok(kit.waits(one))
  t.strictSame(fetched(kit, two), [-1, NONE], 'so many wait, the others get what there is')
  t.end()
})

t.test('an empty commit does not move its producer to its connection', async t => {
  const kit = new LogKit()
  const producer = { transactionalId: 'of 7', producerId: 7, epoch: 2, connection: 9, adds: false }
  const member = { groupId: 'g', generation: -1, memberId: '', instanceId: null }
  kit.send({ kind: 'transaction-offset-commit', ...producer, ...member, topics: [] })
  kit.reply()
  t.equal(commit(kit, { connection: 5 }), NONE)
  t.notOk(kit.coordinator.onReply({ kind: 'outcome-known', correlation: 99 }, kit.outbox, kit.now), 'a foreign reply')
})
