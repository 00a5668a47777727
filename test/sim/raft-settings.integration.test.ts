/** What the settings of replication change, seen on three brokers in virtual time and without faults. */
import t from 'tap'
import type { BrokerConfig } from '../../src/config/config.ts'
import { createTopics } from '../../src/protocol/apis/create-topics.ts'
import type { RaftMessage } from '../../src/replication/raft/messages.ts'
import { Replica } from '../../src/replication/replica/replica.ts'
import { SimClient } from './clients/sim-client.ts'
import { ClientNetwork } from './client-network.ts'
import { fromLoop } from './microtasks.ts'
import { PeerNetwork } from './peer-network.ts'
import { SimBroker } from './sim-broker.ts'
import { World } from './world.ts'

const numbers = [1, 2, 3]
const startMsMax = 120_000
const checkIntervalMs = 10_000

class Cluster {
  readonly world = new World(1)
  readonly clients = new ClientNetwork(this.world, 1)
  readonly peers = new PeerNetwork(this.world, { latencyMs: 1, loses: 0, doubles: 0, delays: 0 })
  readonly brokers: readonly SimBroker[]
  /** Of the metadata group, by broker. */
  readonly replicas = new Map<number, Replica>()
  readonly received: RaftMessage[] = []
  /** Whether the brokers lose all Raft messages from and to this one. Its beats still arrive. */
  muted: number | undefined
  /** Stops noting what replicas receive. */
  readonly end: () => void

  constructor (config: Partial<BrokerConfig>) {
    const { receive } = Replica.prototype
    const cluster = this
    Replica.prototype.receive = function (message, out) {
      const { broker } = cluster.world.incarnation!
      cluster.replicas.set(broker, this)
      if (message.kind === 'raft-in' && [broker, message.message.from].includes(cluster.muted!)) return 'none'
      if (message.kind === 'raft-in') cluster.received.push(message.message)
      return receive.call(this, message, out)
    }
    this.end = () => {
      Replica.prototype.receive = receive
    }
    this.brokers = numbers.map(number => new SimBroker({
      number,
      world: this.world,
      clients: this.clients,
      peers: this.peers,
      founders: numbers,
      config,
      diskMs: 1,
      hasDate: true
    }))
  }

  /** Starts all, and lets time pass until they serve clients. */
  start (): this {
    for (const broker of this.brokers) broker.start()
    this.world.run(startMsMax, () => this.brokers.every(({ accept }) => accept !== undefined))
    return this
  }

  get leader (): number {
    return [...this.replicas].find(([, { role }]) => role === 'leader')![0]
  }

  /** Cuts the leader off, and returns how long it goes on to lead; Infinity: as long as the test looks. */
  leadsAlone (): number {
    const { world, peers, leader } = this
    for (const other of numbers) {
      if (other === leader) continue
      peers.cut(leader, other)
      peers.cut(other, leader)
    }
    const since = world.nowMs
    const leads = (): boolean => this.replicas.get(leader)!.role === 'leader'
    world.run(since + checkIntervalMs, () => !leads())
    return leads() ? Infinity : world.nowMs - since
  }

  /** Mutes the leader while its followers are awake, and returns whether all members stay in their roles. */
  keepsMutedLeader (mutedMs: number): boolean {
    const { world, clients, brokers, received } = this
    world.run(world.nowMs + checkIntervalMs)
    const { leader } = this
    const server = brokers[leader - 1]!
    received.length = 0
    new SimClient({ name: 'client', world, net: clients, servers: [server], topic: '' })
      .call(server, createTopics, 7, { topics: [{ name: 'a', numPartitions: 1, replicationFactor: 1 }] }, () => {})
    world.run(world.nowMs + checkIntervalMs, () => received.filter(({ from }) => from === leader).length === 2)
    this.muted = leader
    const hasChanged = (): boolean =>
      numbers.some(number => this.replicas.get(number)!.role !== (number === leader ? 'leader' : 'follower'))
    world.run(world.nowMs + mutedMs, hasChanged)
    return !hasChanged()
  }

