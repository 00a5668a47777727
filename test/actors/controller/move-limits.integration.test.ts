/** Every move ends or says why: the places for moves, brokers that refuse writes, and the throttle of a drain. */
import t from 'tap'
import { movesMax } from '../../../src/actors/controller/active/move-limiter.ts'
import { outrunMs, stallMs } from '../../../src/actors/controller/degraded/move-stalls.ts'
import { MetadataState } from '../../../src/actors/controller/metadata/state.ts'
import { decode, encode } from '../../../src/base/encoding/msgpack.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { type AnyMessage, Cluster } from './cluster-kit.ts'
import { registration } from './records.ts'

const many = movesMax + 10
const stateOf = (cluster: Cluster): MetadataState => cluster.leader!.entries.machine.state
const partitionsOf = (cluster: Cluster, name: string) => stateOf(cluster).topicByName(name)!.partitions
const movingIn = (cluster: Cluster, name: string): number =>
  partitionsOf(cluster, name).filter(({ origin }) => origin !== null).length
/** Returns the different lists of members that a topic's partitions have. */
const listsOf = (cluster: Cluster, name: string): string[] =>
  [...new Set(partitionsOf(cluster, name).map(({ replicas }) => replicas.toSorted().join('')))].sort()

function ask (cluster: Cluster, request: Record<string, unknown>): AnyMessage {
  const correlation = cluster.node(1).ask(request)
  cluster.advance(1000)
  return cluster.node(1).respond(correlation)!
}

const create = (cluster: Cluster, name: string, fields: object): AnyMessage =>
  ask(cluster, { kind: 'create-topics', topics: [{ name, partitions: -1, replicas: -1, config: {}, ...fields }] })
const movesOf = (topic: string, replicas: number[] | null, length = many) =>
  Array.from({ length }, (_, partition) => ({ topic, partition, replicas }))
const rebalance = (cluster: Cluster, fields: object = {}): AnyMessage =>
  ask(cluster, { kind: 'rebalance', moves: [], bytesPerSecond: -1, ...fields })
const reassign = (cluster: Cluster, partitions: object[]): AnyMessage =>
  ask(cluster, { kind: 'alter-reassignments', partitions, allowReplicationFactorChange: true })
const drain = (cluster: Cluster, nodeId: number): AnyMessage =>
  ask(cluster, { kind: 'drain-broker', nodeId, drain: true })
const listed = (cluster: Cluster): AnyMessage[] =>
  ask(cluster, { kind: 'list-reassignments', partitions: null }).partitions
const waits = (cluster: Cluster): string[] =>
  ask(cluster, { kind: 'describe-quorum' }).waitingMoves
    .map(({ count, cause, broker }: AnyMessage) => `${count} ${cause} ${broker}`).sort()

/** Holds up the moves of these topics, and lets all others finish. */
function hold (cluster: Cluster, ...names: string[]): void {
  for (const group of cluster.groups.all()) {
    group.frozen = names.includes(stateOf(cluster).topics.get(group.topicId)!.name)
  }
  cluster.advance(2000)
}

function setFull (cluster: Cluster, id: number, isFull = true): void {
  cluster.node(id).disk.isFull = isFull
  cluster.advance(isFull ? 2000 : 4000)
}

/** Returns a cluster whose topics each have partitions on the given brokers, and whose moves are held up. */
function clusterWith (
  founders: number,
  topics: Record<string, number[]>,
  length = many
): Cluster {
  const cluster = Cluster.ready({ founders })
  for (const [name, replicas] of Object.entries(topics)) {
    create(cluster, name, { assignments: Array(length).fill(replicas) })
  }
  hold(cluster, ...Object.keys(topics))
  return cluster
}

/** Starts a broker again with an empty folder. */
function replaceDisk (cluster: Cluster, id: number): void {
  const change = { ...cluster.node(id).change, directoryId: 'empty' }
  cluster.stop(id)
  cluster.advance(7000)
  ask(cluster, { kind: 'join', body: registration(id, change) })
  cluster.add(id, id, stateOf(cluster).memberNext - 1, change)
  cluster.advance(3000)
}

