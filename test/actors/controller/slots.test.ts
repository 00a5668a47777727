/** An assigned message group slot keeps its partition, whatever happens to the controllers. */
import t from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { TopicId } from '../../../src/base/ids.ts'
import { slotCounts, slotPartition } from '../../../src/protocol/domain/message-slots.ts'
import { type AnyMessage, type BrokerNode, Cluster } from './cluster-kit.ts'

function requested (cluster: Cluster, node: BrokerNode, request: Record<string, unknown>): AnyMessage {
  const correlation = node.ask(request)
  cluster.settle()
  return node.respond(correlation)!
}

function withTopic (options: ConstructorParameters<typeof Cluster>[0] = {}): { cluster: Cluster, topicId: TopicId } {
  const cluster = Cluster.ready(options)
  const { results } = requested(cluster, cluster.node(1), {
    kind: 'create-topics',
    topics: [{ name: 'orders', partitions: 3, replicas: 3, config: {} }],
    validateOnly: false,
    timeoutMs: 5000
  })
  return { cluster, topicId: results[0].id }
}

const assign = (topicId: TopicId, slots: readonly number[]): Record<string, unknown> => ({
  kind: 'assign-slots',
  topicId,
  slots
})

t.test('slots are spread evenly, and every broker knows them', async t => {
  const { cluster, topicId } = withTopic()
  const slots = Array.from({ length: 300 }, (_, i) => i * 13)
  const replies = [1, 2, 3].map(id => requested(cluster, cluster.node(id), assign(topicId, slots.slice(0, id * 100))))
  const { partitions } = replies[2]!
  for (const [i, reply] of replies.entries()) {
    t.match(reply, { errorCode: 0, partitions: partitions.slice(0, (i + 1) * 100) })
  }
  for (const { topics } of cluster.nodes) {
    const table = topics.get(topicId)!.slots
    t.same(slots.map(slot => slotPartition(table, slot)), partitions)
    t.same(slotCounts(table, 3), [100, 100, 100])
  }
  t.match(requested(cluster, cluster.node(2), assign(topicId, [0, 5, 5, 0])), {
    partitions: [partitions[0], Number, Number, partitions[0]]
  })
})

t.test('a new topic of the same name begins anew, and partitions that are added get the next slots', async t => {
  const { cluster, topicId } = withTopic()
  requested(cluster, cluster.node(1), assign(topicId, [1, 2, 3]))
  t.match(
    requested(cluster, cluster.node(1), {
      kind: 'create-partitions',
      topics: [{ name: 'orders', count: 4, assignments: null }],
      validateOnly: false,
      timeoutMs: 5000
    }),
    { results: [{ errorCode: 0 }] }
  )
  t.match(requested(cluster, cluster.node(1), assign(topicId, [4])), { partitions: [3] })
  requested(cluster, cluster.node(1), { kind: 'delete-topics', topics: [{ name: 'orders', id: null }] })
  t.match(requested(cluster, cluster.node(1), assign(topicId, [4])), {
    errorCode: ErrorCode.UNKNOWN_TOPIC_ID,
    partitions: []
  })
})

t.test('what an earlier controller gave out stays, also after snapshots and restarts; what it could not commit counts for nobody', async t => {
  const { cluster, topicId } = withTopic({ compaction: { changesMax: 2, overhead: 0 } })
  const { partitions } = requested(cluster, cluster.node(2), assign(topicId, [7, 8, 9]))
  cluster.replicates = false
  const lost = cluster.node(1).ask(assign(topicId, [10]))
  cluster.settle()
  t.equal(cluster.node(1).respond(lost), undefined, 'not before it is committed')
  cluster.node(1).up = false
  cluster.replicates = true
  cluster.elect(2)
  t.match(requested(cluster, cluster.node(3), assign(topicId, [9, 7, 8])), {
    partitions: [partitions[2], partitions[0], partitions[1]]
  })
  const { partitions: [tenth] } = requested(cluster, cluster.node(3), assign(topicId, [10]))
  cluster.restart(1)
  cluster.advance(5000)
  cluster.stop(3)
  cluster.restart(3)
  cluster.advance(5000)
  for (const { topics } of cluster.nodes) {
    t.same([7, 8, 9, 10].map(slot => slotPartition(topics.get(topicId)?.slots, slot)), [...partitions, tenth])
  }
})

t.test('what is refused', async t => {
  const { cluster, topicId } = withTopic()
  for (const slots of [[-1], [4096], [1.5]]) {
    t.match(requested(cluster, cluster.node(1), assign(topicId, slots)), { errorCode: ErrorCode.INVALID_REQUEST })
  }
})
