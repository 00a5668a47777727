/** The order in which a stopping broker drains and transfers its partitions. */
import t from 'tap'
import { Cluster } from './cluster-kit.ts'

function setUp (partitions: number, replicas = 3) {
  const cluster = Cluster.ready()
  const topics = [{ name: 'orders', partitions, replicas, config: {} }]
  cluster.node(1).ask({ kind: 'create-topics', topics, validateOnly: false, timeoutMs: 5000 })
  cluster.settle()
  const groups = [...cluster.groups.all()]
  const node = cluster.node(groups[0]!.leader)
  const led = () => groups.filter(({ leader }) => leader === node.member)
  const stop = (drains: boolean) => {
    const correlation = node.ask({ kind: 'broker-leaving', timeoutMs: 3000, drains })
    return () => node.respond(correlation)
  }
  return { cluster, node, led, stop }
}

t.test('all partitions drain at once, and slow ones hold up no others', async t => {
  const { cluster, node, led, stop } = setUp(360)
  const reply = stop(true)
  cluster.advance(100)
  t.same([node.draining.length, led().length], [360, 120])
  for (const { topicId, partition } of led().slice(110)) node.feed({ kind: 'partition-drained', topicId, partition })
  cluster.advance(3700)
  t.same([led().length, reply()], [110, undefined])
  cluster.advance(800)
  t.match(reply(), { partitionsLeft: 0, partitionsOffered: 120 })
})

t.test('a partition without a successor drains too', async t => {
  const { cluster, node, led, stop } = setUp(1, 1)
  const reply = stop(true)
  cluster.advance(1000)
  t.equal(reply(), undefined)
  for (const { topicId, partition } of led()) node.feed({ kind: 'partition-drained', topicId, partition })
  cluster.advance(200)
  t.match(reply(), { partitionsOffered: 0 })
})

t.test('a waiting transfer is cancelled when its successor begins to stop', async t => {
  const { cluster, node, led } = setUp(1)
  const group = led()[0]!
  group.frozen = true
  group.transferTo = group.voters.find(voter => voter !== node.member)!
  cluster.node(group.transferTo).ask({ kind: 'broker-leaving', timeoutMs: 3000 })
  cluster.settle()
  t.equal(group.transferTo, 0)
})

t.test('a failed transfer is repeated with another successor, and counts because it may yet succeed', async t => {
  const { cluster, led, stop } = setUp(1)
  const group = led()[0]!
  group.frozen = true
  const reply = stop(false)
  cluster.advance(1000)
  const first = group.transferTo
  cluster.advance(1000)
  t.not(group.transferTo, first)
  cluster.advance(1500)
  t.match(reply(), { partitionsLeft: 1, partitionsOffered: 1 })
})
