/** What the clients of a run with the new group protocols have in common: the cluster, its logs, and the counts. */
import { groupsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import { alterPartitionReassignments } from '../../../src/protocol/apis/alter-partition-reassignments.ts'
import { createPartitions } from '../../../src/protocol/apis/create-partitions.ts'
import { electLeaders } from '../../../src/protocol/apis/elect-leaders.ts'
import { incrementalAlterConfigs } from '../../../src/protocol/apis/incremental-alter-configs.ts'
import type { Server } from '../client-network.ts'
import { Caller, outputTopic } from '../clients/caller.ts'
import { SimClient } from '../clients/sim-client.ts'
import type { Battlefield } from '../faults/fault-kind.ts'
import type { GroupView } from '../group-view.ts'
import { faultKindOf, type Nemesis } from '../nemesis.ts'
import type { SimBroker } from '../sim-broker.ts'
import type { Shape } from '../swarm.ts'
import type { Watch } from '../watch.ts'
import type { World } from '../world.ts'
import type { GroupProtocolsShape } from './group-shape.ts'

export const sessionMs = 2000
export const heartbeatMs = 500
/** A broker's clock may run 10 % fast, so a client relies only on this share of a lock or session. */
export const reliableShare = 0.9
/** The longest time that anything may take after the last fault. */
export const progressMsMax = 40_000
const pollMs = 20
const groupResource = 32

type Settings = Readonly<Record<string, string | number>>

export async function configureGroup (group: Caller, settings: Settings): Promise<void> {
  const configs = Object.entries(settings).map(([name, value]) => ({ name, configOperation: 0, value: `${value}` }))
  const resources = [{ resourceType: groupResource, resourceName: group.name, configs }]
  await group.insist('any', incrementalAlterConfigs, 1, { resources, validateOnly: false })
}

export class Stage {
  readonly world: World
  readonly brokers: readonly SimBroker[]
  readonly shape: Shape
  readonly load: GroupProtocolsShape
  readonly watch: Watch
  readonly nemesis: Nemesis
  readonly admin: Caller
  readonly counts = new Map<string, number>()
  partitions: number[]
  /** Whether the faults have ended. Clients then stop making mistakes. */
  isCalm = false
  /** The keys whose work always fails, even after the faults. */
  readonly brokenKeys: Set<string | undefined>
  readonly #field: Battlefield
  readonly #groups: Caller
  #serial = 0

  constructor (field: Battlefield, shape: Shape, watch: Watch, nemesis: Nemesis) {
    this.#field = field
    this.world = field.world
    this.brokers = field.brokers
    this.shape = shape
    this.load = shape.groupProtocols!
    this.brokenKeys = new Set(Array.from({ length: this.load.share?.brokenKeys ?? 0 }, (_, index) => `k${index}`))
    this.watch = watch
    this.nemesis = nemesis
    this.partitions = [...Array(shape.partitions).keys()]
    this.admin = this.connect('admin')
    this.#groups = this.connect('admin', '', groupsTopic.name)
  }

  get topicId (): string {
    return this.admin.client.topicId
  }

  /** Returns a client with a unique name. @param id  its group or transactional id */
  connect (role: string, id = role, topic = outputTopic): Caller {
    const { world, clients: net, brokers: servers } = this.#field
    return new Caller(new SimClient({ name: `${role}-${this.unique()}`, world, net, servers, topic }), id)
  }

  unique (): number {
    return this.#serial++
  }

  count (name: string, more = 1): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + more)
  }

  /** Returns true with this probability while faults last, and false afterwards. */
  mishap (share: number): boolean {
    return !this.isCalm && this.admin.client.random.next() < share
  }

  /** Returns the response, or undefined if the client loses it. */
  mayLose<T> (response: T): T | undefined {
    return this.mishap(this.load.lostShare) ? undefined : response
  }

  /** Sometimes holds up the caller's next request in the network, so that later ones overtake it. */
  mayDelay ({ client }: Caller, server: Server | undefined): void {
    if (server !== undefined && this.mishap(this.load.lostShare / 2)) client.holdUp(server, client.below(3000))
  }

  async sleep (ms: number): Promise<void> {
    await new Promise<void>(resolve => this.admin.client.later(ms, resolve))
  }

  /** The run's own deadlines bound the wait. */
  async until (holds: () => boolean): Promise<void> {
    while (!holds()) await this.sleep(pollMs)
  }

  logOf (partition: number): GroupView | undefined {
    return this.watch.groupIn(`${this.topicId}-${partition}`)
  }

  /** The leader of the first partition's newest term. */
  get leader (): SimBroker {
    return this.leaderOf(this.logOf(0))
  }

  /** The newest coordinator of all groups. */
  get coordinator (): SimBroker {
    return this.leaderOf(this.coordinatorLog)
  }

  get coordinatorLog (): GroupView | undefined {
    return this.watch.groupIn(`${this.#groups.client.topicId}-0`)
  }

  /** Begins a fault, and returns the function that ends it. */
  strike (fault: string, broker: SimBroker, peer?: SimBroker): () => void {
    return this.nemesis.strike({ ...this.#field, peer: peer?.number }, faultKindOf(fault), broker, 1)
  }

  /** Makes a broker the leader of the first partition, which must have a replica on every founder. */
  async handOver (broker: SimBroker, nodeId = broker.number, attemptsMax = Infinity): Promise<void> {
    const replicas = [...new Set([nodeId, ...this.brokers.slice(0, this.shape.founders).map(({ number }) => number)])]
    const move = { timeoutMs: 1000, topics: [{ name: outputTopic, partitions: [{ index: 0, replicas }] }] }
    const election = { timeoutMs: 1000, electionType: 0, topics: [{ name: outputTopic, partitions: [0] }] }
    await this.admin.insist('any', alterPartitionReassignments, 1, move)
    for (let left = attemptsMax; left > 0 && this.leader !== broker; left--) {
      await this.admin.attempt('any', electLeaders, 2, election)
    }
  }

  /** Like {@link handOver}, but the broker may decline. */
  async offerLead (broker: SimBroker): Promise<void> {
    await this.handOver(broker, broker.number, 1)
  }

  async configure (group: Caller, settings: Settings): Promise<void> {
    await configureGroup(group, settings)
    while (this.#groups.client.topicId === '') await this.#groups.refresh()
  }

  async addPartition (): Promise<void> {
    const { admin, partitions: { length } } = this
    const topics = [{ name: outputTopic, count: length + 1, assignments: null }]
    while (this.logOf(length) === undefined) {
      await admin.attempt('any', createPartitions, 3, { topics, timeoutMs: 1000, validateOnly: false })
    }
    this.partitions = [...this.partitions, length]
    this.count('added-partitions')
  }

  leaderOf (log: GroupView | undefined): SimBroker {
    return this.brokers[(log?.leaders.get(Math.max(...log.leaders.keys())) ?? 1) - 1]!
  }
}
