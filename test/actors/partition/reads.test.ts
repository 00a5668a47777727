/** A replica never gives a wrong reply to a client that is ahead of it. */
import t from 'tap'
import { ClientOffsets } from '../../../src/actors/partition/reading/client-offsets.ts'
import type { Fetch } from '../../../src/actors/partition/messages.ts'
import { PartitionState } from '../../../src/actors/partition/partition-state.ts'
import { Reads } from '../../../src/actors/partition/reading/reads.ts'
import type { Replica } from '../../../src/replication/replica/replica.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { ActorId, Offset } from '../../../src/base/ids.ts'
import type { Outbox } from '../../../src/runtime/actor.ts'
import { Fetches } from '../../../src/actors/partition/reading/fetches.ts'
import { remoteKinds } from '../../../src/broker/reactor/remote-kinds.ts'

const requested = { replyTo: 1 as ActorId, correlation: 1 }

/** A log of terms 5 (10 to 59) and 6 (60 to 99), in a replica of term 6. */
function kit (change: Record<string, unknown> = {}, state = new PartitionState()) {
  const replies: Array<Record<string, unknown>> = []
  const log = {
    config: { isCompacted: false },
    logStartOffset: 10,
    visibleStart: 10,
    visibleEnd: (end: number) => end,
    skipHidden: (offset: number) => offset,
    durableEndOffset: 100,
    logEndOffset: 100,
    lastTerm: 6,
    termAt: (offset: number) => offset < 60 ? 5 : 6,
    epochEndOffset: (term: number) =>
      term >= 6 ? { term: 6, endOffset: 100 } : term === 5 ? { term: 5, endOffset: 60 } : undefined,
    read: () => undefined,
    timestampPlan: (timestamp: number, end: number) => ({ timestamp, end })
  }
  const replica = {
    log,
    readable: true,
    role: 'leader',
    leader: 1,
    established: true,
    servesAsFollower: true,
    term: 6,
    highWatermark: 100,
    ...change
  } as unknown as Replica
  const offsets = new ClientOffsets(replica, state)
  return {
    log,
    offsets,
    reads: new Reads(replica, state, offsets),
    replies,
    out: {
      tell: (_to: ActorId, message: Record<string, unknown>) => {
        replies.push(message)
      }
    } as unknown as Outbox
  }
}

const fetch = (
  more: Partial<Fetch>
): Fetch => ({ kind: 'fetch', ...requested, bytesMax: 1000, leaderEpoch: 6, replicaOk: true, ...more } as Fetch)

t.test('a follower that is behind its reader has nothing for it, and does not say that the log was cut', async t => {
  const follower = kit({ readable: false, role: 'follower' })
  follower.reads.respondToFetch(fetch({ offset: 120, lastFetchedEpoch: 6 }), follower.out)
  t.match(follower.replies, [{ errorCode: ErrorCode.NONE, diverging: null, plan: null }])
})

t.test('what a follower has removed its leader may still have: it does not say that it is gone', async t => {
  for (
    const [role, errorCode] of [
      [{}, ErrorCode.OFFSET_OUT_OF_RANGE],
      [{ readable: false, role: 'follower' }, ErrorCode.NOT_LEADER_OR_FOLLOWER]
    ] as const
  ) {
    const { reads, replies, out } = kit(role)
    reads.respondToFetch(fetch({ offset: 9 }), out)
    t.match(replies, [{ errorCode, plan: null }])
  }
})

t.test('a follower says that the log was cut where a later term shows it, as a leader does', async t => {
  for (const role of [{}, { readable: false, role: 'follower' }]) {
    const { reads, replies, out } = kit(role)
    reads.respondToFetch(fetch({ offset: 80, lastFetchedEpoch: 5 }), out)
    t.match(replies, [{ errorCode: ErrorCode.NONE, diverging: { epoch: 5, endOffset: 60 } }])
  }
})

t.test("a client may say the leader's own epoch, of which nothing is in the log yet: @platformatic/kafka always does", async t => {
  const { reads, replies, out } = kit({ term: 7 })
  reads.respondToFetch(fetch({ offset: 80, leaderEpoch: 7, lastFetchedEpoch: 7 }), out)
  t.match(replies, [{ errorCode: ErrorCode.NONE, diverging: null }])
})

