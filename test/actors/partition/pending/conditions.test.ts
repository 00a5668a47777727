/** Cancels, releases and replacements by header, holds, chains and priorities, on a partition's leader. */
import t from 'tap'
import type { PendingCommand } from '../../../../src/actors/partition/messages.ts'
import { conditionLimits } from '../../../../src/actors/partition/pending/waiting-conditions.ts'
import { AppendProblem } from '../../../../src/protocol/domain/append-problem.ts'
import { Match, ConditionAction } from '../../../../src/protocol/domain/conditions.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { PendingStatus } from '../../../../src/protocol/domain/pending-status.ts'
import type { RecordInput } from '../../../../src/protocol/record/records.ts'
import { override } from '../../../support/override.ts'
import type { PartitionCluster, PartitionClusterOptions, Replying } from '../replicated-kit.ts'
import { setUp as setUpTransactions } from '../transactions-kit.ts'
import { append, ask, done, put, record, values } from './kit.ts'

const askByKey = (action: PendingCommand['action'], ownId: string): object => ({
  kind: 'pending-command',
  action,
  messages: [{ offset: -1, ownId }]
})
const setUp = async (options: PartitionClusterOptions = {}): ReturnType<typeof setUpTransactions> =>
  await setUpTransactions({ delays: true, ...options })

async function statesOf (cluster: PartitionCluster, leader: Replying, offsets: readonly number[]): Promise<string[]> {
  const messages = offsets.map(offset => ({ offset, ownId: null }))
  const reply = await cluster.call(leader, { kind: 'pending-command', action: 'query', messages })
  return reply.messages.map(({ state }: { state: number }) => Object.keys(PendingStatus)[state])
}

async function failOver (cluster: PartitionCluster, leader: Replying): Promise<Replying> {
  leader.crash(false)
  cluster.tellPeers(leader.member, false)
  return await cluster.elected()
}

t.test('the conditions of a batch act in order, also across turns, and leave no slots', async t => {
  override(t, conditionLimits, { turnMax: 2 })
  const { cluster, leader } = await setUp()
  const offsets = await put(
    cluster,
    leader,
    record('first', { ms: 0, id: 'a' }),
    record('second', { ms: 0, replace: 'a' }),
    record('paid', { cancel: 'a' }),
    record('third', { 'hold-ms': 1000, replace: 'a' }),
    record(null, { release: 'a' }),
    record(null, { release: 'a' }),
    record(null, { cancel: 'nothing' })
  )
  await cluster.run(2000)
  t.same(values(leader), ['paid', 'third'])
  // The second replacement and the last cancel find no message. Nor does the second release, a turn after the delivery.
  t.same(cluster.conditionTargets.toSorted(), [false, false, false, true, true, true])
  t.same(
    await statesOf(cluster, leader, offsets),
    ['replaced', 'cancelled', 'unknown', 'delivered', 'unknown', 'unknown', 'unknown']
  )
  t.match(cluster.partitions.get(leader.member)!.measures.pendingSize, { messages: 0 })
  await done(cluster)
})

t.test('a cancel that is appended at any moment of a delivery either precedes it or is too late', async t => {
  const { cluster, leader } = await setUp({ initial: [1, 2, 3] })
  const outcomes = new Set<string>()
  leader.disk.delayMs = () => 2
  for (let step = 0; step < 20; step++) {
    const start = values(leader).length
    cluster.ask(leader, append(record('timeout', { ms: 20, id: `order-${step}` })))
    await cluster.run(15 + step)
    await put(cluster, leader, record('paid', { cancel: `order-${step}` }))
    await cluster.run(50)
    outcomes.add(values(leader).slice(start).join())
  }
  t.same([...outcomes], ['paid', 'timeout,paid'])
  await done(cluster)
})

