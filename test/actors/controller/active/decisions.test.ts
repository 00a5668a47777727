/** The active controller's decisions: topics, settings, registrations, metadata voters and necessary reassignments. */
import t from 'tap'
import type { EligibleBroker } from '../../../../src/actors/controller/active/candidates.ts'
import { commonLevel, decideFeature } from '../../../../src/actors/controller/active/cluster-decisions.ts'
import { alteredConfig, configProblem, newConfig } from '../../../../src/actors/controller/active/config-decisions.ts'
import { nodesOf } from '../../../../src/actors/controller/image.ts'
import type { BrokerRegistered } from '../../../../src/actors/controller/metadata/record.ts'
import { MetadataState, targetOf, type BrokerState } from '../../../../src/actors/controller/metadata/state.ts'
import { metadataGroup } from '../../../../src/actors/controller/active/metadata-voters.ts'
import { MoveLimiter } from '../../../../src/actors/controller/active/move-limiter.ts'
import type { Leadership } from '../../../../src/actors/controller/leaders-table.ts'
import type { MemberId } from '../../../../src/base/ids.ts'
import { brokersNeeded, neededMoves, replicasLeft } from '../../../../src/actors/controller/active/mover.ts'
import { decideJoin, decideRegistration, isCurrent } from '../../../../src/actors/controller/registration.ts'
import { refusalsMax, type TopicContext } from '../../../../src/actors/controller/active/draft.ts'
import {
  decideAlterConfigs,
  decideCreateTopics,
  decideDeleteTopics
} from '../../../../src/actors/controller/active/topic-decisions.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { seededRandom } from '../../../../src/base/prng.ts'
import { created, founders, member, members, node, registered, registration, topicId } from '../records.ts'

function cluster (count: number, change: (id: number) => Partial<BrokerRegistered> = () => ({})): MetadataState {
  const state = new MetadataState(founders(Math.min(count, 3)))
  state.apply({ kind: 'feature-finalized', level: 18 })
  for (let id = 1; id <= count; id++) state.apply(registered(id, change(id)))
  return state
}

const candidatesOf = (state: MetadataState, without: number[] = []): EligibleBroker[] =>
  [...state.brokers.values()]
    .filter(({ nodeId, draining }) => !draining && !without.includes(nodeId))
    .map(({ nodeId, member, rack }) => ({ nodeId, member, rack, bytes: 0 }))

function context (state: MetadataState, change: Partial<TopicContext> = {}): TopicContext {
  return {
    state,
    live: () => candidatesOf(state),
    spare: () => [],
    random: seededRandom(1),
    defaultPartitions: 2,
    defaultReplicas: 3,
    partitionsMax: 100,
    ...change
  }
}

t.test('topics: defaults, what is refused and why, all or none of the rest', async t => {
  const state = cluster(3)
  state.apply(created(1, [[1]]))
  const topic = (name: string, more: object = {}) => ({ name, partitions: -1, replicas: -1, config: {}, ...more })
  const decide = (...topics: Array<ReturnType<typeof topic>>) => decideCreateTopics({ topics }, context(state))
  const one = (...topics: Array<ReturnType<typeof topic>>) => decide(...topics).results.at(-1)
  t.match(decide(topic('a')), {
    records: [{ kind: 'topic-created', name: 'a', partitions: 2, replicas: 3 }],
    results: [{ name: 'a', errorCode: 0, partitions: 2, replicas: 3 }]
  })
  t.match(one(topic('../a')), { errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION })
  t.match(one(topic('topic-1')), { errorCode: ErrorCode.TOPIC_ALREADY_EXISTS })
  t.match(one(topic('a'), topic('a')), { errorCode: ErrorCode.INVALID_REQUEST })
  t.match(one(topic('a', { partitions: 0 })), { errorCode: ErrorCode.INVALID_PARTITIONS })
  t.match(one(topic('a', { partitions: 60 }), topic('b', { partitions: 40 })), {
    errorCode: ErrorCode.INVALID_PARTITIONS,
    errorMessage: /at most 100/
  }, 'of one request together')
  t.match(one(topic('a', { replicas: 4 })), {
    errorCode: ErrorCode.INVALID_REPLICATION_FACTOR,
    errorMessage: '4 replicas need as many brokers; there are 3'
  })
  t.match(one(topic('a', { config: { 'no.such': '1' } })), { errorCode: ErrorCode.INVALID_CONFIG })
  t.match(decide(topic('../a'), topic('b')).records, [{ name: 'b' }], 'one that is refused takes no other with it')
  t.match(one(topic('a', { assignments: [[3, 1], [1, 2]] })), { errorCode: 0, partitions: 2, replicas: 2 })
  t.match(decide(topic('a', { assignments: [[3, 1], [1, 2]] })).records, [{ assignments: [[3, 1], [1, 2]] }])
  t.match(one(topic('a', { assignments: [[3, 1], [1]] })), { errorCode: ErrorCode.INVALID_REPLICA_ASSIGNMENT })
  t.match(one(topic('a', { assignments: [[3, 7]] })), {
    errorCode: ErrorCode.INVALID_REPLICA_ASSIGNMENT,
    errorMessage: 'there is no broker 7'
  })
  t.match(one(topic('a', { assignments: [[]] })), { errorCode: ErrorCode.INVALID_REPLICA_ASSIGNMENT })
  const { records } = decide(...['a', 'b', 'c', 'd', 'e', 'f'].map(name => topic(name, { partitions: 1, replicas: 1 })))
  t.same(records.map(record => record.kind === 'topic-created' && record.assignments![0]![0]).toSorted(), [
    1,
    1,
    2,
    2,
    3,
    3
  ], 'each knows of those before it')
})