t.test('a term that has not begun has no end, once it is sure that this leads', async t => {
  const { reads, replies, out } = kit()
  reads.epochEnd({ kind: 'epoch-end', ...requested, leaderEpoch: 7, currentLeaderEpoch: -1 }, out)
  reads.epochEnd({ kind: 'epoch-end', ...requested, leaderEpoch: 7, currentLeaderEpoch: -1 }, out, true)
  reads.epochEnd({ kind: 'epoch-end', ...requested, leaderEpoch: 7, currentLeaderEpoch: 5 }, out, true)
  reads.epochEnd({ kind: 'epoch-end', ...requested, leaderEpoch: 6, currentLeaderEpoch: 6 }, out)
  t.match(replies, [
    { errorCode: ErrorCode.UNKNOWN_LEADER_EPOCH, leaderEpoch: -1, endOffset: -1 },
    { errorCode: ErrorCode.NONE, leaderEpoch: -1, endOffset: -1 },
    { errorCode: ErrorCode.FENCED_LEADER_EPOCH, leaderEpoch: -1, endOffset: -1 },
    { errorCode: ErrorCode.NONE, leaderEpoch: 6, endOffset: 100 }
  ])
})

t.test('an epoch that retention took away ended where the log begins: who has read up to there reads on', async t => {
  const { reads, replies, out } = kit()
  reads.epochEnd({ kind: 'epoch-end', ...requested, leaderEpoch: 3, currentLeaderEpoch: 6 }, out)
  t.match(replies, [{ errorCode: ErrorCode.NONE, leaderEpoch: 3, endOffset: 10 }])
})

t.test('a leader that does not know yet what is committed looks for no moment, and knows where its log begins', async t => {
  const { reads, replies, out } = kit({ established: false, highWatermark: 60 })
  for (const timestamp of [-1, -3, 123, -2]) {
    reads.listOffset({ kind: 'list-offset', ...requested, timestamp, leaderEpoch: -1 }, out)
  }
  t.same(replies.map(({ errorCode }) => errorCode), [
    ErrorCode.OFFSET_NOT_AVAILABLE,
    ErrorCode.OFFSET_NOT_AVAILABLE,
    ErrorCode.OFFSET_NOT_AVAILABLE,
    ErrorCode.NONE
  ])
})

t.test('a session has news when the start, the end or the history that it knows has changed', async t => {
  const known = { offset: 100, beyond: 100, knownStart: 10, knownEnd: 100 }
  const changes = [{}, { knownStart: 0 }, { knownEnd: 99 }, { lastFetchedEpoch: 5 }, { knownStart: -1, knownEnd: 99 }]
  t.same(changes.map(change => kit().reads.hasNews(fetch({ ...known, ...change }))), [false, true, true, true, false])
})

t.test('only a confirmed leader says that an offset lies beyond its log', async t => {
  const errorOf = (offset: number, confirmed: boolean, change = {}, more = {}): unknown => {
    const { reads, replies, out } = kit(change)
    reads.respondToFetch(fetch({ offset, ...more }), out, confirmed)
    return replies[0]!.errorCode
  }
  t.same([errorOf(100, true), errorOf(101, false), errorOf(101, true)], [0, 0, ErrorCode.OFFSET_OUT_OF_RANGE])
  t.equal(errorOf(101, true, { readable: false, role: 'follower' }), ErrorCode.NONE)
  t.equal(errorOf(101, true, {}, { lastFetchedEpoch: 5 }), ErrorCode.NONE, 'it is told where it has diverged')
})

t.test('a read continues after the batches that it has passed, unless they were replaced', async t => {
  const log = { ...kit().log, noteHidden: () => {}, read: (offset: number) => ({ offset }) }
  const offsetOf = (term: number): unknown =>
    kit({ log }).reads.plan({ offset: 20, bytesMax: 1, passed: { hiddenFrom: 20, end: 60, term } }, 100 as Offset)
      ?.offset
  t.same([offsetOf(5), offsetOf(6)], [60, 20])
})