t.test('a held message waits for its release, from which its delay counts, or expires', async t => {
  const { cluster, leader } = await setUp()
  const held = (id: string): RecordInput => record(id, { id, 'hold-ms': 5000, ms: 2000 })
  const offsets = await put(cluster, leader, held('header'), held('command'), held('never'), held('cancelled'))
  await cluster.run(4000)
  t.match(await cluster.call(leader, ask('reschedule', offsets[2]!, 0)), {
    messages: [{ state: PendingStatus.held, afterReleaseMs: 2000 }]
  })
  await put(cluster, leader, record(null, { release: 'header' }))
  t.match(await cluster.call(leader, askByKey('release', 'command')), { messages: [{ state: PendingStatus.waiting }] })
  await cluster.call(leader, askByKey('cancel', 'cancelled'))
  await cluster.run(1500)
  await put(cluster, leader, record(null, { release: 'header' }), record(null, { release: 'never' }))
  t.same(await statesOf(cluster, leader, offsets), ['waiting', 'waiting', 'expired', 'cancelled'])
  await cluster.run(700)
  t.same(values(leader), ['header', 'command'], 'a second release does not restart the delay')
  await done(cluster)
})

t.test('a backlog is delivered by priority, and its chains and expiries by time', async t => {
  const { cluster, leader } = await setUp({ initial: [1] })
  const offsets = await put(
    cluster,
    leader,
    record('low', { ms: 1000, priority: 1025 }),
    record('released', { id: 'b', 'hold-ms': 3000, priority: 0 }),
    record('releases', { ms: 2000, release: 'b' }),
    record('cancelled', { ms: 5000, id: 'c' }),
    record('cancels', { ms: 4000, cancel: 'c' }),
    record('expired', { id: 'd', 'hold-ms': 6000 }),
    record('too late', { ms: 7000, release: 'd' }),
    record('cycle', { id: 'e', 'hold-ms': 1000, release: 'e' }),
    record('high', { ms: 9000, priority: 1023 })
  )
  await leader.stop()
  await cluster.run(10_000)
  leader.start()
  await cluster.elected()
  await cluster.run(1000)
  t.same(values(leader), ['high', 'releases', 'cancels', 'too late', 'low', 'released'])
  t.same(await statesOf(cluster, leader, [offsets[3]!, offsets[5]!, offsets[7]!]), ['cancelled', 'expired', 'expired'])
  await done(cluster)
})

for (const isCommit of [true, false]) {
  t.test(`conditions of a transaction hold their targets through a failover; commit: ${isCommit}`, async t => {
    const { cluster, leader: first } = await setUp({ initial: [1, 2, 3] })
    const [timeout] = await put(
      cluster,
      first,
      record('timeout', { ms: 500, id: 'a' }),
      record('held', { 'hold-ms': 500, id: 'b' }),
      record('old', { ms: 500, id: 'c' }),
      record('unrelated', { ms: 600 })
    )
    await cluster.begin(first, 1, {
      records: [record(null, { cancel: 'a' }), record(null, { release: 'b' }), record('new', { ms: 0, replace: 'c' })]
    })
    await cluster.even()
    const leader = await failOver(cluster, first)
    await cluster.run(2000)
    t.same(values(leader), ['unrelated'])
    t.match(await cluster.call(leader, ask('query', timeout!)), {
      messages: [{ state: PendingStatus.waiting, awaitsTransaction: true }]
    })
    t.match(await cluster.call(leader, askByKey('cancel', 'c')), {
      messages: [{ errorCode: ErrorCode.CONCURRENT_TRANSACTIONS }]
    })
    const again = record('again', { ms: 0, id: 'a' })
    t.match(await cluster.call(leader, append(again)), { errorCode: ErrorCode.LEADER_NOT_AVAILABLE })
    const own = cluster.write(leader, { sequence: 3, records: [again] })
    t.equal(await cluster.errorOf(leader, own), ErrorCode.DUPLICATE_RESOURCE, 'its own transaction would wait for ever')
    leader.state.transactions!.setNumber(7, 1)
    t.equal(await cluster.errorOf(leader, cluster.mark(leader, 1, { isCommit })), ErrorCode.NONE)
    await cluster.run(100)
    t.same(values(leader).slice(1).sort(), isCommit ? ['held', 'new'] : ['old', 'timeout'])
    t.match(cluster.partitions.get(leader.member)!.measures.pendingSize, { messages: 0 })
    await done(cluster)
  })
}

