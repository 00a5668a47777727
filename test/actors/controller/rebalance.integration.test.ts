/** The controller's part in placement: the pace of a rebalance, the metadata's voters, and the default replicas. */
import t from 'tap'
import { decideDrain } from '../../../src/actors/controller/active/cluster-decisions.ts'
import { Capacities } from '../../../src/actors/controller/capacities.ts'
import { decideRebalance } from '../../../src/actors/controller/active/rebalance.ts'
import { movesMax } from '../../../src/actors/controller/active/move-limiter.ts'
import type { MetadataRecord } from '../../../src/actors/controller/metadata/record.ts'
import { MetadataState } from '../../../src/actors/controller/metadata/state.ts'
import { ReplicasNotice } from '../../../src/actors/controller/replicas-notice.ts'
import type { Manifest } from '../../../src/backup/manifest.ts'
import { decode, encode } from '../../../src/base/encoding/msgpack.ts'
import { restoredMetadata } from '../../../src/backup/restore/restored-metadata.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { featureRange } from '../../../src/protocol/domain/versions.ts'
import { type AnyMessage, Cluster } from './cluster-kit.ts'
import { created, founders, member, node, registered } from './records.ts'

/** The brokers of old clusters, whose defaults follow from these levels. */
const upTo = (max: number) => ({ features: { min: 1, max } })

const clusterIn = (racks: string, version = {}): Cluster =>
  Cluster.ready({ founders: racks.length, change: id => ({ ...version, rack: racks[id - 1]! }) })
const stateOf = (cluster: Cluster): MetadataState => cluster.leader!.entries.machine.state
const racksOf = (cluster: Cluster, members: readonly number[] = cluster.metadata.voters): string =>
  members.map(id => cluster.node(id).change!.rack).sort().join('')
const replicasOf = (cluster: Cluster): string[] =>
  stateOf(cluster).topicByName('orders')!.partitions.map(({ replicas }) => replicas.join(''))

function ask (cluster: Cluster, request: Record<string, unknown>): AnyMessage {
  const correlation = cluster.node(2).ask(request)
  cluster.advance(1000)
  return cluster.node(2).respond(correlation)!
}

const noChange = { moves: [], bytesPerSecond: -1, limitsVoters: false, cancels: false, listsMoves: false }
const rebalance = (cluster: Cluster, fields: object = {}): AnyMessage =>
  ask(cluster, { kind: 'rebalance', ...noChange, ...fields })
const movesTo = (length: number, replicas: number[]) =>
  Array.from({ length }, (_, partition) => ({ topic: 'orders', partition, replicas: replicas.map(node) }))

function create (cluster: Cluster, fields: object): void {
  const topics = [{ name: 'orders', partitions: -1, replicas: -1, config: {}, ...fields }]
  ask(cluster, { kind: 'create-topics', topics, validateOnly: false, timeoutMs: 500 })
}

/** Lets the moves of the first `count` partitions finish, and holds up the others. */
function allow (cluster: Cluster, count: number): void {
  for (const group of cluster.groups.all()) group.frozen = group.partition >= count
  cluster.advance(2000)
}

function heldCluster (partitions: number): Cluster {
  const cluster = clusterIn('abcc')
  create(cluster, { assignments: Array.from({ length: partitions }, () => [1, 2, 3]) })
  allow(cluster, 0)
  return cluster
}

t.test('moves start as earlier ones end, also under the next controller', async t => {
  const total = movesMax + 20
  const cluster = heldCluster(total)
  const request = { moves: movesTo(total, [1, 2, 4]), bytesPerSecond: 5000 }
  rebalance(cluster, request)
  t.match(rebalance(cluster, request), { errorCode: ErrorCode.NONE }, 'a request may be doubled')
  t.equal(stateOf(cluster).movingCount, movesMax)
  cluster.elect(2)
  allow(cluster, 10)
  t.equal(stateOf(cluster).movingCount, movesMax)
  t.match(rebalance(cluster), { total, left: total - 10, bytesPerSecond: 5000 })
  t.equal(cluster.node(3).image!.placement!.moveBytesPerSecond, 5000)

  const copy = new MetadataState([])
  copy.load(decode(encode(stateOf(cluster).tables())))
  t.same(copy.movePlan.pack(), stateOf(cluster).movePlan.pack(), 'a snapshot holds the plan')
  copy.load(restoredMetadata(copy.tables(), founders(3), {} as Manifest))
  t.same([copy.movePlan.size, copy.defaultReplicas], [0, 3], 'a restore drops it, and keeps the default')

  allow(cluster, total)
  t.same([...new Set(replicasOf(cluster))], ['124'])
  t.match(rebalance(cluster), { total: 0, left: 0, bytesPerSecond: 0 })
  t.equal(cluster.node(3).image!.placement!.moveBytesPerSecond, 0, 'the throttle ends with the plan')
})