t.test('a leader that cannot commit reports a stale end only to clients that accept one', async t => {
  const offsetOf = (acceptsStale: boolean, isStuck: boolean, rejection?: string): unknown => {
    const { reads, replies, out } = kit({ established: false, isStuck, log: { ...kit().log, rejection } })
    reads.listOffset({ kind: 'list-offset', ...requested, timestamp: -1, leaderEpoch: -1, acceptsStale }, out)
    return replies[0]!.offset
  }
  t.same([offsetOf(true, true), offsetOf(true, false, 'full')], [100, 100])
  t.same([offsetOf(true, false), offsetOf(false, true, 'full')], [-1, -1])
})

t.test('only a search by time reads files, and waits for them at a leader', async t => {
  const request = (timestamp: number) => ({ kind: 'list-offset', ...requested, timestamp, leaderEpoch: -1 } as const)
  const { reads, replies, out } = kit()
  t.same([0, -3, -1].map(timestamp => reads.searchedEnd(request(timestamp))), [100, 100, 0])
  t.equal(kit({ role: 'follower' }).reads.searchedEnd(request(0)), 0)
  for (const timestamp of [5, -3]) reads.listOffset(request(timestamp), out)
  t.same(replies.map(({ plan }) => plan), [{ timestamp: 5, end: 100 }, { timestamp: Infinity, end: 100 }])
  const fromZero = kit({ log: { ...kit().log, logStartOffset: 0, visibleStart: 0 } })
  fromZero.reads.listOffset(request(-2), fromZero.out)
  t.has(fromZero.replies, [{ offset: 0, leaderEpoch: 5 }])
})

t.test('a refused request for the end of an epoch tells no offset', async t => {
  const { reads, replies, out } = kit()
  reads.epochEnd({ kind: 'epoch-end', ...requested, leaderEpoch: 5, currentLeaderEpoch: 5 }, out)
  t.has(replies, [{ errorCode: ErrorCode.FENCED_LEADER_EPOCH, endOffset: -1 }])
})

t.test('a replica lags by the committed offsets that its log lacks', async t => {
  t.same([130, 90].map(highWatermark => kit({ highWatermark }).reads.size.lag), [30, 0])
})

t.test('the end follows a start that is ahead of the disk, up to the high watermark', async t => {
  const endOf = (end: number, visibleStart: number): number => {
    const log = { ...kit().log, visibleStart, durableEndOffset: 50 }
    return kit({ log, highWatermark: 70 }).offsets.visibleEnd(end as Offset)
  }
  t.same([endOf(40, 60), endOf(50, 60), endOf(50, 80)], [40, 60, 70])
})

t.test('until an agreement is committed, only a compacted topic leaves internal batches out of its end', async t => {
  const endOf = (at: number, isCompacted: boolean, logStartOffset = 10): number => {
    const state = new PartitionState()
    state.starts.add(at, 0, { start: 80, end: 90 })
    const log = { ...kit().log, config: { isCompacted }, logStartOffset, visibleEnd: () => 90 }
    return kit({ log }, state).offsets.reportedEnd(100 as Offset)
  }
  t.same([endOf(99, false), endOf(100, false), endOf(100, true), endOf(100, true, 95)], [80, 100, 80, 95])
})

t.test('a thousand searches by time wait for the disk, and further ones must retry', async t => {
  const { reads, replies, out, log } = kit({ highWatermark: 110 })
  const fetches = new Fetches(reads, undefined as never)
  for (let i = 0; i <= 1000; i++) {
    fetches.listOffset({ kind: 'list-offset', ...requested, timestamp: 5, leaderEpoch: -1 }, out)
  }
  t.same(replies.splice(0).map(({ errorCode }) => errorCode), [ErrorCode.OFFSET_NOT_AVAILABLE])
  log.durableEndOffset = 110
  fetches.advanced(out)
  t.equal(replies.length, 1000)
})

t.test('another broker may ask for the start or the end, and gets no plan', async t => {
  const isValid = (kind: string, fields: object): boolean => remoteKinds.get(kind)!.isValid(fields)
  t.same([-1, 5].map(timestamp => isValid('list-offset', { timestamp, leaderEpoch: -1 })), [true, false])
  t.same([null, {}].map(plan => isValid('listed-offset', { errorCode: 0, offset: 1, leaderEpoch: 1, plan })), [
    true,
    false
  ])
})
