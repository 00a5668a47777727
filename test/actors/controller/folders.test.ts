/**
 * Replaced data folders and returning brokers: which folder may take over a node, and how retired folders are reported.
 */
import t from 'tap'
import { unheardBeatsMin } from '../../../src/actors/controller/duplicate-brokers.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { MemberId, TopicId } from '../../../src/base/ids.ts'
import { Cluster, type AnyMessage, type BrokerNode } from './cluster-kit.ts'
import { registration } from './records.ts'

function requested (cluster: Cluster, id: number, request: Record<string, unknown>): AnyMessage {
  const correlation = cluster.node(id).ask(request)
  cluster.settle()
  return cluster.node(id).respond(correlation)!
}

const join = (cluster: Cluster, id: number, change: Parameters<typeof registration>[1] = {}, through = 2): AnyMessage =>
  requested(cluster, through, { kind: 'join', body: registration(id, change) })

const status = (cluster: Cluster, through = 1): AnyMessage => requested(cluster, through, { kind: 'describe-quorum' })
const brokerOf = (cluster: Cluster, nodeId: number): AnyMessage =>
  cluster.node(1).image!.brokers.find(broker => broker.nodeId === nodeId) as unknown as AnyMessage

function create (cluster: Cluster, name: string, ...replicas: number[]): TopicId {
  return requested(cluster, 1, {
    kind: 'create-topics',
    topics: [{ name, partitions: 1, replicas: replicas.length, config: {}, assignments: [replicas] }],
    validateOnly: false,
    timeoutMs: 5000
  }).results[0].id
}

t.test('a link that is silent for a moment gives nobody the place of a broker that runs', async t => {
  const cluster = Cluster.ready()
  cluster.node(1).feed({ kind: 'member-status', member: 3, up: false })
  t.match(join(cluster, 3, { directoryId: 'other' }, 1), { errorCode: ErrorCode.DUPLICATE_RESOURCE })
  const earlier = { kind: 'register-broker', nodeId: 3, member: 3, body: registration(3, { host: 'moved' }) }
  t.match(requested(cluster, 1, earlier), { errorCode: 0 }, 'what it says of itself is heard')
  requested(cluster, 1, { kind: 'drain-broker', nodeId: 3, drain: true })
  t.match(requested(cluster, 1, { kind: 'remove-broker', nodeId: 3 }), {
    errorCode: ErrorCode.INVALID_REQUEST,
    errorMessage: /running/
  })
  cluster.node(1).feed({ kind: 'member-status', member: 3, up: true })
  cluster.stop(3)
  cluster.advance(5000)
  t.match(
    join(cluster, 3, { directoryId: 'other' }, 1),
    { errorCode: ErrorCode.DUPLICATE_RESOURCE },
    'its session is not over'
  )
  cluster.advance(2500)
  t.match(join(cluster, 3, { directoryId: 'other' }, 1), { errorCode: 0, nodeId: 3, member: 4 })
})

t.test('a replaced folder leaves its partitions without a leader, and is in no in-sync set', async t => {
  const cluster = Cluster.ready()
  const ids = [create(cluster, 'alone', 3), create(cluster, 'shared', 1, 3)]
  cluster.advance(1000)
  for (const id of ids) cluster.groups.at(id, 0).frozen = true
  cluster.stop(3)
  cluster.advance(7000)
  t.match(join(cluster, 3, { directoryId: 'new' }), { errorCode: 0, member: 4 })
  cluster.node(1).feed({
    kind: 'controller-in',
    from: 4,
    body: { kind: 'broker-beat', leaving: false, ready: true, bytes: 0 }
  })
  // Its leader may take a while to notice.
  cluster.node(1).feed({
    kind: 'leader-elected',
    topicId: ids[1],
    partition: 0,
    term: 9,
    leader: 1,
    inSync: [1, 3],
    voters: [1, 3],
    joint: false,
    generation: 0
  })
  cluster.settle()
  t.equal(brokerOf(cluster, 3).fenced, false, 'its new folder is there')
  const [alone, shared] = ids.map(id => cluster.node(1).topics.get(id)!.partitions[0]!)
  t.same([alone!.leader, alone!.isr, alone!.replicas], [-1, [], [3]])
  t.ok(alone!.term > 0, 'clients would not believe a later leader of an earlier term')
  t.same([shared!.leader, shared!.isr], [1, [1]])
  const described = status(cluster)
  t.match(described, { leaderless: 1, underReplicated: 2 })
  t.match(described.brokers.find(({ nodeId }: AnyMessage) => nodeId === 3), { leaders: 0, behind: 2 })
})