t.test('cancelling keeps finished moves, takes back running ones, and drops the rest', async t => {
  const total = movesMax + 5
  const cluster = heldCluster(total)
  rebalance(cluster, { moves: movesTo(total, [1, 2, 4]) })
  allow(cluster, 1)
  t.match(rebalance(cluster, { cancels: true }), { left: total - 1 })
  allow(cluster, total)
  t.same(replicasOf(cluster), ['124', ...Array(total - 1).fill('123')])
})

t.test('a move waits for an absent broker, and yields to a reassignment, a drain or a deletion', async t => {
  const reassign = (replicas: number[] | null) => ({
    kind: 'alter-reassignments',
    partitions: [{ topic: 'orders', partition: 0, replicas }]
  })
  for (
    const [request, expected] of [
      [reassign([2, 1, 3]), ['213', '124']],
      [reassign(null), ['123', '124']],
      [{ kind: 'drain-broker', nodeId: 4, drain: true }, ['123', '123']],
      [{ kind: 'rebalance', ...noChange, moves: movesTo(1, [1]) }, ['123', '124']],
      [{ kind: 'delete-topics', topics: [{ name: 'orders', id: null }] }, undefined]
    ] as const
  ) {
    const cluster = heldCluster(2)
    cluster.stop(4)
    rebalance(cluster, { moves: movesTo(2, [1, 2, 4]) })
    t.same([stateOf(cluster).movingCount, rebalance(cluster).left], [0, 2])
    ask(cluster, request)
    cluster.restart(4)
    allow(cluster, 2)
    t.equal(rebalance(cluster).left, 0)
    if (expected !== undefined) t.same(replicasOf(cluster), expected)
  }
})

t.test('an invalid plan is rejected as a whole', async t => {
  const cluster = heldCluster(2)
  for (const replicas of [[], [1, 1, 2], [1, 2, 9]]) {
    const moves = [...movesTo(2, [1, 2, 4]), ...movesTo(1, replicas)]
    t.equal(rebalance(cluster, { moves }).errorCode, ErrorCode.INVALID_REPLICA_ASSIGNMENT)
  }
  t.equal(rebalance(cluster, { moves: movesTo(1001, [1, 2, 4]) }).errorCode, ErrorCode.INVALID_REQUEST)
  t.equal(rebalance(cluster).total, 0)
})

t.test('the progress can be read while the metadata accepts no changes', async t => {
  const cluster = heldCluster(2)
  rebalance(cluster, { moves: movesTo(2, [1, 2, 4]) })
  Object.defineProperty(cluster.leader!.replica, 'canAppend', { value: false })
  t.equal(rebalance(cluster, { cancels: true }).errorCode, ErrorCode.NOT_CONTROLLER)
  t.match(rebalance(cluster), { errorCode: ErrorCode.NONE, left: 2 })
})

t.test('a plan is refused if a broker lacks the files for it, counting the moves that wait', async t => {
  const state = stateOf(heldCluster(3)).clone()
  const capacities = new Capacities(member(4), () => ({ replicasMax: 2, limit: 'its limit', remedy: 'raise it' }))
  const decide = (moves: ReturnType<typeof movesTo>) =>
    decideRebalance({ kind: 'rebalance', ...noChange, moves }, state, capacities)
  for (const record of decide(movesTo(2, [1, 2, 4])).records) state.apply(record)
  t.equal(decide(movesTo(2, [1, 2, 4])).errorCode, ErrorCode.NONE, 'a repeated move counts once')
  t.match(decide(movesTo(3, [1, 2, 4]).slice(2)).errorMessage, /broker-4 has room for 2 .*not 3.*raise it/)
})

t.test('a drain is refused if the other brokers lack the files for it', async t => {
  const state = stateOf(heldCluster(3))
  const candidates = [...state.brokers.values()].map(({ nodeId, member }) => ({ nodeId, member, rack: null, bytes: 0 }))
  const decide = (replicasMax: number) =>
    decideDrain(
      { nodeId: state.nodeOf(member(3))!, drain: true },
      { state, candidates: candidates.filter(({ nodeId }) => nodeId <= 4) },
      new Capacities(member(4), () => ({ replicasMax, limit: 'its limit', remedy: 'raise it' }))
    )
  t.match(decide(2).errorMessage, /broker-4 has room for 2 .*not 3.*raise it/)
  t.match(decide(3), { errorCode: ErrorCode.NONE, records: [{ kind: 'broker-draining' }] })
})