t.test('a new leader carries out conditions in the order of the log, whichever slots they have got', async t => {
  for (const delays of [[10, 20, 30], [30, 20, 10], [20, 30, 10]]) {
    const { cluster, leader: first } = await setUp({ initial: [1, 2, 3] })
    // The conditions reuse the slots of these messages, in an order that depends on their deliveries.
    await put(cluster, first, ...delays.map(ms => record('early', { ms })), record('old', { ms: 60_000, id: 'a' }))
    await cluster.run(500)
    await cluster.begin(first, 1, { records: ['1', '2', '3'].map(text => record(text, { ms: 0, replace: 'a' })) })
    await cluster.even()
    const leader = await failOver(cluster, first)
    await cluster.run(500)
    leader.state.transactions!.setNumber(7, 1)
    t.equal(await cluster.errorOf(leader, cluster.mark(leader, 1)), ErrorCode.NONE)
    await cluster.run(100)
    t.same(values(leader), ['early', 'early', 'early', '3'])
    await done(cluster)
  }
})

t.test('a cancel waits for the earlier put of an open transaction', async t => {
  const { cluster, leader } = await setUp()
  await cluster.begin(leader, 1, { records: [record('timeout', { ms: 0, id: 'a' })] })
  await put(cluster, leader, record('paid', { cancel: 'a' }))
  await cluster.run(100)
  t.match(cluster.partitions.get(leader.member)!.measures.pendingSize, { conditions: 1 })
  await cluster.errorOf(leader, cluster.mark(leader, 1))
  await cluster.run(100)
  t.same(values(leader), ['paid'])
  t.match(cluster.partitions.get(leader.member)!.measures.pendingSize, { messages: 0 })
  await done(cluster)
})

t.test('a command reaches the newest owner of a key that is replaced without pause', async t => {
  const { cluster, leader } = await setUp({ initial: [1, 2, 3] })
  await put(cluster, leader, record('0', { ms: 60_000, replace: 'a' }))
  for (let round = 0; round < 5; round++) {
    let cancel = 0
    for (let step = 0; cancel === 0 || cluster.respond(leader, cancel) === undefined; step++) {
      if (step === 100) throw new Error('the command starves')
      cluster.ask(leader, append(record(String(step), { ms: 60_000, replace: 'a' })))
      if (step === 10 + round) cancel = cluster.ask(leader, askByKey('cancel', 'a'))
      await cluster.run(1)
    }
    t.match(cluster.respond(leader, cancel), { messages: [{ state: PendingStatus.cancelled }] })
  }
  await done(cluster)
})

t.test('a full partition takes cancels, and a key that its batch has named is refused', async t => {
  const { cluster, leader } = await setUp({ settings: { 'ringmq.pending.max': '1' } })
  await put(cluster, leader, record('x', { ms: 1000, id: 'a' }))
  t.match(await cluster.call(leader, append(record('y', { ms: 0 }))), { problem: AppendProblem.tooMany })
  await put(cluster, leader, record(null, { cancel: 'a' }))
  await cluster.run(2000)
  t.match(await cluster.call(leader, append(record(null, { cancel: 'b' }), record('y', { ms: 0, id: 'b' }))), {
    errorCode: ErrorCode.DUPLICATE_RESOURCE,
    problem: AppendProblem.keyHasCondition,
    badRecords: [1]
  })
  t.same(values(leader), [])
  await done(cluster)
})

t.test('a full partition takes the replacement of a message, but not of a free name', async t => {
  const { cluster, leader } = await setUp({ settings: { 'ringmq.pending.max': '1' } })
  await put(cluster, leader, record('old', { ms: 1000, id: 'a' }))
  await put(cluster, leader, record('newer', { ms: 1000, replace: 'a' }), record('newest', { ms: 1000, replace: 'a' }))
  t.match(await cluster.call(leader, append(record('y', { ms: 0, replace: 'b' }))), { problem: AppendProblem.tooMany })
  await cluster.run(2000)
  t.same(values(leader), ['newest'])
  await done(cluster)
})

