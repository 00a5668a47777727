/** The sequences of events that bring a cluster up to the floor of feature levels. */
import t from 'tap'
import { Metadata } from '../../../src/actors/controller/metadata/metadata.ts'
import type { MetadataRecord } from '../../../src/actors/controller/metadata/record.ts'
import type { Offset } from '../../../src/base/ids.ts'
import { groupsTopic, internalConfig } from '../../../src/protocol/domain/internal-topics.ts'
import { featureRange } from '../../../src/protocol/domain/versions.ts'
import { LogEntries } from '../../../src/replication/replica/log-entries.ts'
import { type AnyMessage, BrokerNode, Cluster, type ClusterOptions } from './cluster-kit.ts'
import { batchOf, created, members, registration, topicId } from './records.ts'

const { min: floor, max: highest } = featureRange
/** This version's controller plays the other releases too, which differ in the levels that they register. */
const old = { features: { min: 1, max: floor - 1 } }
const lastRelease = { features: { min: 1, max: floor } }
const raise = { kind: 'feature-finalized', level: floor }
/** Longer than a broker waits for a controller before it serves what it has. */
const longMs = 20_000

const creation = (name: string, replicas: number) => ({
  kind: 'create-topics',
  topics: [{ name, partitions: 1, replicas, config: {} }],
  validateOnly: false,
  timeoutMs: 5000
})

function ask (cluster: Cluster, request: Record<string, unknown>): AnyMessage {
  const correlation = cluster.node(1).ask(request)
  cluster.settle()
  return cluster.node(1).respond(correlation)!
}

/** Returns a stopped cluster below the floor, with a partition on every broker. */
function oldCluster (options: ClusterOptions = {}): Cluster {
  const cluster = Cluster.ready({ change: () => old, ...options })
  ask(cluster, creation('orders', cluster.nodes.length))
  for (const { id } of cluster.nodes) cluster.stop(id)
  return cluster
}

function start (cluster: Cluster, ids: readonly number[], version = {}): void {
  for (const id of ids) {
    cluster.node(id).change = version
    cluster.restart(id)
  }
}

function startAndElect (cluster: Cluster, ids: readonly number[], version = {}): void {
  start(cluster, ids, version)
  cluster.elect(ids[0]!)
  cluster.advance(longMs)
}

function logOf ({ cluster, replica }: BrokerNode): MetadataRecord[] {
  const entries = new LogEntries<MetadataRecord, Metadata>(new Metadata(cluster.founders))
  for (const { batch } of replica.entries) entries.apply(batch)
  return [...entries.uncommitted()]
}

const adviceOf = ({ notes }: BrokerNode): string[] => notes.filter(note => note.startsWith('blocked: '))

t.test('one old broker is upgraded alone: it places and publishes nothing, says why, and can go back', async t => {
  const cluster = oldCluster()
  const node = cluster.node(1)
  const log = logOf(node)
  start(cluster, [1])
  t.same(adviceOf(node), [], 'the others may be about to start')
  cluster.advance(longMs)
  t.same([node.partitions.size, node.image, node.shutOut, logOf(node)], [0, undefined, 'all', log])
  t.equal(adviceOf(node).length, 2, 'it repeats its advice')
  t.match(adviceOf(node)[0], 'stop all brokers and start them on this version')
  cluster.stop(1)
  startAndElect(cluster, [1, 2, 3], old)
  t.same([node.partitions.size, node.image?.featureLevel], [1, floor - 1])
})

t.test('two of three are upgraded: the first record is the raise, and the third is shut out until it follows', async t => {
  const cluster = oldCluster()
  const { length } = logOf(cluster.node(1))
  startAndElect(cluster, [1, 2])
  t.same(logOf(cluster.node(1))[length], raise)
  for (const node of cluster.nodes.slice(0, 2)) {
    t.same([node.partitions.size, node.image?.featureLevel, node.shutOut, adviceOf(node)], [1, floor, [3], []])
  }
  start(cluster, [3])
  cluster.advance(longMs)
  for (const node of cluster.nodes) t.same([node.image?.featureLevel, node.shutOut], [highest, []])
})

t.test('a new cluster starts at the highest level, and its first topics have three replicas', async t => {
  const cluster = new Cluster()
  const node = cluster.node(1)
  for (const { member } of cluster.nodes.slice(1)) node.feed({ kind: 'member-status', member, up: true })
  cluster.carries = from => from === node
  cluster.elect(1)
  t.same(logOf(node)[0], { ...raise, level: highest })
  for (const name of ['a', 'b', 'c']) node.ask(creation(name, 3))
  cluster.settle()
  t.same(logOf(node).flatMap(record => record.kind === 'topic-created' ? [record.replicas] : []), [3, 3, 3])
  cluster.carries = () => true
  cluster.advance(longMs)
  for (const one of cluster.nodes) t.same([one.partitions.size, one.shutOut, adviceOf(one)], [3, [], []])
})

t.test('a cluster that is restored from an old backup rises to the highest level before a founder registers', async t => {
  const cluster = new Cluster()
  for (const { entries: { machine } } of cluster.nodes) {
    for (const record of [{ ...raise, level: floor - 1 }, created(7, [[1]])]) machine.apply(record as MetadataRecord)
  }
  cluster.elect(1)
  t.same(logOf(cluster.node(1))[0], { ...raise, level: highest })
})