t.test('moves that wait for a broker hold no place, stay bounded, and resume', async t => {
  const faults: Record<string, (cluster: Cluster, isOn: boolean) => void> = {
    full: (cluster, isOn) => setFull(cluster, 4, isOn),
    down: (cluster, isOn) => isOn ? cluster.stop(4) : cluster.restart(4),
    disk: (cluster, isOn) => {
      cluster.node(4).disk.slowestMs = isOn ? 5000 : 0
      if (isOn) return cluster.advance(3000)
      cluster.stop(4)
      cluster.restart(4)
    },
    stalled: (cluster, isOn) => cluster.advance(isOn ? stallMs : 0)
  }
  for (const [cause, set] of Object.entries(faults)) {
    const cluster = clusterWith(5, { stuck: [1, 2, 3], other: [1, 2, 3] })
    rebalance(cluster, { moves: [...movesOf('stuck', [1, 2, 4]), ...movesOf('other', [1, 2, 5])] })
    t.same(waits(cluster), [`${2 * many - movesMax} place -1`])
    set(cluster, true)
    hold(cluster, 'stuck')
    t.same([listsOf(cluster, 'other'), movingIn(cluster, 'stuck')], [['125'], movesMax], cause)
    t.same(waits(cluster), [`${many} ${cause} 4`])
    t.same(listed(cluster)[0]!.waitsFor, { cause, broker: 4 })
    set(cluster, false)
    hold(cluster)
    cluster.advance(3000)
    t.same([listsOf(cluster, 'stuck'), waits(cluster)], [['124'], []])
  }
})

t.test('moves that take turns on a slow link have not stalled', async t => {
  const cluster = clusterWith(4, { orders: [1, 2, 3] }, 3)
  rebalance(cluster, { moves: movesOf('orders', [1, 2, 4], 3) })
  const [first] = cluster.groups.all()
  for (first!.copied = 1; first!.copied < 4; first!.copied++) cluster.advance(stallMs / 2)
  t.same(waits(cluster), [])
})

t.test('a move has not stalled while its throttle may hold it back', async t => {
  const cluster = clusterWith(4, { orders: [1, 2, 3] }, 1)
  const pauseMs = 2 * stallMs
  rebalance(cluster, {
    moves: movesOf('orders', [1, 2, 4], 1),
    bytesPerSecond: Math.ceil(4 * 2 ** 20 * 1000 / pauseMs)
  })
  cluster.advance(pauseMs)
  t.same(waits(cluster), [])
  cluster.advance(2 * stallMs)
  t.same(waits(cluster), ['1 stalled 4'])
})

t.test('a repair and a drain have places of their own beside a slow rebalance', async t => {
  const cluster = clusterWith(6, { slow: [1, 2, 3], drained: [5], lost: [1, 2, 6] })
  for (const group of cluster.groups.all()) Object.defineProperty(group, 'copied', { get: () => cluster.now })
  rebalance(cluster, { moves: movesOf('slow', [1, 2, 4]) })
  replaceDisk(cluster, 6)
  drain(cluster, 5)
  t.same(['slow', 'drained', 'lost'].map(name => movingIn(cluster, name)), [movesMax, movesMax, movesMax])
})

t.test('a move to a full broker gives way to the repair of its partition, and resumes afterwards', async t => {
  const cluster = clusterWith(4, { orders: [1, 2, 3] })
  rebalance(cluster, { moves: movesOf('orders', [1, 3, 4], many - 1) })
  reassign(cluster, [{ topic: 'orders', partition: 0, replicas: [1, 2, 4] }])
  setFull(cluster, 4)
  replaceDisk(cluster, 3)
  hold(cluster)
  t.same([listsOf(cluster, 'orders'), waits(cluster)], [['125'], [`${many - 1} full 4`]])
  setFull(cluster, 4, false)
  t.same(listsOf(cluster, 'orders'), ['124', '125', '145'])
})

t.test('a drain avoids a broker that fills up, and waits for one that alone can take the replicas', async t => {
  const cluster = clusterWith(5, { orders: [1, 2, 3], wide: [1, 2, 3, 5] }, 6)
  drain(cluster, 3)
  setFull(cluster, 4)
  hold(cluster, 'wide')
  t.same([listsOf(cluster, 'orders'), waits(cluster)], [['125'], ['6 full 4']])

  const small = clusterWith(4, { orders: [1, 2, 3] }, 6)
  setFull(small, 4)
  t.equal(drain(small, 3).errorCode, ErrorCode.NONE)
  t.same([movingIn(small, 'orders'), waits(small)], [0, ['6 full 4']])
  hold(small)
  setFull(small, 4, false)
  t.same(listsOf(small, 'orders'), ['124'])
})

