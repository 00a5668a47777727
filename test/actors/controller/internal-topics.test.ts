/** Internal topics are created once, get more replicas as brokers join, and cannot be changed by users. */
import t from 'tap'
import type { TopicImage } from '../../../src/actors/controller/messages.ts'
import type { MetadataRecord } from '../../../src/actors/controller/metadata/record.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { Offset, Term } from '../../../src/base/ids.ts'
import { groupsTopic, heldBy, isClosed, isInternal } from '../../../src/protocol/domain/internal-topics.ts'
import { Cluster, shown, type AnyMessage, type BrokerNode } from './cluster-kit.ts'
import { batchOf, created, registration, topicId } from './records.ts'

const { name } = groupsTopic
const level2 = { features: { min: 1, max: 2 } }
const ready = (founders: number): Cluster => Cluster.ready({ founders, change: () => level2 })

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
  const { nodeId, member } = requested(cluster, 1, { kind: 'join', body: registration(id, level2) })
  cluster.add(id, nodeId, member, level2)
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

t.test('below its feature level there is none', async t => {
  const cluster = Cluster.ready({ change: id => id === 3 ? {} : level2 })
  cluster.advance(3000)
  t.equal(cluster.node(1).image!.featureLevel, 1)
  t.match(make(cluster), { errorCode: ErrorCode.UNSUPPORTED_VERSION })
  t.match(
    create(cluster, name),
    { errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION },
    'nor may users take its name any more'
  )
})

t.test('a broker alone works at its own level before it serves anybody', async t => {
  const cluster = new Cluster({ founders: 1, alone: true, change: () => level2 })
  cluster.elect(1)
  t.equal(cluster.node(1).image!.featureLevel, 2)
  t.match(make(cluster), { errorCode: 0, partitions: 16, replicas: 1 })
})

t.test('a broker alone with a full disk serves at its own level, or when there is room for the word of that', async t => {
  const cluster = new Cluster({ founders: 1, alone: true, change: () => level2 })
  const node = cluster.node(1)
  node.replica.log.rejection = 'full'
  cluster.elect(1)
  t.equal(node.image, undefined, 'groups in memory would be lost with its next stop')
  node.replica.log.rejection = undefined
  node.feed({ kind: 'raft-tick' })
  cluster.settle()
  t.equal(node.image!.featureLevel, 2)
  cluster.stop(1)
  cluster.restart(1)
  node.image = undefined
  node.replica.log.rejection = 'full'
  cluster.elect(1)
  t.match(node.image, { featureLevel: 2 })
})

t.test('a broker alone with a full disk serves after an upgrade, at the level that it had', async t => {
  const cluster = new Cluster({ founders: 1, alone: true, change: () => level2 })
  cluster.elect(1)
  const node = cluster.node(1)
  cluster.stop(1)
  node.change = { features: { min: 1, max: 3 } }
  cluster.restart(1)
  node.image = undefined
  node.replica.log.rejection = 'full'
  cluster.elect(1)
  t.match(node.image, { featureLevel: 2 }, 'groups are in their log since then')
  node.replica.log.rejection = undefined
  cluster.elect(1)
  t.match(node.image, { featureLevel: 3 })
})

t.test('users cannot change it', async t => {
  const cluster = ready(3)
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
  t.same(cluster.node(1).forgotten.slice(1), Array.from({ length: 16 }, (_, partition) => `${id} in ${partition}`))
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
  const cluster = new Cluster({ founders: 1, alone: true, change: () => level2 })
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
  const cluster = new Cluster({ founders: 1, alone: true, change: () => level2 })
  cluster.elect(1)
  const fill = (partitions: number): AnyMessage =>
    requested(cluster, 1, {
      kind: 'create-topics',
      topics: [{ name: `with-${partitions}`, partitions, replicas: 1, config: {} }],
      validateOnly: true,
      timeoutMs: 0
    }).results[0]
  t.match(fill(985), { errorCode: ErrorCode.INVALID_PARTITIONS })
  t.match(fill(984), { errorCode: 0 })
  make(cluster)
  t.match(fill(985), { errorCode: ErrorCode.INVALID_PARTITIONS })
  t.match(fill(984), { errorCode: 0 })
})

t.test('a cluster that worked without it: the broker with the groups gets the topic alone, and opens it when they are in there', async t => {
  const range = (id: number, max: number): object => ({ features: { min: 1, max: id === 3 ? max : 2 } })
  const cluster = Cluster.ready({ change: id => range(id, 1) })
  create(cluster, 'orders')
  const upgrade = (): void => {
    cluster.stop(3)
    cluster.node(3).change = range(3, 2)
    cluster.restart(3)
    cluster.advance(4000)
  }
  const [holder] = cluster.nodes
  upgrade()
  t.equal(holder!.image!.featureLevel, 2)
  t.ok(isClosed(imageOf(holder!)!))
  t.same(new Set(shown(imageOf(holder!)).map(String)), new Set(['1,1']))
  const [sent] = holder!.handovers
  t.equal(sent!.to.length, 16)
  t.equal(cluster.nodes.flatMap(({ handovers }) => handovers).length, holder!.handovers.length, 'nobody else is asked')
  t.match(make(cluster, 2), { errorCode: 0 }, 'no second one is made')
  holder!.feed({ kind: 'groups-handed-over', correlation: sent!.correlation, isLost: false })
  cluster.advance(20_000)
  t.notOk(isClosed(imageOf(cluster.node(2))!))
  t.same(replicasOf(cluster), [3])
  const { length } = holder!.handovers
  cluster.advance(5000)
  t.equal(holder!.handovers.length, length, 'that is all')
})