t.test('topics are deleted by name or id', async t => {
  const state = cluster(1)
  for (const id of [1, 2, 3, 4]) state.apply(created(id, [[1]]))
  const byName = (name: string) => ({ name, id: null })
  const byId = (id: number) => ({ name: null, id: topicId(id) })
  const decide = (...topics: Array<ReturnType<typeof byName> | ReturnType<typeof byId>>) => {
    const { records, results } = decideDeleteTopics({ topics }, state)
    return [
      records.map(record => record.kind === 'topic-deleted' && record.id),
      results.map(({ name, errorCode }) => [name, errorCode])
    ]
  }
  t.strictSame(decide(byName('topic-1'), byId(2), byName('none'), byId(9)), [
    [topicId(1), topicId(2)],
    [['topic-1', 0], ['topic-2', 0], ['none', ErrorCode.UNKNOWN_TOPIC_OR_PARTITION], [null, ErrorCode.UNKNOWN_TOPIC_ID]]
  ])
  const twice = (...topics: Parameters<typeof decide>) => decide(...topics, byName('topic-4'))
  t.strictSame(twice(byName('topic-1'), byName('topic-1')), [
    [topicId(4)],
    [['topic-1', ErrorCode.INVALID_REQUEST], ['topic-4', 0]]
  ])
  t.strictSame(twice(byId(2), byId(2)), [[topicId(4)], [[null, ErrorCode.INVALID_REQUEST], ['topic-4', 0]]])
  t.strictSame(twice(byId(3), byName('topic-3')), [[topicId(4)], [[null, ErrorCode.INVALID_REQUEST], ['topic-4', 0]]])
  t.strictSame(twice(byName('none'), byName('none')), [
    [topicId(4)],
    [['none', ErrorCode.INVALID_REQUEST], ['topic-4', 0]]
  ])
})

t.test('settings: set, deleted, replaced, all or none', async t => {
  const alter = (changes: Array<[name: string, operation: string, value: string | null]>, replace = false) =>
    alteredConfig(
      { 'retention.ms': '5', 'segment.bytes': '70000' },
      { replace, changes: changes.map(([name, operation, value]) => ({ name, operation: operation as 'set', value })) },
      {}
    )
  t.same(alter([['retention.ms', 'set', '6']]), {
    config: { 'retention.ms': '6', 'segment.bytes': '70000' },
    changed: true
  })
  t.same(alter([['retention.ms', 'set', '5']]), {
    config: { 'retention.ms': '5', 'segment.bytes': '70000' },
    changed: false
  })
  t.same(alter([['retention.ms', 'delete', null]]), { config: { 'segment.bytes': '70000' }, changed: true })
  t.match(alter([['retention.bytes', 'delete', null]]), { changed: false })
  t.same(alter([['retention.ms', 'set', '7']], true), { config: { 'retention.ms': '7' }, changed: true })
  t.match(alter([['retention.ms', 'set', '7'], ['nothing', 'set', '1']]), { problem: /unknown topic setting nothing/ })
  t.match(alter([['nothing', 'delete', null]]), { changed: false }, 'what is not there can be taken away, as in Kafka')
  t.match(alter([['retention.ms', 'set', 'soon']]), { problem: /soon/ })
  t.match(alter([['retention.ms', 'set', null]]), { problem: /has no value/ })
  t.match(alter([['retention.ms', 'append', '7']]), { problem: /is not a list/ })
  t.match(alter([['nothing', 'append', '7']]), { problem: /is not a list/ })
  t.match(alter([['retention.ms', 'set', '7'], ['retention.ms', 'set', '8']]), { problem: /twice/ })
  t.equal(configProblem({ 'min.insync.replicas': '2' }, {}), undefined)
  t.strictSame(newConfig({ 'retention.ms': ' +0500 ', 'segment.ms': '9223372036854775807' }), {
    config: { 'retention.ms': '500', 'segment.ms': '9223372036854775807' },
    changed: true
  }, 'in one spelling')
  t.match(newConfig({ 'retention.ms': '' }), { problem: /retention.ms is , allowed: whole numbers/ })
})

