/** Internal topics are created once, get more replicas as brokers join, and cannot be changed by users. */
import t from 'tap'
import type { TopicImage } from '../../../src/actors/controller/messages.ts'
import type { MetadataRecord } from '../../../src/actors/controller/metadata/record.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { Offset, Term } from '../../../src/base/ids.ts'
import { groupsTopic, heldBy, isInternal } from '../../../src/protocol/domain/internal-topics.ts'
import { Cluster, shown, type AnyMessage, type BrokerNode } from './cluster-kit.ts'
import { batchOf, created, registration, topicId } from './records.ts'

const { name } = groupsTopic
const ready = (founders: number): Cluster => Cluster.ready({ founders })

function requested (cluster: Cluster, id: number, request: Record<string, unknown>): AnyMessage {
  const correlation = cluster.node(id).ask(request)
  cluster.settle()
  return cluster.node(id).respond(correlation)!
}

const make = (cluster: Cluster, id = 1, of = name): AnyMessage =>
  requested(cluster, id, { kind: 'create-internal-topic', name: of, timeoutMs: 5000 }).results[0]
const create = (cluster: Cluster, topic: string): AnyMessage =>
  requested(cluster, 1, {
    kind: 'create-topics',
    topics: [{ name: topic, partitions: 2, replicas: 1, config: {} }],
    validateOnly: false,
    timeoutMs: 5000
  }).results[0]
const imageOf = (node: BrokerNode, topic = name): TopicImage | undefined =>
  [...node.topics.values()].find(image => image.name === topic)
const replicasOf = (cluster: Cluster): number[] => [
  ...new Set(shown(imageOf(cluster.node(1))).map(([, replicas]) => replicas.length))
]

function join (cluster: Cluster, id: number): void {
  const { nodeId, member } = requested(cluster, 1, { kind: 'join', body: registration(id) })
  cluster.add(id, nodeId, member)
  cluster.advance(4000)
}

t.test('it is made once, whoever asks, and each broker knows its leaders by the answer', async t => {
  const cluster = ready(3)
  const correlations = cluster.nodes.map(node => node.ask({ kind: 'create-internal-topic', name, timeoutMs: 5000 }))
  cluster.settle()
  const results = cluster.nodes.map((node, index) => node.respond(correlations[index]!)!.results[0])
  t.match(results[0], { name, errorCode: 0, partitions: 16, replicas: 3 })
  t.equal(new Set(results.map(({ id }) => id)).size, 1)
  for (const node of cluster.nodes) {
    const image = imageOf(node)!
    t.ok(isInternal(image))
    t.equal(heldBy(image), 'groups')
    t.same(image.partitions.filter(({ leader }) => leader === -1), [])
  }
  t.same(make(cluster, 2), results[0], 'asked again')
  t.match(make(cluster, 2, 'orders'), { errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION }, 'no other name makes one')
})

t.test('users cannot change it', async t => {
  const cluster = ready(3)
  t.match(create(cluster, name), { errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION }, 'nor take its name')
  const { id } = make(cluster)
  const rejected = {
    errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION,
    errorMessage: `${name} is an internal topic: only the cluster can create or change it`
  }
  t.match(create(cluster, name), { errorCode: ErrorCode.TOPIC_ALREADY_EXISTS })
  for (const topic of [{ name, id: null }, { name: null, id }]) {
    t.match(requested(cluster, 2, { kind: 'delete-topics', topics: [topic] }).results, [rejected])
  }
  t.match(
    requested(cluster, 2, {
      kind: 'create-partitions',
      topics: [{ name, count: 20, assignments: null }],
      validateOnly: false,
      timeoutMs: 0
    }).results,
    [rejected]
  )
  t.match(
    requested(cluster, 2, {
      kind: 'alter-configs',
      topics: [{ topic: name, replace: true, changes: [] }],
      validateOnly: false
    }).results,
    [rejected]
  )
  t.match(
    requested(cluster, 2, {
      kind: 'alter-configs',
      topics: [{
        topic: name,
        replace: false,
        changes: [{ name: 'ringmq.internal', operation: 'delete', value: null }]
      }],
      validateOnly: false
    }).results,
    [rejected]
  )
  const reassign = (replicas: number[]): AnyMessage =>
    requested(cluster, 2, {
      kind: 'alter-reassignments',
      partitions: [{ topic: name, partition: 0, replicas }],
      allowReplicationFactorChange: true
    }).results[0]
  t.match(reassign([1, 2]), { errorCode: ErrorCode.INVALID_REPLICATION_FACTOR })
  t.match(reassign([2, 3, 1]), { errorCode: 0 }, 'others, or in another order, they may be')
  t.equal(imageOf(cluster.node(1))!.partitions.length, 16)
  const marked = requested(cluster, 1, {
    kind: 'create-topics',
    topics: [{ name: 'mine', partitions: 1, replicas: 1, config: { 'ringmq.internal': 'groups' } }],
    validateOnly: false,
    timeoutMs: 5000
  })
  t.match(marked.results, [{ errorCode: ErrorCode.INVALID_CONFIG }])
})

