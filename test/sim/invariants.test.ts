// own process: it changes the modules that the process loads
/** Each invariant, shown what must not be. Most of them are also shown it by planted bugs, see mutations. */
import t from 'tap'
import { crcOf, setMaxTimestamp } from '../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../src/protocol/record/records.ts'
import type { Log } from '../../src/storage/log/log.ts'
import { noMember } from '../../src/replication/raft/configuration.ts'
import { ReplicaState, onlyMember } from '../../src/replication/replica/replica-state.ts'
import { PartitionState } from '../../src/actors/partition/partition-state.ts'
import type { MemberId, Offset, Term } from '../../src/base/ids.ts'
import type { HardState } from '../../src/storage/disk/hard-state-store.ts'
import { EntryWriter } from '../../src/storage/pending/entries.ts'
import { ControlType } from '../../src/protocol/record/control-types.ts'
import type { Commit, Joined } from './group-observations.ts'
import { GroupView, ReplicaView, type Entry, type Moving } from './group-view.ts'
import { plainPromises } from './plain-promises.ts'
import { Incarnation } from './incarnation.ts'
import { invariants } from './invariants.ts'
import type { Invariant } from './invariant.ts'
import { fixedDeadline } from '../../src/storage/pending/deadlines.ts'

function entry (base: number, term: number, more: Partial<Entry> = {}): Entry {
  return {
    base,
    end: base + 1,
    term,
    crc: base * 31 + term,
    control: false,
    producerId: -1,
    producerEpoch: -1,
    baseSequence: -1,
    bytes: 100,
    ...more
  }
}

/** A group of three brokers, and what is said of it. */
class Stage {
  readonly said: string[] = []
  readonly group = new GroupView('g')
  readonly #invariants: readonly Invariant[]
  /** Where the list of terms says something else than the batches. */
  readonly termsOnDisk: number[] = []

  constructor (isSound?: (broker: number) => boolean, alwaysSynced = true) {
    this.#invariants = invariants(name => this.said.push(name), { ...plainPromises, alwaysSynced, isSound })
  }

  replica (broker: number, entries: readonly Entry[], durableEnd = entries.length): ReplicaView {
    const termAt = (offset: number): number | undefined =>
      this.termsOnDisk[offset] ?? entries.find(({ base }) => base === offset)?.term
    const log = {
      logStartOffset: 0,
      logEndOffset: entries.length,
      durableEndOffset: durableEnd,
      termAt
    } as unknown as Log
    const view = new ReplicaView(this.group, broker, log)
    view.configurations = [{
      offset: -1 as Offset,
      configuration: { voters: [1, 2, 3] as MemberId[], outgoing: [], learners: [] }
    }]
    const before = this.group.replicas.get(broker)
    this.group.replicas.set(broker, view)
    for (const one of entries) view.add(one)
    this.#each(invariant => invariant.opened?.(this.group, view, before))
    for (const one of entries) this.#each(invariant => invariant.appended?.(this.group, view, one))
    return view
  }

  move (view: ReplicaView, change: Partial<Pick<ReplicaView, 'role' | 'term' | 'highWatermark' | 'durableEnd'>>): void {
    const { role, term, highWatermark, durableEnd, configurations } = view
    const before: Moving = { role, term, highWatermark, durableEnd, configurations }
    Object.assign(view, change)
    this.#each(invariant => invariant.moved?.(this.group, view, before))
  }

  #each (tell: (invariant: Invariant) => void): void {
    for (const invariant of this.#invariants) tell(invariant)
  }

  tell (tell: (invariant: Invariant) => void): void {
    this.#each(tell)
  }
}

/** Three replicas of which the first leads in term 1 and has committed everything. */
function committed (
  entries: readonly Entry[],
  isSound?: (broker: number) => boolean
): { stage: Stage, replicas: ReplicaView[] } {
  const stage = new Stage(isSound)
  const replicas = [1, 2, 3].map(broker => stage.replica(broker, entries))
  stage.move(replicas[0]!, { role: 'leader', term: 1 })
  stage.move(replicas[0]!, { highWatermark: entries.length })
  return { stage, replicas }
}

const two = [entry(0, 1), entry(1, 1)]