t.test('messages can be delayed where nothing is compacted', async t => {
  const state = cluster(1)
  state.apply(created(1, [[1]]))
  const config = { 'ringmq.delay': 'true' }
  const make = () =>
    decideCreateTopics({ topics: [{ name: 'a', partitions: 1, replicas: 1, config }] }, context(state)).results[0]
  const alter = (value: string) =>
    decideAlterConfigs([{
      topic: 'topic-1',
      replace: false,
      changes: [{ name: 'ringmq.delay', operation: 'set', value }]
    }], state).results[0]
  t.match(make(), { errorCode: 0 })
  t.match(alter('true'), { errorCode: 0 })
  t.match(
    configProblem({ ...config, 'cleanup.policy': 'delete,compact' }, {}),
    /exclude each other/
  )
  t.equal(
    configProblem({ 'ringmq.delay': 'false', 'cleanup.policy': 'compact' }, {}),
    undefined
  )
})

t.test('compaction excludes delays and deduplication, whichever is set first', async t => {
  const alter = (before: Record<string, string>, changes: Record<string, string>) =>
    alteredConfig(
      before,
      { replace: false, changes: Object.entries(changes).map(([name, value]) => ({ name, operation: 'set', value })) },
      {}
    ).problem
  const compact = { 'cleanup.policy': 'compact' }
  for (const [name, on, off] of [['ringmq.delay', 'true', 'false'], ['ringmq.dedup', 'id', 'off']] as const) {
    const reason = new RegExp(`^${name} and cleanup.policy=compact exclude each other`)
    t.match(alter({ [name]: on }, compact), reason)
    t.match(alter(compact, { [name]: on }), reason)
    t.equal(alter({ [name]: on }, { ...compact, [name]: off }), undefined, 'one request can exchange them')
  }
  t.match(alter({ 'max.compaction.lag.ms': '5' }, { 'min.compaction.lag.ms': '6' }), /is 6, which is above max/)
  t.equal(alter({ 'max.compaction.lag.ms': '5' }, { 'min.compaction.lag.ms': '5' }), undefined)
})

t.test('settings that are lists grow and shrink', async t => {
  const name = 'leader.replication.throttled.replicas'
  const alter = (before: Record<string, string>, operation: 'append' | 'subtract', key: string, value: string) =>
    alteredConfig(
      before,
      { replace: false, changes: [{ name: key, operation, value }] },
      {}
    )
  t.match(alter({}, 'append', name, '0:1'), { config: { [name]: '0:1' }, changed: true })
  t.match(alter({ [name]: '0:1' }, 'append', name, '1:1,0:1'), { config: { [name]: '0:1,1:1' } })
  t.match(alter({ [name]: '0:1' }, 'append', name, '0:1'), { changed: false })
  t.match(alter({ [name]: '0:1,1:1' }, 'subtract', name, '0:1,2:2'), { config: { [name]: '1:1' } })
  t.match(alter({ [name]: '1:1' }, 'subtract', name, '1:1'), { config: { [name]: '' } })
  const long = Array.from({ length: 5000 }, (_, i) => `${1000 + i}:1`).join(',')
  t.match(
    alter({ [name]: long }, 'append', name, '1:1'),
    { problem: /would have 35003 characters/ },
    'no list grows without end'
  )
  t.match(alter({}, 'append', 'cleanup.policy', 'delete'), { config: { 'cleanup.policy': 'delete' } }, 'to the default')
  t.match(alter({}, 'append', 'cleanup.policy', 'compact'), {
    config: { 'cleanup.policy': 'delete,compact' }
  })
  t.match(
    alter({}, 'subtract', 'cleanup.policy', 'delete'),
    { config: { 'cleanup.policy': '' } },
    'nothing is deleted any more'
  )
})