t.test('its partitions hear of topics that are deleted', async t => {
  const cluster = ready(1)
  const { id } = create(cluster, 'orders')
  make(cluster)
  requested(cluster, 1, { kind: 'delete-topics', topics: [{ name: 'orders', id: null }] })
  t.same(cluster.node(1).forgotten, Array.from({ length: 16 }, (_, partition) => `${id} in ${partition}`))
})

t.test('it gets three replicas when there are three brokers, and the work is shared out', async t => {
  const cluster = ready(1)
  make(cluster)
  t.same(replicasOf(cluster), [1])
  join(cluster, 2)
  t.same(replicasOf(cluster), [1], 'two would take no writes while one of them is gone')
  join(cluster, 3)
  cluster.advance(20_000)
  t.same(replicasOf(cluster), [3])
  const preferred = imageOf(cluster.node(1))!.partitions.map(({ replicas }) => replicas[0]!)
  t.same([1, 2, 3].map(id => preferred.filter(leader => leader === id).length).toSorted(), [5, 5, 6])
  join(cluster, 4)
  t.same(replicasOf(cluster), [3])
})

t.test('it keeps nobody from draining a broker, and is whole again afterwards', async t => {
  const cluster = ready(3)
  make(cluster)
  const drain = (drain: boolean): AnyMessage => requested(cluster, 1, { kind: 'drain-broker', nodeId: 3, drain })
  t.match(drain(true), { errorCode: 0 })
  cluster.advance(5000)
  t.match(drain(true), { errorCode: 0, partitionsLeft: 0 })
  t.same(replicasOf(cluster), [2])
  drain(false)
  cluster.advance(5000)
  t.same(replicasOf(cluster), [3])
})

t.test('a topic that a user gave its name, when that meant nothing, gets another one', async t => {
  const cluster = new Cluster({ founders: 1, alone: true })
  const { replica } = cluster.node(1)
  const old = { ...created(1, [[1], [1]]), name } as MetadataRecord
  replica.entries.push({
    batch: batchOf([old, { ...created(2, [[1]]), name: `${name}.user` } as MetadataRecord]),
    end: 2 as Offset,
    term: 1 as Term
  })
  cluster.restart(1)
  cluster.elect(1)
  t.notOk(isInternal(imageOf(cluster.node(1))!))
  t.match(make(cluster), { errorCode: 0, partitions: 16 })
  const node = cluster.node(1)
  t.ok(isInternal(imageOf(node)!))
  t.match(imageOf(node, `${name}.user-2`), { id: topicId(1), partitions: [{}, {}] })
  t.equal(node.topics.size, 3)
  t.ok(node.notes.some(note => note.startsWith('topic renamed')))
  cluster.restart(1)
  cluster.elect(1)
  t.same([...node.topics.values()].map(topic => [topic.name, isInternal(topic)]).toSorted(), [
    [name, true],
    [`${name}.user`, false],
    [`${name}.user-2`, false]
  ], 'also after a restart')
})

t.test('users leave room for it, before it is there and afterwards', async t => {
  const cluster = new Cluster({ founders: 1, alone: true })
  cluster.elect(1)
  const fill = (partitions: number): AnyMessage =>
    requested(cluster, 1, {
      kind: 'create-topics',
      topics: [{ name: `with-${partitions}`, partitions, replicas: 1, config: {} }],
      validateOnly: true,
      timeoutMs: 0
    }).results[0]
  t.match(fill(968), { errorCode: ErrorCode.INVALID_PARTITIONS })
  t.match(fill(967), { errorCode: 0 })
  make(cluster)
  t.match(fill(968), { errorCode: ErrorCode.INVALID_PARTITIONS })
  t.match(fill(967), { errorCode: 0 })
})