t.test('groups whose broker is upgraded last stay on the one that has them since, until they are in the topic', async t => {
  const cluster = Cluster.ready({ change: id => id === 1 ? {} : level2 })
  create(cluster, 'orders')
  cluster.stop(1)
  cluster.elect(2)
  cluster.advance(10_000)
  let registrations = 0
  cluster.carries = (from, _to, { request }) =>
    from.id !== 1 || request?.kind !== 'register-broker' || ++registrations > 1
  cluster.node(1).change = level2
  cluster.restart(1)
  cluster.advance(4000)
  t.ok(registrations > 1, 'the first one is lost on the way')
  const image = imageOf(cluster.node(2))!
  t.ok(isClosed(image))
  t.same(new Set(shown(image).map(String)), new Set(['2,2']))
})

/** The first broker has groups to hand over. */
function raised (): Cluster {
  const cluster = Cluster.ready({ change: id => id === 3 ? {} : level2 })
  create(cluster, 'orders')
  cluster.stop(3)
  cluster.node(3).change = level2
  cluster.restart(3)
  cluster.advance(4000)
  return cluster
}

t.test('a broker that has groups to hand over gives them away to nobody else, not even when it is drained', async t => {
  const cluster = raised()
  const { id } = imageOf(cluster.node(2))!
  const drain = (): AnyMessage => requested(cluster, 2, { kind: 'drain-broker', nodeId: 1, drain: true })
  t.match(drain(), { errorCode: 0 })
  cluster.advance(5000)
  const partitions = [{ topic: name, partition: 0, replicas: [2] }]
  const { results } = requested(cluster, 2, {
    kind: 'alter-reassignments',
    partitions,
    allowReplicationFactorChange: true,
    timeoutMs: 5000
  })
  t.match(results, [{ errorCode: ErrorCode.INVALID_REQUEST }])
  cluster.advance(5000)
  t.match(imageOf(cluster.node(2)), { id, partitions: Array(16).fill({ replicas: [1] }) })
  const [first] = cluster.nodes
  first!.feed({ kind: 'groups-handed-over', correlation: first!.handovers[0]!.correlation, isLost: false })
  cluster.advance(5000)
  t.equal(imageOf(cluster.node(2))!.id, id)
  t.match(drain(), { partitionsLeft: 0 })
})

t.test('groups that are lost with their broker keep nobody from making new ones', async t => {
  const cluster = raised()
  const { id } = imageOf(cluster.node(2))!
  cluster.stop(1)
  cluster.elect(2)
  cluster.advance(10_000)
  t.equal(imageOf(cluster.node(2))!.id, id, 'it may only be silent')
  cluster.advance(5000)
  const made = imageOf(cluster.node(2))!
  t.notOk(isClosed(made))
  t.not(made.id, id)
  t.same(made.partitions.filter(({ leader }) => leader === -1), [])
  // It was only cut off, and says now that it is done.
  cluster.restart(1)
  cluster.node(1).feed({ kind: 'groups-handed-over', correlation: 0, isLost: false })
  cluster.node(1).feed({ kind: 'groups-handed-over', correlation: 0, isLost: true })
  cluster.advance(5000)
  for (const node of cluster.nodes) t.equal(imageOf(node)!.id, made.id)
})

t.test('a controller that finds everybody silent, as it was paused, gives no groups up', async t => {
  const cluster = raised()
  const { id } = imageOf(cluster.node(2))!
  cluster.elect(2)
  cluster.advance(1000)
  cluster.now += 60_000
  cluster.advance(5000)
  t.equal(imageOf(cluster.node(2))!.id, id)
})

t.test('where a partition cannot be led the groups in memory are asked whether they are still needed', async t => {
  const cluster = raised()
  const { id } = imageOf(cluster.node(2))!
  cluster.stop(1)
  Object.assign(cluster.groups.at(id, 3), { frozen: true, leader: 0 })
  cluster.elect(2)
  cluster.restart(1)
  const { handovers } = cluster.node(1)
  handovers.length = 0
  cluster.advance(30_000)
  t.same(handovers, [], 'it may take long to open')
  cluster.advance(40_000)
  t.same(handovers[0]?.to, [])
  t.equal(imageOf(cluster.node(2))!.id, id)
  cluster.node(1).feed({ kind: 'groups-handed-over', correlation: 0, isLost: true })
  cluster.advance(5000)
  const made = imageOf(cluster.node(2))!
  t.notOk(isClosed(made))
  t.not(made.id, id)
})