t.test('a sound run says nothing', async t => {
  const { stage, replicas } = committed(two)
  stage.move(replicas[1]!, { term: 1, highWatermark: 2 })
  stage.move(replicas[1]!, { term: 2, role: 'leader' })
  stage.replica(3, two)
  stage.tell(invariant => invariant.read?.(stage.group, 1, two[1]!.crc))
  t.same(stage.said, [])
})

t.test('a replica that joins the in-sync set without what was committed at its return', async t => {
  for (const [durableEnd, said] of [[1, ['InSyncIsTrue']], [2, []]] as const) {
    const stage = new Stage()
    const leader = stage.replica(1, two)
    stage.replica(2, two)
    stage.replica(3, two, durableEnd)
    stage.move(leader, { role: 'leader', term: 1 })
    stage.tell(invariant => invariant.memberSeen?.(leader, 3, false))
    stage.tell(invariant => invariant.inSyncTold?.(stage.group, leader, [1, 2]))
    stage.move(leader, { highWatermark: 2 })
    stage.tell(invariant => invariant.memberSeen?.(leader, 3, true))
    stage.tell(invariant => invariant.inSyncTold?.(stage.group, leader, [1, 2, 3]))
    t.same(stage.said, said)
  }
})

t.test('two leaders of one term', async t => {
  const { stage, replicas } = committed(two)
  stage.move(replicas[1]!, { role: 'leader', term: 1 })
  t.match(stage.said, ['SingleLeaderPerTerm'])
})

t.test('the same leader again in its term after a restart', async t => {
  const { stage } = committed(two)
  stage.move(stage.replica(1, two), { role: 'leader', term: 1 })
  t.match(stage.said, ['SingleLeaderPerTerm'])
})

t.test('the same leader again in its term after a move, with its whole log or less', async t => {
  for (const [entries, isReported] of [[two, false], [two.slice(0, 1), true]] as const) {
    const { stage, replicas } = committed(two)
    replicas[0]!.incarnation = new Incarnation(1, 1)
    stage.move(stage.replica(1, entries), { role: 'leader', term: 1 })
    t.equal(stage.said.includes('SingleLeaderPerTerm'), isReported)
  }
})

t.test('another batch at the same offset and term; a gap', async t => {
  const stage = new Stage()
  stage.replica(1, two)
  stage.replica(2, [entry(0, 1), entry(1, 1, { crc: 7 })])
  t.same(stage.said, ['LogMatching'])
  stage.replica(3, [entry(0, 1), entry(2, 1)])
  t.equal(stage.said.length, 2)
})

t.test('a leader without what was committed; something else committed in its place', async t => {
  const { stage } = committed(two)
  stage.move(stage.replica(3, [entry(0, 1)], 1), { role: 'leader', term: 3 })
  t.ok(stage.said.includes('CommittedNeverLost'))
  const again = committed(two).stage
  const other = again.replica(2, [entry(0, 1), entry(1, 2)])
  again.move(other, { term: 2, highWatermark: 2 })
  t.ok(again.said.includes('CommittedNeverLost'))
})

t.test('a leader of a term that is over lacks what a newer one has committed', async t => {
  const { stage } = committed([entry(0, 1)])
  const newer = stage.replica(2, [entry(0, 1), entry(1, 3)])
  stage.replica(1, [entry(0, 1), entry(1, 3)])
  stage.move(newer, { role: 'leader', term: 3 })
  stage.move(newer, { highWatermark: 2 })
  stage.move(stage.replica(3, [entry(0, 1), entry(1, 2)]), { role: 'leader', term: 2 })
  t.same(stage.said, [])
})

t.test('a follower that commits what no leader has', async t => {
  const stage = new Stage()
  stage.move(stage.replica(2, two), { term: 1, highWatermark: 2 })
  t.ok(stage.said.includes('CommittedNeverLost'))
})

t.test('committed, and not on the disks of a majority; an older term by counting', async t => {
  const stage = new Stage()
  const leader = stage.replica(1, two)
  stage.replica(2, two, 1)
  stage.replica(3, [entry(0, 1)])
  stage.move(leader, { role: 'leader', term: 1 })
  stage.move(leader, { highWatermark: 2 })
  t.same(stage.said, ['CommittedIsDurable'])
  const late = committed(two)
  for (const broker of [2, 3]) late.stage.group.replicas.delete(broker)
  late.stage.move(late.replicas[0]!, { highWatermark: 1 })
  late.stage.move(late.replicas[0]!, { highWatermark: 2 })
  t.notOk(
    late.stage.said.includes('CommittedIsDurable'),
    'a leader that learns late that others had acknowledged what is long committed'
  )
  const commitOlder = (lastDurableEnd: number): string[] => {
    const older = new Stage()
    const [first] = [1, 2].map(broker => older.replica(broker, two))
    older.replica(3, two, lastDurableEnd)
    older.move(first!, { role: 'leader', term: 2 })
    older.move(first!, { highWatermark: 2 })
    return older.said
  }
  t.same(commitOlder(1), ['CommittedIsDurable'])
  t.same(commitOlder(2), [], 'every member has the older entry on its disk')
})

