/** What a broker tells and gives its clients when it has lost touch with the others. */
import t from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { MetadataCache } from '../../../src/net/gateway/metadata-cache.ts'
import { Cluster, type AnyMessage, type BrokerNode } from './cluster-kit.ts'

const allocation = { kind: 'allocate-producer-id' }

function ask (cluster: Cluster, node: BrokerNode, request: Record<string, unknown>): AnyMessage {
  const correlation = node.ask(request)
  cluster.settle()
  return node.respond(correlation)!
}

function withTopic (replicas = 3) {
  const cluster = Cluster.ready()
  const topics = [{ name: 'orders', partitions: 1, replicas, config: {} }]
  const { results } = ask(cluster, cluster.node(1), {
    kind: 'create-topics',
    topics,
    validateOnly: false,
    timeoutMs: 5000
  })
  const place = { topicId: results[0].id, partition: 0 }
  const { leader, term } = cluster.node(1).topics.get(place.topicId)!.partitions[0]!
  const named = (): number[] => cluster.nodes.map(node => node.topics.get(place.topicId)!.partitions[0]!.leader)
  return { cluster, place, leader, term, named }
}

for (const kind of ['leader-resigned', 'partition-started']) {
  t.test(`after ${kind} no broker names the former leader, even if its report arrives again`, async t => {
    const { cluster, place, leader, named } = withTopic()
    const late: Array<() => void> = []
    cluster.carries = (from, to, body) => {
      if (body.kind === 'leaders-told') late.push(() => to.feed({ kind: 'controller-in', from: from.member, body }))
      return true
    }
    cluster.advance(1000)
    cluster.carries = () => true
    cluster.node(leader).feed({ kind, ...place })
    cluster.advance(1000)
    t.same(named(), [-1, -1, -1])
    t.ok(late.length > 0)
    for (const deliver of late) deliver()
    cluster.settle()
    t.same(named(), [-1, -1, -1])
  })
}

t.test('a withdrawal leaves the report of a later term alone', async t => {
  const { cluster, place, leader, term, named } = withTopic()
  cluster.node(leader).feed({ kind: 'leader-resigned', ...place })
  cluster.node(leader).feed({ kind: 'leader-elected', ...place, term: term + 1, voters: [1, 2, 3] })
  cluster.advance(1000)
  t.same(named(), [leader, leader, leader])
})

t.test('an only replica keeps its report', async t => {
  const { cluster, place, leader, named } = withTopic(1)
  cluster.node(leader).feed({ kind: 'leader-resigned', ...place })
  cluster.advance(1000)
  t.same(named(), [leader, leader, leader])
})

t.test('a broker is behind while it lacks a controller, but not during a short election', async t => {
  const { cluster } = withTopic()
  cluster.depose()
  cluster.advance(900)
  t.notOk(cluster.node(3).image!.isBehind)
  cluster.advance(2000)
  t.ok(cluster.node(3).image!.isBehind)
  cluster.elect(2)
  cluster.advance(2000)
  t.notOk(cluster.node(3).image!.isBehind)
})

t.test('producers get ids without a controller, and none twice across elections and restarts', async t => {
  const { cluster } = withTopic()
  const replies: AnyMessage[] = []
  const askAll = (): number => replies.push(...cluster.nodes.map(node => ask(cluster, node, allocation)))
  for (const id of [1, 2, 3]) {
    askAll()
    cluster.depose()
    askAll()
    askAll()
    cluster.restart(1 + id % 3)
    cluster.elect(id)
    cluster.advance(3000)
  }
  t.same(replies.filter(({ errorCode }) => errorCode !== ErrorCode.NONE), [])
  t.equal(new Set(replies.map(({ producerId }) => producerId)).size, replies.length)
})

t.test('a producer gets a spare id if the controller stays silent', async t => {
  const { cluster } = withTopic()
  cluster.carries = (_from, _to, { kind }) => kind !== 'forward'
  const correlation = cluster.node(2).ask(allocation)
  cluster.advance(2000)
  t.match(cluster.node(2).respond(correlation), { errorCode: ErrorCode.NONE })
})

t.test('spare ids are renewed after the deletion of a topic', async t => {
  const { cluster } = withTopic()
  const before = ask(cluster, cluster.node(2), allocation).producerId
  ask(cluster, cluster.node(2), { kind: 'delete-topics', topics: [{ name: 'orders', id: null }], timeoutMs: 5000 })
  cluster.advance(2000)
  cluster.depose()
  t.ok(ask(cluster, cluster.node(2), allocation).producerId > before)
})

/** Returns why a broker calls itself unfit, and whether it sends its clients away. */
function standingOf ({ image }: BrokerNode): unknown[] {
  const cache = new MetadataCache()
  cache.change({ kind: 'metadata-changed', topics: [], deleted: [], cluster: image! })
  return [cache.broker(image!.self)!.unfit, cache.isInDoubt]
}

t.test('a broker that is unfit for a stall that has ended serves lookups, and completes a majority', async t => {
  const { cluster } = withTopic()
  const node = cluster.node(2)
  for (const slowestMs of [3000, 0, 3000, 0]) {
    node.disk.slowestMs = slowestMs
    cluster.advance(8000)
    t.same(standingOf(node), ['disk', slowestMs > 0])
  }
  cluster.stop(3)
  cluster.advance(10_000)
  const topics = [{ name: 'more', partitions: 1, replicas: 3, config: {} }]
  const { results } = ask(cluster, node, { kind: 'create-topics', topics, validateOnly: false, timeoutMs: 5000 })
  t.equal(results[0].errorMessage, null)
})

t.test('a broker that is short of space serves lookups', async t => {
  const { cluster } = withTopic()
  cluster.node(2).disk.neededBytes = 100
  for (const id of [1, 3]) cluster.node(id).disk.freeBytes = 1000
  cluster.advance(5000)
  t.same(standingOf(cluster.node(2)), ['space', false])
})

t.test('a crashed controller leaves no report behind, except for partitions without another replica', async t => {
  for (const replicas of [3, 1]) {
    const { cluster, leader } = withTopic(replicas)
    const told: AnyMessage[] = []
    cluster.node(leader).controller.crashed({ tell: (_: unknown, message: AnyMessage) => told.push(message) } as never)
    t.match(told.at(-1), { topics: [{ partitions: [{ leader: replicas === 1 ? leader : -1 }] }] })
  }
})

t.test('a broker that hears the active controller but cannot reach it rejects requests at once', async t => {
  const { cluster } = withTopic()
  for (const up of [true, false]) cluster.node(2).feed({ kind: 'member-status', member: cluster.leader!.member, up })
  t.match(ask(cluster, cluster.node(2), { kind: 'describe-quorum' }), { errorCode: ErrorCode.NOT_CONTROLLER })
})