t.test('bad conditions reject the whole batch', async t => {
  const { cluster, leader } = await setUp()
  const end = leader.log.logEndOffset
  const moment = [{ key: 'ringmq-deliver-at', value: '0' }]
  const cases: ReadonlyArray<readonly [AppendProblem, RecordInput]> = [
    [AppendProblem.targetMalformed, record('x', { cancel: '' })],
    [AppendProblem.targetMalformed, record('x', { ms: 1, replace: 'a'.repeat(256) })],
    [AppendProblem.severalConditions, record('x', { cancel: 'a', release: 'b' })],
    [AppendProblem.severalKeys, record('x', { ms: 1, id: 'a', replace: 'b' })],
    [AppendProblem.priorityMalformed, record('x', { ms: 1, priority: -1 })],
    [AppendProblem.priorityMalformed, record('x', { ms: 1, priority: 2 ** 31 })],
    [AppendProblem.holdMalformed, record('x', { id: 'a', 'hold-ms': '1h' })],
    [AppendProblem.holdWithoutKey, record('x', { 'hold-ms': 1 })],
    [AppendProblem.holdWithMoment, { headers: [...moment, ...record('x', { id: 'a', 'hold-ms': 1 }).headers!] }],
    [AppendProblem.delayMissing, record('x', { replace: 'a' })],
    [AppendProblem.delayMissing, record('x', { priority: 1 })],
    [AppendProblem.valueMissing, record(null, { ms: 1, cancel: 'a' })],
    [AppendProblem.unknownHeader, record('x', { cancels: 'a' })]
  ]
  for (const [problem, bad] of cases) {
    t.match(await cluster.call(leader, append({ value: 'good' }, bad)), {
      errorCode: ErrorCode.INVALID_RECORD,
      problem,
      badRecords: [1]
    })
  }
  t.equal(leader.log.logEndOffset, end)
  await done(cluster)
})

/** An ordinary message, with a cancellation beside it. */
const payment = (target: string): object => ({
  ...append({ value: 'paid' }),
  signals: [{ index: 0, action: ConditionAction.cancel, target }]
})

t.test('an attached cancellation and its message both outlast a failover, or neither does', async t => {
  for (const isCommitted of [true, false]) {
    const { cluster, leader } = await setUp({ initial: [1, 2, 3] })
    await put(cluster, leader, record('expired', { ms: 60_000, id: 'a' }))
    await cluster.even()
    if (isCommitted) t.match(await cluster.call(leader, payment('a')), { matches: [Match.found] })
    else {
      cluster.links.lose = ({ kind }) => kind === 'append-entries'
      cluster.ask(leader, payment('a'))
      await cluster.run(5)
    }
    leader.crash(false)
    cluster.links.lose = () => false
    cluster.tellPeers(leader.member, false)
    const next = await cluster.elected()
    await cluster.run(61_000)
    t.same(values(next), [isCommitted ? 'paid' : 'expired'])
    await done(cluster)
  }
})

t.test('the leader says what a cancellation will find, behind writes that are not committed yet', async t => {
  const { cluster, leader } = await setUp({ initial: [1, 2, 3] })
  const [due] = await put(cluster, leader, record('due', { ms: 100, id: 'due' }))
  await cluster.even()
  const end = leader.log.logEndOffset
  cluster.links.lose = message => message.kind === 'append-entries' && message.endOffset > end
  await cluster.run(150)
  const requests = [
    payment('due'),
    payment('a'),
    append(record('first', { ms: 60_000, id: 'b' })),
    payment('b'),
    payment('b'),
    append(record('second', { ms: 60_000, replace: 'b' })),
    payment('b')
  ].map(request => cluster.ask(leader, request))
  await cluster.run(5)
  cluster.links.lose = () => false
  await cluster.run(61_000)
  t.strictSame(
    requests.map(correlation => cluster.respond(leader, correlation).matches?.[0]),
    [due, Match.missed, undefined, Match.found, Match.missed, undefined, Match.found],
    'it names a message whose delivery is in flight'
  )
  t.same(values(leader).filter(value => value !== 'paid'), ['due'])
  await done(cluster)
})