t.test('nine founders keep one voter in each rack, through drains and outages', async t => {
  const cluster = clusterIn('aaabbbccc')
  t.equal(racksOf(cluster), 'abc')
  ask(cluster, { kind: 'drain-broker', nodeId: 7, drain: true })
  t.same(cluster.metadata.voters, [1, 4, 8])
  cluster.stop(9)
  ask(cluster, { kind: 'drain-broker', nodeId: 8, drain: true })
  t.equal(racksOf(cluster), 'aab', 'rack c has no broker that could vote')
  create(cluster, { partitions: 6, replicas: 3 })
  t.same(replicasOf(cluster).map(ids => racksOf(cluster, Array.from(ids, Number))), Array(6).fill('abc'))
  cluster.restart(9)
  cluster.advance(3000)
  t.equal(racksOf(cluster), 'abc')
  t.same(cluster.node(1).image!.placement!.voters, cluster.metadata.voters)
})

t.test('an upgraded cluster keeps its default, and its surplus voters until a rebalance', async t => {
  const cluster = clusterIn('aabbc', upTo(14))
  for (const one of cluster.nodes) {
    cluster.stop(one.id)
    one.change = { ...one.change, features: featureRange }
    cluster.restart(one.id)
  }
  cluster.elect(1)
  cluster.advance(3000)
  t.match(rebalance(cluster), { errorCode: 0, surplusVoters: 2 })
  rebalance(cluster, { limitsVoters: true })
  t.same([racksOf(cluster), stateOf(cluster).defaultReplicas], ['abc', 1])
})

t.test('the default replicas follow from who founded the cluster, and from its brokers', async t => {
  const defaults = (founderCount: number, ...records: MetadataRecord[]): number[] => {
    const state = new MetadataState(founders(founderCount))
    return records.map(record => {
      state.apply(record)
      return state.clone().defaultReplicas
    })
  }
  const raised = { kind: 'feature-finalized', level: 15 } as const
  const three = [1, 2, 3].map(id => registered(id, upTo(15)))
  const fenced = { kind: 'broker-fenced', nodeId: node(3) } as const
  const drained = { kind: 'broker-draining', nodeId: node(3), draining: true } as const
  t.same(defaults(3, ...three, raised, fenced, drained), [3, 3, 3, 3, 3, 2])
  t.same(defaults(1, raised, ...three, registered(4, upTo(15))), [1, 1, 2, 3, 3], 'a single broker that grows')
  for (const past of [
    [{ ...raised, level: 14 }],
    [created(1, [[1]])],
    [registered(1, upTo(15)), registered(2, upTo(14))]
  ]) t.equal(defaults(1, ...past, ...three, raised).at(-1), 1)
})

t.test('two brokers use one replica, unless they have been three or an earlier version founded them', async t => {
  const newest = upTo(16)
  const outcome = (founderCount: number, ...records: MetadataRecord[]): [number, string[]] => {
    const [warnings, applied] = [[] as string[], new MetadataState(founders(founderCount))]
    for (const record of records) applied.apply(record)
    const state = new MetadataState([])
    state.load(decode(encode(applied.clone().tables())) as never)
    const notice = new ReplicasNotice({ defaultReplicas: undefined, warn: (_, text) => warnings.push(text) })
    for (let tick = 0; tick < 3; tick++) notice.check(state)
    return [state.defaultReplicas, warnings.map(text => /has (one|two) replica/.exec(text)![1]!)]
  }
  const [first, second, third] = [registered(1, newest), registered(2, newest), registered(3, newest)]
  const raised = { kind: 'feature-finalized', level: 16 } as const
  const drained = { kind: 'broker-draining', nodeId: node(3), draining: true } as const
  const removed = { kind: 'broker-struck-off', nodeId: node(3) } as const
  t.same(outcome(2, first, second, raised), [1, ['one']])
  t.same(outcome(1, raised, first), [1, []])
  t.same(outcome(1, raised, first, second), [1, ['one']], 'a single broker that grows')
  t.same(outcome(3, first, second), [3, []], 'the third founder is late')
  t.same(outcome(2, first, second, raised, third), [3, []])
  t.same(outcome(2, first, second, raised, third, drained), [2, ['two']])
  t.same(outcome(3, first, second, third, raised, drained, removed, first), [2, ['two']])
  t.same(outcome(2, registered(1, upTo(15)), registered(2, upTo(15)), first, second, raised), [2, ['two']])
  t.same(outcome(2, first, registered(2, upTo(15)), second, raised), [2, ['two']])
})