for (const change of [{}, { directoryId: 'new' }]) {
  t.test(`a broker that was struck off and comes back with ${'directoryId' in change ? 'another' : 'its'} folder is fenced until it is ready`, async t => {
    const cluster = Cluster.ready()
    requested(cluster, 1, { kind: 'drain-broker', nodeId: 3, drain: true })
    cluster.stop(3)
    cluster.advance(7000)
    t.match(requested(cluster, 1, { kind: 'remove-broker', nodeId: 3 }), { errorCode: 0 })
    if (!('directoryId' in change)) requested(cluster, 1, { kind: 'admit-broker', nodeId: 3 })
    t.match(join(cluster, 3, change), { errorCode: 0, nodeId: 3 })
    t.equal(brokerOf(cluster, 3).fenced, true, 'what it said in its earlier life is over')
  })
}

t.test('a broker that comes back at another address is found there, and follows again', async t => {
  const cluster = Cluster.ready()
  cluster.stop(3)
  cluster.advance(2000)
  cluster.node(3).change = { raftHost: 'raft-elsewhere' }
  cluster.restart(3)
  cluster.advance(500)
  t.equal(cluster.node(3).replica.leader, 0, 'nobody speaks to it where it is now')
  cluster.advance(3000)
  t.equal(cluster.node(3).replica.leader, 1)
  t.match(brokerOf(cluster, 3), { raftHost: 'raft-elsewhere', fenced: false })
  t.equal(cluster.node(3).image!.controller, 1)
  cluster.elect(3)
  cluster.advance(2000)
  t.match(status(cluster), { leader: 3 }, 'it leads too')
})

t.test('brokers that have all moved find each other before anybody leads', async t => {
  const cluster = Cluster.ready()
  for (const id of [1, 2, 3]) cluster.stop(id)
  const moved = (id: number): string => `raft-elsewhere-${id}`
  for (const id of [1, 2, 3]) {
    cluster.node(id).change = { raftHost: moved(id) }
    cluster.node(id).endpoints = [1, 2, 3].map(moved)
    cluster.restart(id)
  }
  cluster.advance(3000)
  for (const one of cluster.nodes) {
    for (const other of cluster.nodes) if (one !== other) t.ok(one.reaches(other), `${one.id} reaches ${other.id}`)
  }
  cluster.elect(2)
  cluster.advance(3000)
  t.same(
    cluster.node(3).image!.brokers.map(({ raftHost, fenced }) => [raftHost, fenced]),
    [1, 2, 3].map(id => [moved(id), false])
  )
  cluster.advance(25_000)
  for (const node of cluster.nodes) {
    t.same(
      node.peers.map(({ host }) => host),
      [1, 2, 3].filter(id => id !== node.id).map(moved),
      'what was heard is in the log by now'
    )
  }
})

/**
 * The disk of broker 3 was not mounted: it began with an empty folder, which is in its place now. The right one is
 * started again.
 */
function withEarlierFolder (): { cluster: Cluster, earlier: BrokerNode, later: BrokerNode } {
  const cluster = Cluster.ready()
  const earlier = cluster.node(3)
  cluster.stop(3)
  cluster.advance(7000)
  join(cluster, 3, { directoryId: 'empty' })
  const later = cluster.add(3, 3, 4, { directoryId: 'empty' })
  cluster.advance(5000)
  earlier.change = { raftHost: 'raft-3-again' }
  cluster.nodes.unshift(earlier)
  return { cluster, earlier, later }
}

t.test('an earlier folder gets its place back when the one that replaced it is gone', async t => {
  const { cluster, earlier, later } = withEarlierFolder()
  t.match(brokerOf(cluster, 3), { member: 4, fenced: false })
  cluster.nodes.splice(cluster.nodes.indexOf(later), 1)
  cluster.restart(3)
  cluster.advance(15_000)
  t.match(brokerOf(cluster, 3), { member: 3, fenced: false })
  t.equal(earlier.replica.leader, 1)
  t.ok(earlier.image !== undefined, 'it takes clients')
  t.ok(cluster.metadata.voters.includes(earlier.member), 'and votes')
})

for (const leads of [true, false]) {
  t.test(`a folder that another one has replaced serves nobody with what it knew${leads ? '' : ', also while nobody leads'}`, async t => {
    const { cluster, earlier } = withEarlierFolder()
    if (!leads) cluster.depose()
    cluster.restart(3)
    cluster.advance(25_000)
    t.equal(brokerOf(cluster, 3).member, 4)
    t.equal(earlier.image, undefined)
    t.ok(earlier.notes.includes('the cluster rejected this broker: it serves no clients until it can rejoin'))
  })
}