  /** Returns the size of the largest message that a broker gets which was away while there were changes. */
  catchesUp (): number {
    const { world, clients, brokers, leader } = this
    const server = brokers[leader - 1]!
    const away = brokers.find(({ number }) => number !== leader)!
    away.kill()
    const client = new SimClient({ name: 'client', world, net: clients, servers: [server], topic: '' })
    let responses = 0
    for (let i = 0; i < 30; i++) {
      client.call(server, createTopics, 7, {
        topics: [{ name: `topic-${i}`, numPartitions: 10, replicationFactor: 1 }],
        timeoutMs: 1
      }, () => responses++)
    }
    world.run(world.nowMs + checkIntervalMs, () => responses === 30)
    this.received.length = 0
    away.start()
    world.run(world.nowMs + checkIntervalMs)
    return Math.max(
      ...this.received.map(message =>
        message.kind === 'append-entries' ? message.batches.reduce((sum, { length }) => sum + length, 0) : 0
      )
    )
  }
}

const run = async <T>(config: Partial<BrokerConfig>, check: (cluster: Cluster) => T): Promise<T> =>
  await fromLoop(() => {
    const cluster = new Cluster(config)
    try {
      return check(cluster.start())
    } finally {
      cluster.end()
    }
  })

t.test('replication', async t => {
  const startMs = async (config: Partial<BrokerConfig>): Promise<number> =>
    await run(config, ({ world }) => world.nowMs)
  t.ok(await startMs({ raftRttMs: 200 }) > await startMs({}), 'with longer ticks the first election takes longer')
  t.ok(
    await startMs({ raftHeartbeatRtt: 5 }) > await startMs({}),
    'a follower learns with the next heartbeat what is committed'
  )
  const alone = async (config: Partial<BrokerConfig>): Promise<number> =>
    await run(config, cluster => cluster.leadsAlone())
  const defaultValue = await alone({})
  t.ok(defaultValue < Infinity, 'a leader without a majority steps down')
  t.ok(await alone({ raftElectionRtt: 40 }) > defaultValue, 'later with a longer election timeout')
  t.equal(await alone({ raftCheckQuorum: false }), Infinity)
  t.ok(
    await run({ performanceMaxBatchBytes: 1024 }, cluster => cluster.catchesUp()) <= 1024,
    'messages to a follower are small'
  )
  t.ok(await run({}, cluster => cluster.catchesUp()) > 1024, 'and larger by default')
})

t.test('followers wait the election timeout for a silent leader', async t => {
  const waitedMs = await run({ raftElectionRtt: 400 }, ({ world, peers, leader, replicas }) => {
    world.run(world.nowMs + checkIntervalMs)
    const others = numbers.filter(number => number !== leader)
    for (const other of others) peers.cut(leader, other)
    const since = world.nowMs
    world.run(since + startMsMax, () => others.some(other => replicas.get(other)!.role === 'leader'))
    return world.nowMs - since
  })
  t.ok(waitedMs > 19_000 && waitedMs < 45_000, `${waitedMs} ms of virtual time`)
})

t.test('the controller stays while its Raft messages are late and its beats are not, up to the backstop', async t => {
  t.ok(await run({}, cluster => cluster.keepsMutedLeader(3000)))
  t.notOk(await run({}, cluster => cluster.keepsMutedLeader(6000)))
})

t.test('a session that is shorter than a second does not end while its broker runs', async t => {
  const entries = await run({ brokerSessionMs: 500 }, ({ world, leader, replicas }) => {
    world.run(world.nowMs + checkIntervalMs)
    const { log } = replicas.get(leader)!
    const before = log.logEndOffset
    world.run(world.nowMs + checkIntervalMs)
    return log.logEndOffset - before
  })
  t.equal(entries, 0, 'no broker is fenced or unfenced')
})