t.test('a disk loses what was acknowledged while the acknowledgement is on its way', async t => {
  for (const alwaysSynced of [true, false]) {
    const stage = new Stage(undefined, alwaysSynced)
    const [leader, loser] = [stage.replica(1, two), stage.replica(2, two)]
    stage.replica(3, [entry(0, 1)])
    stage.move(leader, { role: 'leader', term: 1 })
    loser.truncateTo(1)
    stage.move(loser, { durableEnd: 1 })
    stage.replica(2, [entry(0, 1)])
    stage.move(leader, { highWatermark: 2 })
    t.same(stage.said.filter(name => name === 'CommittedIsDurable'), alwaysSynced ? ['CommittedIsDurable'] : [])
  }
})

t.test('a high watermark that goes back', async t => {
  const { stage, replicas } = committed(two)
  stage.move(replicas[0]!, { highWatermark: 1 })
  t.same(stage.said, ['MonotonicHighWatermark'])
})

t.test('a sequence twice, and one left out', async t => {
  const batch = (base: number, baseSequence: number): Entry =>
    entry(base, 1, { producerId: 5, producerEpoch: 0, baseSequence })
  t.same(committed([batch(0, 0), batch(1, 1), batch(2, 2)]).stage.said, [])
  t.same(committed([batch(0, 0), batch(1, 1), batch(2, 1)]).stage.said, ['NoDuplicateSequence'])
  t.same(committed([batch(0, 0), batch(1, 2)]).stage.said, ['NoDuplicateSequence'])
})

t.test('a read of what is not committed, and of something else', async t => {
  const { stage } = committed(two)
  stage.tell(invariant => invariant.read?.(stage.group, 2, 1))
  stage.tell(invariant => invariant.read?.(stage.group, 1, 1))
  t.same(stage.said, ['ReadsBelowHighWatermarkStable', 'ReadsBelowHighWatermarkStable'])
})

t.test('an acknowledgement of what is not committed, and of another batch', async t => {
  const batchOf = (value: string): Uint8Array => buildBatch({ records: [{ value }], timestamp: 1000 })
  const judge = (baseOffset: number, value: string, maxTimestamp: number): string[] => {
    const stored = batchOf('a')
    setMaxTimestamp(stored, 0, maxTimestamp)
    const { stage } = committed([two[0]!, entry(1, 1, { crc: crcOf(stored, 0), maxTimestamp })])
    stage.tell(invariant => invariant.acknowledged?.(stage.group, { baseOffset, bytes: batchOf(value) }))
    return stage.said
  }
  t.same([judge(1, 'a', 1000), judge(1, 'a', 2000)], [[], []], 'the leader may raise the timestamp')
  for (const said of [judge(2, 'a', 1000), judge(1, 'b', 1000), judge(1, 'b', 2000), judge(1, 'a', 999)]) {
    t.same(said, ['AcknowledgedIsCommitted'])
  }
})

t.test('a restart without what was durable', async t => {
  const { stage } = committed(two)
  stage.replica(2, [entry(0, 1)])
  t.same(stage.said, ['DurableSurvives'])
})

t.test('a replica that has lost durable entries starts without log loss', async t => {
  for (const hasLogLoss of [true, false]) {
    const { stage } = committed(two)
    const view = stage.replica(2, [entry(0, 1)])
    stage.tell(invariant => invariant.started?.(stage.group, view, hasLogLoss))
    t.equal(stage.said.includes('LossIsKnown'), !hasLogLoss)
  }
})

t.test('a restart in the middle of cutting off what Raft does not want', async t => {
  const { stage, replicas } = committed(two)
  replicas[1]!.cutFrom = 1
  stage.replica(2, [entry(0, 1)])
  t.same(stage.said, [])
})