t.test('values that an earlier version took stay, whatever else changes', async t => {
  const before = { 'retention.ms': '0x10', 'segment.bytes': '7e4' }
  const alter = (replace: boolean, ...changes: Array<[name: string, value: string]>) =>
    alteredConfig(
      before,
      { replace, changes: changes.map(([name, value]) => ({ name, operation: 'set' as const, value })) },
      {}
    )
  t.match(alter(false, ['segment.ms', '5']), { config: { ...before, 'segment.ms': '5' } })
  t.match(alter(true, ['retention.ms', '0x10'], ['segment.ms', '5']), {
    config: { 'retention.ms': '0x10', 'segment.ms': '5' }
  }, 'sent back as they were read')
  t.match(alter(false, ['retention.ms', '0x11']), { problem: /0x11/ })
})

t.test('registrations', async t => {
  const state = cluster(3)
  let alive = true
  const context = { state, isReachable: () => alive }
  t.match(decideJoin(registration(4), context), {
    errorCode: 0,
    nodeId: 4,
    member: 4,
    record: { fenced: true, epoch: undefined }
  })
  t.match(
    decideJoin(registration(2), context),
    { errorCode: 0, nodeId: 2, member: 2, record: undefined },
    'who lost its answer'
  )
  t.match(decideJoin(registration(2, { port: 1 }), context), {
    errorCode: 0,
    nodeId: 2,
    member: 2,
    record: { port: 1, fenced: false }
  })
  t.match(decideJoin(registration(2, { directoryId: 'new' }), context), { errorCode: ErrorCode.DUPLICATE_RESOURCE })
  alive = false
  t.match(decideJoin(registration(2, { directoryId: 'new' }), context), { errorCode: 0, nodeId: 2, member: 4 })
  const own = (id: number, change: object = {}) =>
    decideRegistration({
      kind: 'register-broker',
      nodeId: node(id),
      member: member(id),
      body: registration(id, change)
    }, context)
  t.match(own(2), { errorCode: 0, record: undefined })
  t.match(own(2, { host: 'x' }), { errorCode: 0, record: { host: 'x' } })
  t.match(own(2, { name: 'renamed' }), { errorCode: 0, record: { name: 'renamed', nodeId: 2 } })
  t.match(own(2, { name: 'broker-3' }), { errorCode: ErrorCode.DUPLICATE_RESOURCE })
  t.match(own(2, { directoryId: 'folder-3' }), { errorCode: ErrorCode.INCONSISTENT_CLUSTER_ID })
  t.match(own(7), { errorCode: ErrorCode.INCONSISTENT_CLUSTER_ID })
  t.match(own(2, { features: { min: 19, max: 19 } }), { errorCode: ErrorCode.UNSUPPORTED_VERSION })
  state.apply(registered(2, { member: member(9), directoryId: 'new' }))
  t.match(
    own(2),
    { errorCode: 0, member: 2, record: { member: 2, directoryId: 'folder-2' } },
    'the earlier folder is put back'
  )
  alive = true
  t.match(own(2), { errorCode: ErrorCode.DUPLICATE_RESOURCE }, 'not while the other one runs')
  t.ok(isCurrent(state.brokers.get(node(3)), member(3), registration(3)))
  for (
    const change of [{ name: 'x' }, { port: 1 }, { rack: 'a' }, { raftPort: 1 }, { features: { min: 18, max: 18 } }]
  ) {
    t.notOk(isCurrent(state.brokers.get(node(3)), member(3), registration(3, change)))
  }
  t.notOk(isCurrent(undefined, member(3), registration(3)))
  t.notOk(isCurrent(state.brokers.get(node(2)), member(2), registration(2)))
})

t.test('a founder has its place before it registers, by its folder', async t => {
  const state = new MetadataState(founders(3))
  state.apply({ kind: 'feature-finalized', level: 18 })
  const context = { state, isReachable: () => false }
  t.match(
    decideRegistration({ kind: 'register-broker', nodeId: node(2), member: member(2), body: registration(2) }, context),
    { errorCode: 0, record: { nodeId: 2, member: 2 } }
  )
  t.match(
    decideRegistration({
      kind: 'register-broker',
      nodeId: node(2),
      member: member(2),
      body: registration(2, { directoryId: 'x' })
    }, context),
    { errorCode: ErrorCode.INCONSISTENT_CLUSTER_ID }
  )
  t.match(
    decideJoin(registration(2, { directoryId: 'new' }), context),
    { errorCode: 0, nodeId: 2, member: 4 },
    'its disk was erased before'
  )
})