t.test('a drain avoids an unfit broker, unless no other can take the replica', async t => {
  const cluster = clusterWith(5, { one: [3], two: [1, 3], wide: [1, 3, 4, 5] }, 6)
  cluster.carries = (from, _to, body) => {
    if (from.id === 2 && body.kind === 'fitness-report') Object.assign(body, { isClockWrong: true, isTroubled: true })
    return true
  }
  cluster.node(1).disk.slowestMs = 1
  cluster.advance(10_000)
  drain(cluster, 3)
  hold(cluster)
  t.notMatch([...listsOf(cluster, 'one'), ...listsOf(cluster, 'two')].join(), /[23]/)
  t.same([listsOf(cluster, 'wide'), waits(cluster)], [['1245'], []])
})

t.test('a drain turns to another broker when its new one has died', async t => {
  const cluster = clusterWith(5, { orders: [1, 2, 3] }, 6)
  drain(cluster, 3)
  t.same(listsOf(cluster, 'orders'), ['1234', '1235'])
  cluster.stop(4)
  hold(cluster)
  cluster.advance(8000)
  t.same([listsOf(cluster, 'orders'), waits(cluster)], [['125'], []])
})

t.test('an internal topic waits for a full broker instead of shrinking', async t => {
  const cluster = clusterWith(4, {})
  setFull(cluster, 4)
  ask(cluster, { kind: 'create-internal-topic', name: '__jobs' })
  drain(cluster, 3)
  t.same([listsOf(cluster, '__jobs'), waits(cluster)], [['123'], ['1 full 4']])
  setFull(cluster, 4, false)
  t.same(listsOf(cluster, '__jobs'), ['124'])
})

t.test('reassignments that wait for a place outlast the drain of one of their brokers', async t => {
  for (const when of ['undone', 'after', 'before']) {
    const cluster = clusterWith(5, { orders: [1, 2] })
    if (when === 'before') drain(cluster, 5)
    reassign(cluster, movesOf('orders', [3, 4, 5]))
    drain(cluster, 5)
    if (when === 'undone') ask(cluster, { kind: 'drain-broker', nodeId: 5, drain: false })
    t.equal(listed(cluster).length, many, when)
    hold(cluster)
    cluster.advance(3000)
    t.match(listsOf(cluster, 'orders').join(), when === 'undone' ? /^345$/ : /^([12]34,?)+$/)
    t.notOk(stateOf(cluster).movePlan.hasMoves)
  }
})

t.test('the stuck move of a drain that was undone gives way to a repair', async t => {
  const cluster = clusterWith(5, { orders: [1, 2, 3, 5] }, 3)
  drain(cluster, 5)
  cluster.stop(4)
  ask(cluster, { kind: 'drain-broker', nodeId: 5, drain: false })
  hold(cluster)
  replaceDisk(cluster, 2)
  t.same([listsOf(cluster, 'orders'), waits(cluster)], [['1356'], []])
})

t.test('the leader of a partition can change while its reassignment waits for a place', async t => {
  const cluster = clusterWith(4, { orders: [1, 2, 3] })
  reassign(cluster, movesOf('orders', [1, 2, 4]))
  reassign(cluster, [{ topic: 'orders', partition: many - 1, replicas: [2, 1, 4] }])
  t.match(partitionsOf(cluster, 'orders').at(-1), { replicas: [2, 1, 3], origin: null })
  hold(cluster)
  t.same(partitionsOf(cluster, 'orders').at(-1)!.replicas, [2, 1, 4])
})