t.test('what a deposed leader wrote of the members, where something else was committed, says nothing of them', async t => {
  const { stage, replicas } = committed(two)
  const deposed = stage.replica(3, [entry(0, 1), entry(1, 0)])
  const without = { voters: [1] as MemberId[], outgoing: [], learners: [] }
  deposed.configurations = [...deposed.configurations, { offset: 1 as Offset, configuration: without }]
  stage.said.length = 0
  stage.tell(invariant => invariant.removed?.(stage.group, 2))
  t.same(stage.said, ['MembersKeepTheirLogs'])
  stage.said.length = 0
  replicas[0]!.configurations = deposed.configurations
  stage.tell(invariant => invariant.removed?.(stage.group, 2))
  t.same(stage.said, [], 'committed')
})

t.test('a voter that removes its log', async t => {
  const { stage } = committed(two)
  stage.tell(invariant => invariant.removed?.(stage.group, 4))
  t.same(stage.said, [])
  stage.tell(invariant => invariant.removed?.(stage.group, 2))
  t.same(stage.said, ['MembersKeepTheirLogs'])
})

t.test('a leader that is deposed for nothing', async t => {
  const deposed = (isSound: (broker: number) => boolean): string[] => {
    const { stage, replicas } = committed(two, isSound)
    stage.move(replicas[2]!, { role: 'leader', term: 2 })
    return stage.said
  }
  t.same(deposed(broker => broker !== 3), ['LeaderStays'])
  t.same(deposed(broker => broker !== 1), [], 'its own trouble')
  t.same(deposed(broker => broker === 1), [], 'no majority')
  let sound = true
  const { stage, replicas } = committed(two, () => sound)
  stage.move(replicas[0]!, { role: 'follower', term: 2 })
  t.same(stage.said.splice(0), ['LeaderStays'], 'before there is another one')
  stage.move(replicas[0]!, { role: 'leader', term: 3 })
  stage.move(replicas[0]!, { role: 'follower', term: 4 })
  t.same(stage.said, [], 'nothing was committed in its term yet')
  stage.move(replicas[0]!, { role: 'leader', term: 5 })
  replicas[0]!.add(entry(2, 5))
  stage.move(replicas[0]!, { highWatermark: 3 })
  stage.said.length = 0
  sound = false
  stage.move(replicas[0]!, { role: 'follower' })
  sound = true
  stage.move(replicas[2]!, { role: 'leader', term: 6 })
  t.same(stage.said.filter(name => name === 'LeaderStays'), [], 'when it stepped down it had no majority')
})

t.test('queues that fill up, and things left waiting', async t => {
  const stage = new Stage()
  stage.tell(invariant => invariant.queued?.(3, true))
  t.same(stage.said, [])
  stage.tell(invariant => invariant.queued?.(128, false))
  stage.tell(invariant => invariant.queued?.(5000, true))
  stage.tell(invariant => invariant.idle?.(1, { openAsks: 1000, timers: 1, waitingBytes: 0, heldBytes: 0 } as never))
  t.same(stage.said, ['MailboxBounded', 'MailboxBounded', 'MailboxBounded'])
})

t.test('a log that is opened with the terms of what was cut off', async t => {
  const { stage } = committed(two)
  stage.termsOnDisk[1] = 3
  stage.replica(2, two)
  t.same(stage.said, ['TermsAgree'])
})

t.test('a snapshot that knows sequences of what was cut off', async t => {
  const { stage } = committed(two)
  const state = new PartitionState()
  const snapshot = (): Uint8Array => new ReplicaState(onlyMember(1 as MemberId), state).snapshot()
  const view = stage.replica(2, [entry(0, 1, { producerId: 7, baseSequence: 0 }), entry(1, 1)])
  stage.tell(invariant => invariant.restored?.(stage.group, view, snapshot()))
  state.producers.update(7, 0, 0, 0, 0, 1)
  stage.tell(invariant => invariant.restored?.(stage.group, view, snapshot()))
  t.same(stage.said, [])
  state.producers.update(7, 0, 1, 1, 0, 1)
  stage.tell(invariant => invariant.restored?.(stage.group, view, snapshot()))
  t.same(stage.said, ['ProducersAgree'])
})

