/** Replicas that nobody chose grow to three with the cluster. */
import t from 'tap'
import { growingMax } from '../../../src/actors/controller/active/growth.ts'
import { packState, unpackState } from '../../../src/actors/controller/metadata/snapshot.ts'
import { type MetadataState, targetOf } from '../../../src/actors/controller/metadata/state.ts'
import type { Manifest } from '../../../src/backup/manifest.ts'
import { restoredMetadata } from '../../../src/backup/restore/restored-metadata.ts'
import { decode, encode } from '../../../src/base/encoding/msgpack.ts'
import { featureRange, newLevel } from '../../../src/protocol/domain/versions.ts'
import { type AnyMessage, Cluster } from './cluster-kit.ts'
import { founders, registration } from './records.ts'

const usedBytes = 1000

function ask (cluster: Cluster, request: Record<string, unknown>): AnyMessage {
  const correlation = cluster.node(1).ask(request)
  cluster.advance(1000)
  return cluster.node(1).respond(correlation)!
}

function oneBroker (features: { min: number, max: number } = featureRange): Cluster {
  const cluster = Cluster.ready({ founders: 1, choosesReplicas: true, change: () => ({ features }) })
  cluster.node(1).usedBytes = usedBytes
  return cluster
}

function create (cluster: Cluster, name: string, fields: object = {}): void {
  const topics = [{ name, partitions: 1, replicas: -1, config: {}, ...fields }]
  ask(cluster, { kind: 'create-topics', topics, validateOnly: false, timeoutMs: 500 })
}

function join (cluster: Cluster, id: number, freeBytes = 2 * usedBytes): void {
  const { nodeId, member } = ask(cluster, { kind: 'join', body: registration(id) })
  cluster.add(id, nodeId, member).disk.freeBytes = freeBytes
  cluster.advance(4000)
}

function reassign (cluster: Cluster, topic: string, replicas: number[] | null): void {
  const partitions = [{ topic, partition: 0, replicas }]
  ask(cluster, { kind: 'alter-reassignments', partitions, allowReplicationFactorChange: true })
}

function freeze (cluster: Cluster, isFrozen: boolean): void {
  for (const group of cluster.groups.all()) group.frozen = isFrozen
  cluster.advance(3000)
}

const stateOf = (cluster: Cluster): MetadataState => cluster.leader!.entries.machine.state
/** Returns the numbers of replicas that each topic's partitions have, or are getting. */
const counts = (cluster: Cluster): Record<string, string> =>
  Object.fromEntries(
    stateOf(cluster).topics.values().map(({ name, partitions }) => {
      return [name, String([...new Set(partitions.map(one => targetOf(one).length))])]
    })
  )

t.test('the third broker makes them grow, and dead letters follow their origin', async t => {
  const cluster = oneBroker()
  create(cluster, 'open')
  create(cluster, 'chosen', { replicas: 1 })
  create(cluster, 'placed', { assignments: [[1]] })
  for (const name of ['open', 'chosen']) {
    create(cluster, `${name}.g.dlq`, { replicas: 1, config: { 'ringmq.retry.of': `${name}/g` } })
  }
  join(cluster, 2)
  t.equal(counts(cluster).open, '1')
  join(cluster, 3)
  t.same(counts(cluster), { open: '3', chosen: '1', placed: '1', 'open.g.dlq': '3', 'chosen.g.dlq': '1' })

  reassign(cluster, 'chosen', [1, 2, 3])
  reassign(cluster, 'open', [2])
  cluster.advance(3000)
  t.has(counts(cluster), { 'chosen.g.dlq': '3', open: '1' }, "an operator's choice lasts")

  const { tables } = unpackState(decode(encode(packState(stateOf(cluster).tables(), []))))
  t.same(tables.topics.map(topic => topic.hasChosenReplicas), [true, true, true, false, false], 'also in a snapshot')
  const { topics } = restoredMetadata(tables, founders(1), {} as Manifest)
  t.same(topics.map(topic => topic.hasChosenReplicas), [true, false, true, false, false], 'a restore chooses nothing')
})

t.test('a few grow at a time, only onto disks with room, and also under the next controller', async t => {
  const cluster = oneBroker()
  create(cluster, 'wide', { partitions: 2 * growingMax + 1 })
  join(cluster, 2)
  join(cluster, 3, usedBytes)
  t.same(counts(cluster), { wide: '1' }, 'not even to two')
  cluster.node(3).disk.freeBytes = 2 * usedBytes
  freeze(cluster, true)
  t.equal(stateOf(cluster).movingCount, growingMax)
  cluster.elect(2)
  freeze(cluster, false)
  t.same([counts(cluster), stateOf(cluster).movingCount], [{ wide: '3' }, 0])
})

t.test('a cancelled growth does not start again, and counts as no choice', async t => {
  const cluster = oneBroker()
  create(cluster, 'open')
  freeze(cluster, true)
  for (const id of [2, 3]) join(cluster, id)
  reassign(cluster, 'open', null)
  freeze(cluster, false)
  t.same([counts(cluster), stateOf(cluster).topicByName('open')!.hasChosenReplicas], [{ open: '1' }, undefined])
})

t.test('a topic from below level 19 stays as it is', async t => {
  const cluster = oneBroker({ min: newLevel - 1, max: newLevel - 1 })
  create(cluster, 'old')
  cluster.stop(1)
  cluster.node(1).change = {}
  cluster.restart(1)
  cluster.elect(1)
  for (const id of [2, 3]) join(cluster, id)
  t.equal(stateOf(cluster).featureLevel, newLevel)
  t.same([counts(cluster), stateOf(cluster).topicByName('old')!.hasChosenReplicas], [{ old: '1' }, undefined])
})