t.test('a move that producers outrun says so, and one that catches up after a burst does not', async t => {
  const cluster = clusterWith(4, { orders: [1, 2, 3] }, 1)
  reassign(cluster, movesOf('orders', [1, 2, 4], 1))
  const [group] = cluster.groups.all()
  const run = (ms: number, copied: number, written: number): string[] => {
    for (let at = 0; at < ms; at += 5000) {
      Object.assign(group!, { copied: (group!.copied ?? 0) + copied, written: (group!.written ?? 0) + written })
      cluster.advance(5000)
    }
    return waits(cluster)
  }
  run(5000, 10, 100_000)
  t.same(run(outrunMs + 10_000, 10, 9), [])
  t.same(run(outrunMs + 10_000, 10, 11), ['1 stalled 4'])
  t.same(run(outrunMs / 2, 10, 0), [])
})

t.test('a move that would leave no live majority says for which broker it waits, and can be cancelled', async t => {
  const cluster = clusterWith(3, { orders: [1, 2, 3] }, 1)
  ask(cluster, { kind: 'create-internal-topic', name: '__jobs' })
  cluster.stop(3)
  reassign(cluster, movesOf('orders', [1, 3], 1))
  t.match(listed(cluster), [{ removing: [2], waitsFor: { cause: 'down', broker: 3 } }])
  t.match(reassign(cluster, movesOf('orders', null, 1)).results, [{ errorCode: ErrorCode.NONE }])
  t.same(listed(cluster), [])
  ask(cluster, { kind: 'delete-topics', topics: [{ name: 'orders', id: null }] })
  drain(cluster, 2)
  t.same([movingIn(cluster, '__jobs'), waits(cluster)], [0, ['1 down 3']], 'an internal topic does not shrink either')
})

t.test('a move that would make a partition depend on a full broker waits, and can be cancelled', async t => {
  const cluster = clusterWith(3, { orders: [1, 2, 3] }, 1)
  hold(cluster)
  setFull(cluster, 3)
  reassign(cluster, movesOf('orders', [1, 3], 1))
  t.same([listsOf(cluster, 'orders'), waits(cluster)], [['123'], ['1 full 3']])
  t.match(reassign(cluster, movesOf('orders', null, 1)).results, [{ errorCode: ErrorCode.NONE }])
  t.same(listed(cluster), [])
  reassign(cluster, movesOf('orders', [1, 3], 1))
  setFull(cluster, 3, false)
  t.same(listsOf(cluster, 'orders'), ['13'])
})

t.test('a move that waits for a full broker leaves the running move of its partition alone', async t => {
  const cluster = clusterWith(4, { orders: [1, 2, 3] }, 1)
  reassign(cluster, movesOf('orders', [1, 2, 4], 1))
  setFull(cluster, 3)
  reassign(cluster, movesOf('orders', [2, 3], 1))
  t.match(partitionsOf(cluster, 'orders'), [{ replicas: [1, 2, 4, 3], removing: [3] }])
})

t.test("Kafka's reassignments share the places, go first, and are listed and cancelled while they wait", async t => {
  const cluster = clusterWith(4, { orders: [1, 2, 3], planned: [1, 2, 3] })
  reassign(cluster, movesOf('orders', [1, 2, 4]))
  rebalance(cluster, { moves: movesOf('planned', [1, 2, 4]) })
  t.equal(stateOf(cluster).movingCount, movesMax)
  const last = { topic: 'orders', partition: many - 1 }
  t.same(ask(cluster, { kind: 'list-reassignments', partitions: [last] }).partitions, [
    { ...last, replicas: [1, 2, 4, 3], adding: [4], removing: [3], waitsFor: { cause: 'place', broker: -1 } }
  ])
  const copy = new MetadataState([])
  copy.load(decode(encode(stateOf(cluster).tables())))
  t.equal([...copy.movePlan.requested()].length, many, 'a snapshot holds them')

  cluster.elect(2)
  t.match(reassign(cluster, [{ ...last, replicas: null }]).results, [{ errorCode: ErrorCode.NONE }])
  for (const group of [...cluster.groups.all()].slice(0, 5)) group.frozen = false
  cluster.advance(1000)
  t.same([movingIn(cluster, 'orders'), movingIn(cluster, 'planned')], [movesMax, 0])
  t.match(rebalance(cluster, { cancels: true }), { left: many }, 'they are no part of the rebalance')
  t.equal(listed(cluster).length, many - 6)
  hold(cluster)
  t.same(partitionsOf(cluster, 'orders').map(({ replicas }) => replicas.at(-1)), [...Array(many - 1).fill(4), 3])
  t.notOk(stateOf(cluster).movePlan.hasMoves)
})