t.test('a replica that begins anew with members that are not committed', async t => {
  const { stage } = committed(two)
  const state = new ReplicaState(onlyMember(1 as MemberId), new PartitionState())
  const reset = (): void => stage.tell(invariant => invariant.reset?.(stage.group, 2, state.snapshot()))
  state.configurations.append(1 as Offset, onlyMember(2 as MemberId))
  reset()
  t.same(stage.said, [])
  state.configurations.append(2 as Offset, onlyMember(3 as MemberId))
  reset()
  t.same(stage.said, ['ResetsAreCommitted'])
})

t.test('a vote that a start does not find', async t => {
  const stage = new Stage()
  const finds = (broker: number, state: HardState | undefined): string[] => {
    stage.tell(invariant => invariant.votesFound?.(broker, () => state))
    return stage.said.splice(0)
  }
  stage.tell(invariant => invariant.voteSaved?.(1, 'g-0', { term: 5 as Term, vote: 2 }))
  t.same(finds(1, { term: 5 as Term, vote: 2 }), [])
  t.same(finds(1, { term: 6 as Term, vote: -1 }), [])
  t.same(finds(2, undefined), [], 'another broker')
  t.same(finds(1, { term: 5 as Term, vote: 3 }), ['VotesKept'])
  t.same(finds(1, { term: 4 as Term, vote: 2 }), ['VotesKept'])
  t.same(finds(1, undefined), ['VotesKept'])
  stage.tell(invariant => invariant.voteSaved?.(1, 'g-0', { term: 7 as Term, vote: noMember }))
  t.same(finds(1, { term: 7 as Term, vote: 3 }), [], 'the vote came later, and was not called saved yet')
})

/** Of a group whose answers take one millisecond. */
class Consumers extends Stage {
  commit (offset: number, sentMs: number, more: Partial<Commit> = {}): Commit {
    const commit = {
      group: 'g',
      partition: 0,
      offset,
      generation: 1,
      sentMs,
      countsFromMs: sentMs + 1,
      rejected: false,
      ...more
    }
    this.tell(invariant => invariant.commits?.(commit))
    return commit
  }

  fetches (offset: number, sentMs: number): string[] {
    this.tell(invariant =>
      invariant.offsetFetched?.({ group: 'g', partition: 0, offset, sentMs, respondedMs: sentMs + 1 })
    )
    return this.said.splice(0)
  }

  joins (memberId: string, more: Partial<Joined> = {}): string[] {
    this.tell(invariant =>
      invariant.joined?.({ group: 'g', generation: 1, memberId, leader: 'a', members: [], respondedMs: 10, ...more })
    )
    return this.said.splice(0)
  }
}

t.test('an offset that was committed, and is not there', async t => {
  const stage = new Consumers()
  t.same(stage.fetches(-1, 0), [])
  t.same(stage.fetches(7, 0), ['AcknowledgedCommitStays'], 'nobody committed it')
  stage.commit(1, 10)
  t.same(stage.fetches(-1, 10), [], 'not acknowledged yet')
  t.same(stage.fetches(-1, 20), ['AcknowledgedCommitStays'])
  stage.commit(2, 30)
  t.same(stage.fetches(1, 40), ['AcknowledgedCommitStays'])
  t.same(stage.fetches(2, 40), [])
  stage.commit(3, 50, { rejected: true, countsFromMs: Infinity })
  t.same(stage.fetches(3, 60), ['AcknowledgedCommitStays'], 'it was refused')
})

t.test('a commit without an answer begins to count once', async t => {
  const stage = new Consumers()
  stage.commit(1, 10, { countsFromMs: Infinity })
  stage.commit(2, 20)
  t.same(stage.fetches(2, 30), [])
  t.same(stage.fetches(1, 40), [], 'it came late')
  t.same(stage.fetches(1, 50), [])
  stage.commit(3, 60)
  t.same(stage.fetches(1, 70), ['AcknowledgedCommitStays'], 'and is over')
})

t.test('partitions that belong to two members', async t => {
  const stage = new Consumers()
  const assign = (generation: number, memberId: string, ...partitions: number[]): string[] => {
    stage.tell(invariant => invariant.assigned?.({ group: 'g', generation, memberId, partitions }))
    return stage.said.splice(0)
  }
  t.same([...assign(1, 'a', 0, 1), ...assign(1, 'b', 2), ...assign(1, 'a', 0, 1), ...assign(2, 'b', 0, 1, 2)], [])
  t.same(assign(1, 'b', 1), ['OneOwnerPerGeneration'])
  stage.joins('b', { generation: 2, respondedMs: 20 })
  const take = (sentMs: number, generation: number): string[] => {
    stage.tell(invariant => invariant.committed?.(stage.commit(sentMs, sentMs, { generation })))
    return stage.said.splice(0)
  }
  t.same([...take(15, 1), ...take(30, 2), ...take(31, -1)], [])
  t.same(take(32, 1), ['OneOwnerPerGeneration'], 'the next generation had begun')
})