t.test('a folder is known by itself and not by its name: one that was renamed is no new broker', async t => {
  const cluster = Cluster.ready()
  t.match(join(cluster, 4), { nodeId: 4, member: 4 })
  t.match(join(cluster, 4, { name: 'renamed' }), { errorCode: 0, nodeId: 4, member: 4 })
  t.match(join(cluster, 4, { name: 'broker-2' }), {
    errorCode: ErrorCode.DUPLICATE_RESOURCE,
    errorMessage: /belongs to node 2/
  })
  t.same(cluster.node(1).image!.brokers.map(({ nodeId, name }) => [nodeId, name]).at(-1), [4, 'renamed'])
})

const removal =
  'broker 3 (broker-3) was removed from the cluster; to let it join again, run: ringmq cluster admit --id 3'

const admit = (cluster: Cluster, fields: object = {}): AnyMessage =>
  requested(cluster, 1, { kind: 'admit-broker', nodeId: -1, name: 'broker-3', validateOnly: false, ...fields })

/** Every change leads to a snapshot, so a restart loads the removal from one. */
function withRemovedBroker (version = {}): Cluster {
  const cluster = Cluster.ready({ change: () => version, compaction: { changesMax: 1, overhead: 1000 } })
  cluster.stop(3)
  cluster.advance(7000)
  requested(cluster, 1, { kind: 'remove-broker', nodeId: 3 })
  cluster.advance(2000)
  return cluster
}

t.test('a removed broker waits until it is admitted, also after a restart and a change of the controller', async t => {
  const cluster = withRemovedBroker()
  cluster.stop(2)
  cluster.restart(2)
  cluster.elect(2)
  cluster.restart(3)
  t.match(admit(cluster, { validateOnly: true }), { errorCode: 0, nodeId: 3 })
  cluster.advance(25_000)
  t.equal(brokerOf(cluster, 3), undefined)
  t.equal(cluster.node(3).image, undefined, 'it serves no clients')
  t.same(cluster.node(3).notes.filter(note => note.includes('removed')), [`waits: ${removal}`])
  t.match(join(cluster, 3, { name: 'renamed' }), { errorCode: ErrorCode.BROKER_ID_NOT_REGISTERED })
  t.match(admit(cluster, { name: 'unknown' }), { errorCode: ErrorCode.BROKER_ID_NOT_REGISTERED })
  t.match(admit(cluster, { nodeId: 2 }), { errorCode: ErrorCode.INVALID_REQUEST })

  t.match(admit(cluster), { errorCode: 0, nodeId: 3 })
  cluster.advance(10_000)
  t.match(brokerOf(cluster, 3), { member: 3, fenced: false })
  t.not(cluster.node(3).image, undefined)
  t.match(admit(cluster), { errorCode: 0, nodeId: 3 }, 'a repeated request')
})

t.test('an empty folder takes the place of a removed one, which cannot displace it later', async t => {
  const cluster = withRemovedBroker()
  t.match(join(cluster, 3, { directoryId: 'empty' }), { errorCode: 0, nodeId: 3, member: 4 })
  cluster.advance(7000)
  admit(cluster)
  t.match(join(cluster, 3), {
    errorCode: ErrorCode.BROKER_ID_NOT_REGISTERED,
    errorMessage: /another data folder/
  })
})

t.test('a broker that was removed before the upgrade stays out too', async t => {
  const cluster = withRemovedBroker({ features: { min: 1, max: 13 } })
  for (const id of [1, 2]) {
    cluster.stop(id)
    cluster.node(id).change = {}
    cluster.restart(id)
  }
  cluster.elect(1)
  cluster.advance(3000)
  t.match(join(cluster, 3), { errorMessage: removal })
})

t.test('a running broker asks after a long absence, and stops if it was removed', async t => {
  const cluster = Cluster.ready()
  const absent = cluster.nodes.pop()!
  cluster.advance(8000)
  t.match(requested(cluster, 1, { kind: 'remove-broker', nodeId: 3 }), { errorCode: 0 })
  absent.replica.leader = 0 as MemberId
  cluster.nodes.push(absent)
  cluster.advance(15_000)
  t.ok(absent.notes.includes(`stops: ${removal}`))
  t.equal(brokerOf(cluster, 3), undefined)
})

/** Broker 3 is paused, and another folder takes its place. */
function withPausedBroker (): { cluster: Cluster, paused: BrokerNode, successor: BrokerNode } {
  const cluster = Cluster.ready()
  const paused = cluster.nodes.pop()!
  cluster.advance(8000)
  const change = { directoryId: 'empty', raftHost: 'raft-successor' }
  join(cluster, 3, change)
  const successor = cluster.add(3, 3, 4, change)
  cluster.advance(5000)
  paused.replica.leader = 0 as MemberId
  return { cluster, paused, successor }
}