t.test('the only voter of two brokers is upgraded alone, and raises nothing until the other has come', async t => {
  const cluster = oldCluster({ founders: 2 })
  cluster.metadata = { voters: members(1), outgoing: [], learners: members(2) }
  const node = cluster.node(1)
  const log = logOf(node)
  startAndElect(cluster, [1])
  t.same([logOf(node), node.partitions.size, node.image, adviceOf(node).length], [log, 0, undefined, 2])
  start(cluster, [2])
  cluster.advance(longMs)
  t.same(logOf(node)[log.length], raise)
  for (const one of cluster.nodes) t.same([one.partitions.size, one.image?.featureLevel], [1, highest])
})

/** Upgrades two of three brokers, and starts the first again knowing only of the commits before the upgrade. */
function restartedAfterUpgrade (): BrokerNode {
  const cluster = oldCluster()
  const node = cluster.node(1)
  const { highWatermark } = node.replica
  startAndElect(cluster, [1, 2])
  for (const id of [1, 2]) cluster.stop(id)
  node.replica.highWatermark = highWatermark
  startAndElect(cluster, [1])
  return node
}

t.test("the floor's record is in the log but not known to be committed at a start: the broker runs", async t => {
  const node = restartedAfterUpgrade()
  t.equal(node.entries.machine.state.featureLevel, floor - 1)
  t.same([node.partitions.size, adviceOf(node)], [1, []])
})

t.test('the committed state names old versions, and uncommitted registrations correct that', async t => {
  const node = restartedAfterUpgrade()
  for (const { features } of node.entries.machine.state.brokers.values()) t.same(features, old.features)
  t.same(node.shutOut, [3])
})

t.test('a broker whose log lags behind the floor links to the last release once a controller accepts it', async t => {
  const cluster = oldCluster()
  const node = cluster.node(3)
  const { highWatermark, entries: { length } } = node.replica
  startAndElect(cluster, [1, 2, 3], lastRelease)
  cluster.stop(3)
  node.replica.entries.length = length
  node.replica.highWatermark = highWatermark
  cluster.node(1).reaches = other => other !== node
  start(cluster, [3])
  t.equal(node.shutOut, 'all')
  cluster.advance(longMs)
  t.same([node.shutOut, node.partitions.size], [[], 0])
  cluster.node(1).reaches = () => true
  cluster.advance(longMs)
  t.same([node.shutOut, node.partitions.size, node.image?.featureLevel], [[], 1, floor])
})

t.test('the only peer that could correct an old registration leads on the last release: the broker catches up', async t => {
  const cluster = oldCluster({ founders: 5 })
  const node = cluster.node(1)
  startAndElect(cluster, [1, 2, 3])
  cluster.stop(1)
  cluster.elect(2)
  start(cluster, [4], lastRelease)
  cluster.advance(longMs)
  cluster.elect(4)
  cluster.node(4).reaches = other => other !== node
  start(cluster, [1])
  t.same(node.shutOut, [4, 5])
  cluster.advance(longMs)
  t.same(node.shutOut, [])
  cluster.node(4).reaches = () => true
  cluster.advance(longMs)
  t.same(node.shutOut, [5], 'the one that is still old')
  cluster.depose()
  t.same(node.shutOut, [5], 'also during a later election')
})

t.test('an empty broker that was accepted links to all, and then shuts out a member that turns out old', async t => {
  const cluster = oldCluster()
  startAndElect(cluster, [1, 2])
  t.match(ask(cluster, { kind: 'join', body: registration(4) }), { errorCode: 0, member: 4 })
  const node = new BrokerNode(cluster, 4, 4, 4)
  node.isFresh = true
  node.start()
  t.same(node.shutOut, [])
  cluster.nodes.push(node)
  cluster.advance(longMs)
  t.same([node.shutOut, adviceOf(node)], [[3], []])
})

t.test('a single broker with an old folder and a full disk waits, says so, and runs once there is space', async t => {
  const cluster = oldCluster({ founders: 1, alone: true })
  const node = cluster.node(1)
  node.replica.log.rejection = 'full'
  startAndElect(cluster, [1])
  t.same([node.partitions.size, node.image, adviceOf(node).length], [0, undefined, 1])
  t.match(adviceOf(node)[0], 'free some space')
  node.replica.log.rejection = undefined
  node.feed({ kind: 'raft-tick' })
  cluster.settle()
  t.same([node.partitions.size, node.image?.featureLevel], [1, highest])
})

t.test('a single broker at the floor serves with a full disk, and rises further once there is space', async t => {
  const cluster = Cluster.ready({ founders: 1, alone: true, change: () => lastRelease })
  const node = cluster.node(1)
  cluster.stop(1)
  node.replica.log.rejection = 'full'
  startAndElect(cluster, [1])
  t.equal(node.image?.featureLevel, floor)
  node.replica.log.rejection = undefined
  cluster.elect(1)
  t.equal(node.image?.featureLevel, highest)
})

t.test('a broker was stopped while its groups moved into __consumer_offsets: the topic is reopened', async t => {
  const cluster = oldCluster({ founders: 1, alone: true })
  const { replica, topics } = cluster.node(1)
  const config = internalConfig(groupsTopic)
  const closed = { ...created(7, [[1]], { ...config, 'ringmq.closed': 'true' }), name: groupsTopic.name }
  const { end, term } = replica
  replica.entries.push({ batch: batchOf([closed as MetadataRecord], end), end: end + 1 as Offset, term })
  startAndElect(cluster, [1])
  t.same(topics.get(topicId(7))?.config, config)
})