t.test('a generation that is given out twice', async t => {
  const stage = new Consumers()
  t.same(
    [
      ...stage.joins('b'),
      ...stage.joins('a', { members: ['a', 'b'] }),
      ...stage.joins('a', { members: ['a', 'b'] }),
      ...stage.joins('c', { generation: 2, leader: 'c' })
    ],
    []
  )
  t.same(stage.joins('c', { leader: 'c' }), ['MonotonicGeneration'], 'another leader')
  t.same(stage.joins('a', { members: ['a', 'c'] }), ['MonotonicGeneration'], 'other members')
  t.same(stage.joins('d'), ['MonotonicGeneration'], 'the leader does not know this one')
})

/** Entries of pending messages, as they stand in a log. */
function hidden (base: number, type: number, write: (entries: EntryWriter) => void): Entry {
  const entries = new EntryWriter()
  write(entries)
  const batch = entries.frame(0, { type, offsets: 1, timestampMs: 0 }).slice()
  return entry(base, 1, { control: true, bytes: batch.length, hidden: batch })
}

t.test('pending messages that are written again for nothing', async t => {
  const columns = { due: fixedDeadline(1), state: 1, priority: 0, attempts: 0, token: 0, idempotencyKey: '' }
  const relocated = Array.from(
    { length: 3 },
    (_, i) => hidden(i + 1, ControlType.relocated, entries => entries.relocated(0, columns, 0))
  )
  const { stage } = committed([hidden(0, ControlType.put, entries => entries.put(0, columns, 0)), ...relocated])
  t.same(stage.said, ['RelocationEnds'])
})

t.test('OneOfEachId', async t => {
  const observed = (more: object): string[] => {
    const stage = new Stage()
    const put = (id: number, isKnown: boolean, requestedMs: number): void =>
      stage.tell(invariant =>
        invariant.ownJobStored?.({ place: 'p', ownId: 'a x', id, isKnown, requestedMs, atMs: requestedMs + 5 })
      )
    put(1, false, 10)
    put(1, true, 20)
    stage.tell(invariant =>
      invariant.jobDeleted?.({ place: 'p', id: 1, token: 7, isDone: true, requestedMs: 30, atMs: 40, ...more })
    )
    put(2, false, 32)
    put(2, true, 50)
    stage.tell(invariant =>
      invariant.jobDeleted?.({ place: 'p', id: 2, token: 8, isDone: true, requestedMs: 60, atMs: 70 })
    )
    stage.tell(invariant => invariant.jobsEnded?.({ place: 'p' }))
    return stage.said.filter(name => name === 'OneOfEachId')
  }
  t.same(observed({}), [])
  t.same(observed({ atMs: 15 }), ['OneOfEachId'], 'the second put was told of a job that was deleted before')
  t.same(
    observed({ requestedMs: 39 }),
    ['OneOfEachId'],
    'nobody had asked for the end of the first one when the second was put'
  )
})

t.test('SubscriptionsMissNothing', async t => {
  const observed = (more: object): boolean => {
    const stage = new Stage()
    stage.group.committed.push(entry(0, 1), entry(1, 1))
    stage.replica(1, []).role = 'leader'
    const asked = { who: 'c', broker: 1, term: 1, isEstablished: true, settledEnd: 2 }
    const client = { position: 2, committedOnly: false, needsLeader: true, toldStart: 0, toldEnd: 2 }
    for (let atMs = 0; atMs < 5000; atMs += 500) {
      const seen = { ...asked, ...client, atMs, isOmitted: true, isEmpty: true, ...more }
      stage.tell(invariant => invariant.sessionSeen?.(stage.group, seen))
    }
    return stage.said.includes('SubscriptionsMissNothing')
  }
  t.notOk(observed({}))
  t.notOk(observed({ position: 1, isEmpty: false }), 'other partitions may fill the response')
  for (const missed of [{ position: 1 }, { toldEnd: 1 }, { broker: 2 }]) t.ok(observed(missed))
})