for (const state of ['runs', 'restarts', 'runs without a controller']) {
  t.test(`a replaced broker that wakes stops, and its successor, which ${state}, keeps its place`, async t => {
    const { cluster, paused, successor } = withPausedBroker()
    successor.up = state !== 'restarts'
    cluster.advance(8000)
    if (state === 'runs without a controller') cluster.depose()
    cluster.nodes.push(paused)
    cluster.advance(5000)
    // This also gives it the metadata that names its successor.
    cluster.elect(1)
    cluster.advance(15_000)
    t.match(paused.notes.filter(note => note.startsWith('stops')), [/was replaced by one with another data folder/])
    t.equal(brokerOf(cluster, 3).member, 4)
  })
}

t.test('a replaced folder that has waited beside its successor takes its place only after a new start', async t => {
  const { cluster, paused, successor } = withPausedBroker()
  cluster.nodes.unshift(paused)
  cluster.restart(3)
  cluster.advance(70_000)
  successor.up = false
  cluster.advance(20_000)
  t.equal(brokerOf(cluster, 3).member, 4)
  t.equal(paused.image, undefined)
  cluster.restart(3)
  cluster.advance(15_000)
  t.match(brokerOf(cluster, 3), { member: 3, fenced: false })
})

/** Broker 3 has run on an empty folder for a while, and is now started on its own folder again. */
function withCorrectedMistake (): Cluster {
  const { cluster, paused, successor } = withPausedBroker()
  cluster.advance(120_000)
  successor.up = false
  cluster.nodes.unshift(paused)
  cluster.restart(3)
  return cluster
}

t.test('a folder returns long after it was replaced by mistake', async t => {
  const cluster = withCorrectedMistake()
  cluster.advance(15_000)
  t.match(brokerOf(cluster, 3), { member: 3, fenced: false })
})

t.test('time without an active controller does not cost a returning folder its place', async t => {
  const cluster = withCorrectedMistake()
  cluster.advance(2000)
  cluster.depose()
  cluster.advance(120_000)
  cluster.elect(1)
  cluster.advance(20_000)
  t.match(brokerOf(cluster, 3), { member: 3, fenced: false })
})

t.test('a deposed controller does not stop a broker, which may have its place back', async t => {
  const { cluster } = withPausedBroker()
  const deposed = cluster.node(1)
  deposed.replica.confirmedRound = 0
  const correlation = deposed.ask({ kind: 'join', body: { ...registration(3), yields: true } })
  cluster.settle()
  cluster.elect(2)
  t.match(deposed.respond(correlation), { errorCode: ErrorCode.NOT_CONTROLLER })
})

t.test('a second process asks for the addresses of a member, through a broker that cannot reach the first', async t => {
  const cluster = Cluster.ready()
  const joinAs = (id: number, incarnation: number, change: object): number =>
    requested(cluster, 2, { kind: 'join', body: { ...registration(id, change), incarnation } }).errorCode
  const [first, second] = [30, 31]
  cluster.node(1).feed({ kind: 'member-status', member: 3, up: true, incarnation: first })
  t.equal(joinAs(3, second, { raftHost: 'staging' }), ErrorCode.NOT_CONTROLLER)
  t.equal(joinAs(1, second, { raftHost: 'staging' }), ErrorCode.NOT_CONTROLLER, "the active controller's own")
  t.equal(joinAs(3, second, {}), ErrorCode.NONE, 'a quick restart changes nothing')
  cluster.node(1).feed({ kind: 'member-status', member: 3, up: false })
  t.equal(joinAs(3, second, { host: 'staging' }), ErrorCode.NOT_CONTROLLER, 'only the address for clients')
  t.equal(joinAs(3, second, { raftHost: 'moved' }), ErrorCode.NONE, 'a move')
  cluster.node(1).feed({ kind: 'member-status', member: 3, up: true, incarnation: second })
  t.equal(joinAs(3, second, { raftHost: 'alias' }), ErrorCode.NONE, 'another name of the same process')
})

t.test('a peer with an outdated address calls a working member a duplicate', async t => {
  const cluster = Cluster.ready()
  const accuse = (): string[] => {
    cluster.node(3).feed({ kind: 'twin-rejected', reason: 'a copy' })
    cluster.settle()
    return cluster.node(3).notes.filter(note => note.startsWith('twin'))
  }
  t.same(accuse(), [])
  for (const id of [1, 2]) cluster.stop(id)
  cluster.advance((unheardBeatsMin + 1) * 1000)
  t.same(accuse(), ['twin: a copy'], 'it stops only if no broker talks to it')
})