t.test('the retention of offsets is registered', async t => {
  const state = cluster(3)
  const context = { state, isReachable: () => true }
  const body = registration(2)
  const decide = (offsetsRetentionMs?: number) =>
    decideRegistration(
      { kind: 'register-broker', nodeId: node(2), member: member(2), body: { ...body, offsetsRetentionMs } },
      context
    )
  const stored = (ms?: number): number | undefined => {
    state.apply(decide(ms).record!)
    t.equal(decide(ms).record, undefined, 'the broker registers only once')
    return state.brokers.get(node(2))!.offsetsRetentionMs
  }
  t.equal(stored(60_000), 60_000)
  t.equal(decideJoin(body, context).record, undefined, 'a repeated join keeps it')
  t.equal(decide(NaN).errorCode, ErrorCode.INVALID_REQUEST)
  t.equal(stored(), undefined)
})

t.test('listeners are registered', async t => {
  const state = cluster(3)
  const context = { state, isReachable: () => true }
  const listeners = [{ name: 'outside', host: 'b2.example', port: 19092, threadPorts: [19093] }]
  const register = (change: object) =>
    decideRegistration(
      { kind: 'register-broker', nodeId: node(2), member: member(2), body: registration(2, change) },
      context
    )
  state.apply(register({ listeners }).record!)
  t.same(state.brokers.get(node(2))!.listeners, listeners)
  t.equal(register({ listeners }).record, undefined)
  t.equal(decideJoin(registration(2), context).record, undefined, 'a repeated join keeps them')
  for (const malformed of [null, 'x', [null], [{ ...listeners[0], port: -1 }], [{ ...listeners[0], threadPorts: 1 }]]) {
    t.equal(register({ listeners: malformed }).errorCode, ErrorCode.INVALID_REQUEST)
  }
  state.apply(register({}).record!)
  t.equal(state.brokers.get(node(2))!.listeners, undefined)
})

t.test('the choice of the metadata voters', async t => {
  // A cluster that such old brokers have founded keeps its surplus voters.
  const state = cluster(5, id => ({ rack: `rack-${id % 2}`, features: { min: 1, max: 14 } }))
  const away = new Set<number>()
  const group = (voters: number[], outgoing: number[] = []) => metadataGroup({
    state,
    configuration: { voters: members(...voters), outgoing: members(...outgoing), learners: [] },
    count: 3,
    self: member(1),
    founders: [node(1), node(2), node(3)],
    isAlive: ({ nodeId }: BrokerState) => !away.has(nodeId)
  })
  t.same(group([1]), { voters: [1, 2, 3], learners: [4, 5] }, 'another rack first')
  t.same(group([1, 3]), { voters: [1, 3, 2], learners: [4, 5] })
  t.same(group([1, 2, 3, 4, 5]), { voters: [1, 2, 3, 4, 5], learners: [] }, 'none is taken away')
  t.equal(group([1, 2], [1]), undefined, 'one change after the other')
  away.add(2).add(3)
  t.same(group([1]), { voters: [1, 4, 5], learners: [2, 3] }, 'only who is there')
  t.same(group([1, 2, 3]), { voters: [1, 2, 3], learners: [4, 5] }, 'who is merely away keeps its vote')
  state.apply({ kind: 'broker-fenced', nodeId: node(2) })
  t.same(group([1, 2, 3]), { voters: [1, 2, 3], learners: [4, 5] })
  state.apply(registered(2, { member: member(9), directoryId: 'new', rack: 'rack-0' }))
  t.same(group([1, 2, 3]), { voters: [1, 2, 3], learners: [4, 5, 9] }, 'its new folder has not come yet')
  away.clear()
  t.same(group([1, 2, 3]), { voters: [1, 9, 3], learners: [4, 5] })
  state.apply({ kind: 'broker-draining', nodeId: node(3), draining: true })
  t.same(group([1, 9, 3]), { voters: [1, 9, 4], learners: [3, 5] })
  away.add(4).add(5)
  t.same(group([1, 9, 3]), { voters: [1, 9, 3], learners: [4, 5] }, 'nobody is there to take its place')
  state.apply({ kind: 'broker-struck-off', nodeId: node(3) })
  t.same(group([1, 9, 3]), { voters: [1, 9], learners: [4, 5] })
})