t.test('a throttle holds for a drain, through the end of a rebalance, until the last move has ended', async t => {
  const cluster = clusterWith(4, { orders: [1, 2, 3], other: [1] }, 2)
  const rate = (): number => cluster.node(2).image!.placement!.moveBytesPerSecond
  rebalance(cluster, { bytesPerSecond: 5000 })
  t.equal(rate(), 0, 'nothing moves')
  drain(cluster, 3)
  rebalance(cluster, { bytesPerSecond: 5000 })
  t.equal(rate(), 5000)
  rebalance(cluster, { moves: movesOf('other', [2], 2) })
  hold(cluster, 'orders')
  t.same([listsOf(cluster, 'other'), rate(), stateOf(cluster).tables().movePlan?.bytesPerSecond], [['2'], 5000, 5000])
  hold(cluster)
  t.equal(rate(), 0)
})

t.test('a broker that refuses writes gets new replicas last, and is not made leader', async t => {
  const cluster = clusterWith(4, { old: [1, 2, 4] }, 1)
  hold(cluster)
  setFull(cluster, 4)
  create(cluster, 'three', { partitions: 4, replicas: 3 })
  ask(cluster, { kind: 'create-partitions', topics: [{ name: 'three', count: 8, assignments: null }] })
  ask(cluster, { kind: 'create-internal-topic', name: '__consumer_offsets' })
  t.same([partitionsOf(cluster, 'three').length, ...listsOf(cluster, 'three')], [8, '123'])
  t.same(listsOf(cluster, '__consumer_offsets'), ['123'])
  const transfer = { kind: 'transfer-leaders', partitions: [{ topic: 'old', partition: 0, to: 4 }], timeoutMs: 500 }
  t.match(ask(cluster, transfer).results, [{ errorCode: ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE }])
  t.match(ask(cluster, { kind: 'describe-quorum' }).brokers[3], { isFull: true })

  create(cluster, 'four', { partitions: 4, replicas: 4 })
  t.same(partitionsOf(cluster, 'four').filter(({ replicas }) => replicas[0] === 4), [])
  for (const id of [2, 3]) setFull(cluster, id)
  create(cluster, 'one', { partitions: 4, replicas: 1 })
  t.same(listsOf(cluster, 'one'), ['1'], 'also if most brokers are full')
})

t.test('a second broker votes only together with a third, and a cluster can shrink to one again', async t => {
  const cluster = clusterWith(1, {})
  const join = (id: number): void => {
    ask(cluster, { kind: 'join', body: registration(id) })
    cluster.add(id, id, id)
    cluster.advance(3000)
  }
  join(2)
  t.match(cluster.metadata, { voters: { length: 1 }, learners: [2] })
  cluster.metadata = { voters: [1, 2], outgoing: [], learners: [] } as never
  cluster.stop(1)
  cluster.restart(1)
  cluster.elect(1)
  cluster.advance(3000)
  t.same(cluster.metadata.voters, [1], 'the vote that an earlier version gave it is taken back')
  join(3)
  t.same(cluster.metadata.voters, [1, 2, 3])
  create(cluster, 'orders', { assignments: [[1, 2]] })
  drain(cluster, 3)
  t.same(cluster.metadata.voters, [1, 2, 3], 'the others have a majority without the drained broker')
  cluster.stop(3)
  cluster.advance(7000)
  ask(cluster, { kind: 'remove-broker', nodeId: 3 })
  t.same(cluster.metadata.voters, [1, 2], 'the partitions need both brokers anyway')
  reassign(cluster, movesOf('orders', [2], 1))
  drain(cluster, 1)
  t.same(cluster.metadata.voters, [2], 'the first broker can go too')
})

t.test('two founders both vote, until one is drained', async t => {
  const cluster = clusterWith(2, {})
  t.same(cluster.metadata.voters, [1, 2])
  drain(cluster, 2)
  t.same(cluster.metadata.voters, [1])
  cluster.stop(2)
  cluster.advance(7000)
  t.equal(ask(cluster, { kind: 'remove-broker', nodeId: 2 }).errorCode, ErrorCode.NONE)
})
