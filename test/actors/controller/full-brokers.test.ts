/** The sequences of events in which brokers could disagree about which of them are short of memory. */
import t from 'tap'
import { fullnessReportMs, spareReplicas } from '../../../src/actors/controller/degraded/full-brokers.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { Fullness } from '../../../src/runtime/memory-budget.ts'
import { Cluster, shown } from './cluster-kit.ts'

const beatMs = 1000

/** Broker 3 is full. */
function open () {
  const cluster = Cluster.ready()
  const set = (fullness: Fullness): void => {
    cluster.node(3).memory.setFullness(fullness)
    cluster.settle()
  }
  const ask = (request: Record<string, unknown>) => {
    const correlation = cluster.leader!.ask(request)
    cluster.advance(beatMs)
    return cluster.leader!.respond(correlation)!
  }
  set('full')
  return {
    cluster,
    set,
    ask,
    seenBy: (id: number) => cluster.node(id).image!.brokers.find(({ nodeId }) => nodeId === 3)!.fullness,
    late: (fullness: Fullness) =>
      cluster.node(1).feed({ kind: 'controller-in', from: 3, body: { kind: 'fullness-report', fullness } }),
    create: (name: string, count: number, broker = 3, config = {}) =>
      ask({
        kind: 'create-topics',
        topics: [{ name, partitions: -1, replicas: -1, config, assignments: Array(count).fill([broker]) }]
      }).results[0]
  }
}

t.test('every broker learns each change without waiting for a beat', async t => {
  const { set, seenBy } = open()
  t.same([1, 2].map(seenBy), ['full', 'full'])
  set('critical')
  t.equal(seenBy(2), 'critical')
  set('room')
  t.equal(seenBy(2), undefined)
})

t.test('a late or doubled report is corrected by the next, or expires', async t => {
  const { cluster, set, seenBy, late } = open()
  late('room')
  cluster.advance(beatMs)
  t.equal(seenBy(1), 'full')
  set('room')
  late('full')
  late('full')
  cluster.advance(beatMs)
  t.equal(seenBy(1), undefined)
  cluster.advance(fullnessReportMs)
  late('full')
  cluster.advance(fullnessReportMs + beatMs)
  t.equal(seenBy(1), undefined)
})

t.test('the controller fails over, and the former one restarts', async t => {
  const { cluster, seenBy, create } = open()
  cluster.stop(1)
  cluster.elect(2)
  t.match(create('large', spareReplicas + 1), { errorMessage: /is short of memory/ })
  cluster.restart(1)
  cluster.advance(3 * beatMs)
  t.equal(seenBy(1), 'full')
})

t.test('a full broker dies and stays away', async t => {
  const { cluster, seenBy } = open()
  cluster.stop(3)
  cluster.advance(fullnessReportMs - beatMs)
  t.equal(seenBy(1), 'full')
  cluster.advance(2 * beatMs)
  t.equal(seenBy(1), undefined)
})

t.test('a full broker restarts, and has room until it has replayed its logs', async t => {
  const { cluster, set, seenBy } = open()
  cluster.stop(3)
  set('room')
  cluster.restart(3)
  cluster.advance(3 * beatMs)
  t.equal(seenBy(1), 'full')
})

t.test('a full broker takes a few more partitions, and then only those for retries', async t => {
  const { set, create } = open()
  t.has(create('few', spareReplicas), { errorCode: ErrorCode.NONE })
  t.has(create('more', 1), { errorCode: ErrorCode.INVALID_PARTITIONS })
  t.has(create('elsewhere', 1, 2), { errorCode: ErrorCode.NONE })
  set('critical')
  t.has(create('few.g.retry', 1, 3, { 'ringmq.retry.of': 'few/g' }), { errorCode: ErrorCode.NONE })
  set('room')
  t.has(create('more', 1), { errorCode: ErrorCode.NONE })
})

t.test('a move to a full broker waits, and one away from it does not', async t => {
  const { cluster, set, ask, create } = open()
  const replicasOf = (name: string) => cluster.leader!.entries.machine.state.topicByName(name)!.partitions[0]!.replicas
  create('to', 1, 1)
  create('from', 1, 3)
  const moves = [{ topic: 'to', partition: 0, replicas: [3] }, { topic: 'from', partition: 0, replicas: [1] }]
  ask({ kind: 'rebalance', moves, bytesPerSecond: -1 })
  cluster.advance(3 * beatMs)
  t.same(replicasOf('from'), [1])
  t.same(ask({ kind: 'describe-quorum' }).waitingMoves, [{ cause: 'memory', broker: 3, count: 1 }])
  set('room')
  cluster.advance(3 * beatMs)
  t.same(replicasOf('to'), [3])
})

t.test('leadership returns to a preferred leader only when it has memory', async t => {
  const { cluster, set, ask } = open()
  const topic = { name: 'orders', partitions: -1, replicas: -1, config: {}, assignments: [[3, 1, 2]] }
  ask({ kind: 'create-topics', topics: [topic] })
  const leader = (): number => shown(cluster.node(1).topics.values().find(({ name }) => name === 'orders'))[0]![0]
  ask({ kind: 'transfer-leaders', partitions: [{ topic: 'orders', partition: 0, to: 1 }], timeoutMs: beatMs })
  cluster.advance(fullnessReportMs)
  t.equal(leader(), 1)
  set('room')
  cluster.advance(fullnessReportMs)
  t.equal(leader(), 3)
})