/** @param away  the brokers that are down */
function needed (state: MetadataState, away: number[] = []) {
  const troubleOf = (id: MemberId) =>
    state.isRetired(id) ? 'lost' : away.includes(state.nodeOf(id)!) ? 'down' : undefined
  const limiter = new MoveLimiter({
    state,
    leaders: { get: () => ({}) as Leadership },
    troubleOf,
    isUnfit: () => false
  })
  return neededMoves({ state, candidates: candidatesOf(state, away), limiter })
}

t.test('moves that are needed: over racks, back to the same node where it has come back', async t => {
  const state = cluster(5, id => ({ rack: id <= 2 ? 'a' : id <= 4 ? 'b' : 'c' }))
  state.apply(created(1, [[1, 3, 5], [3, 5], [1], [2, 4]]))
  t.same(needed(state), [])
  state.apply({ kind: 'broker-draining', nodeId: node(1), draining: true })
  t.match(needed(state), [
    { partition: 0, replicas: [5, 2, 3, 1], removing: [1], adding: [2] },
    { partition: 2, removing: [1] }
  ])
  t.equal(needed(state).length, 2)
  t.equal(replicasLeft(node(1), state), 2)
  t.equal(brokersNeeded(node(1), state), 3)
  t.same(
    needed(state, [2, 4]).map(({ partition }) => partition),
    [2],
    'one that nobody can take stays'
  )
  for (const record of needed(state)) state.apply(record)
  t.same(needed(state), [], 'they are on their way')
  t.equal(replicasLeft(node(1), state), 2, 'and not there yet')
  state.apply(registered(3, { member: member(8), directoryId: 'new', rack: 'b' }))
  t.same(needed(state, [3]), [], 'it is awaited')
  const moves = needed(state)
  t.same(moves.map(({ partition, replicas }) => [partition, replicas]), [[0, [5, 2, 8, 3, 1]], [1, [8, 5, 3]]])
  for (const record of moves) state.apply(record)
  t.same(state.topics.get(topicId(1))!.partitions.map(targetOf).slice(0, 2), [[5, 2, 8], [8, 5]], 'in the same order')
  t.same(
    nodesOf(state.topics.get(topicId(1))!.partitions[1]!, state),
    { replicas: [3, 5], adding: [], removing: [] },
    'to clients nothing moves'
  )
  t.same(nodesOf(state.topics.get(topicId(1))!.partitions[0]!, state), {
    replicas: [5, 2, 3, 1],
    adding: [2],
    removing: [1]
  })
})

t.test('a node never holds a partition twice, by whichever of its folders', async t => {
  const state = cluster(3)
  state.apply(created(1, [[1, 2]]))
  // Node 2 has another folder; node 1, which is drained, must not be replaced by it.
  state.apply(registered(2, { member: member(9), directoryId: 'new' }))
  state.apply({ kind: 'broker-draining', nodeId: node(1), draining: true })
  const [repair] = needed(state)
  t.match(repair, { replicas: [1, 9, 2] }, 'the repair comes first')
  state.apply(repair!)
  t.match(needed(state), [{ replicas: [3, 9, 1, 2] }])
})

t.test('a founder that has not come yet counts where a level is asked for, as where one is found', async t => {
  const state = new MetadataState(founders(3))
  state.apply({ kind: 'feature-finalized', level: 18 })
  for (const id of [1, 2]) state.apply(registered(id, { features: { min: 18, max: 19 } }))
  t.equal(commonLevel(state), 18)
  t.match(decideFeature({ level: 19 }, state), {
    errorCode: ErrorCode.FEATURE_UPDATE_FAILED,
    errorMessage: /broker 3 has not registered yet/
  })
  state.apply(registered(3, { features: { min: 18, max: 19 } }))
  t.equal(commonLevel(state), 19)
  t.match(decideFeature({ level: 19 }, state), { errorCode: ErrorCode.NONE })
})

t.test('a long request stops placing topics that find no room, but still tries smaller ones', async t => {
  let refusals = 0
  const shortage = (_member: number, _held: number, added: number) => added > 1 ? `no room (${++refusals})` : undefined
  const sizes = [...new Array<number>(2 * refusalsMax).fill(2), 1]
  const topics = sizes.map((partitions, index) => ({ name: `t${index}`, partitions, replicas: 3, config: {} }))
  const { results } = decideCreateTopics({ topics }, context(cluster(3), { capacities: { shortage } as never }))
  t.equal(refusals, refusalsMax)
  t.same(results.slice(-2).map(({ errorCode }) => errorCode), [ErrorCode.INVALID_PARTITIONS, ErrorCode.NONE])
})
