/** Simulated brokers with one topic, on which a test causes faults and reads each broker's view of the cluster. */
import { MetadataCache } from '../../../src/net/gateway/metadata-cache.ts'
import { createTopics } from '../../../src/protocol/apis/create-topics.ts'
import { ClientNetwork } from '../client-network.ts'
import { SimClient } from '../clients/sim-client.ts'
import { fromLoop } from '../microtasks.ts'
import type { Names } from '../names.ts'
import { PeerNetwork } from '../peer-network.ts'
import { SimBroker } from '../sim-broker.ts'
import { World } from '../world.ts'

const topic = 'orders'

export class Stage {
  readonly world: World
  readonly clients: ClientNetwork
  readonly peers: PeerNetwork
  readonly brokers: readonly SimBroker[]
  readonly views = new Map<number, MetadataCache>()
  readonly #client: SimClient

  constructor (seed: number, count: number) {
    const world = this.world = new World(seed)
    const clients = this.clients = new ClientNetwork(world, 1)
    const peers = this.peers = new PeerNetwork(world, { latencyMs: 1, loses: 0, doubles: 0, delays: 0 })
    const founders = Array.from({ length: count }, (_, index) => index + 1)
    this.brokers = founders.map(number =>
      new SimBroker({ number, world, clients, peers, founders, config: {}, diskMs: 1, hasDate: true })
    )
    this.#client = new SimClient({ name: 'admin', world, net: clients, servers: this.brokers, topic })
  }

  /** Returns the active controller, and then the other brokers. */
  start (replicas: number): SimBroker[] {
    for (const broker of this.brokers) broker.start()
    this.wait(5000)
    this.create(topic, replicas)
    this.wait(3000)
    const { controller } = this.views.get(1)!.cluster
    return this.brokers.toSorted((a, b) => Number(b.number === controller) - Number(a.number === controller))
  }

  create (name: string, replicationFactor: number): void {
    const topics = [{ name, numPartitions: 6, replicationFactor }]
    this.#client.call(this.brokers[0]!, createTopics, 7, { topics, timeoutMs: 1000 }, () => {})
  }

  wait (ms: number): void {
    this.world.run(this.world.nowMs + ms)
  }

  /** Cuts the way from `from` to each of `others`, and returns a function that mends them. */
  cut (from: SimBroker, ...others: SimBroker[]): () => void {
    for (const { number } of others) this.peers.cut(from.number, number)
    return () => {
      for (const { number } of others) this.peers.mend(from.number, number)
    }
  }

  /** Returns the causes by broker, as `witness` knows them. */
  unfit (witness: SimBroker): Record<number, string> {
    return Object.fromEntries(this.views.get(witness.number)!.unfitCauses)
  }

  /** Returns the brokers that lead the metadata or a partition, as `witness` knows them; -1 stands for none. */
  leaders (witness: SimBroker): Set<number> {
    const view = this.views.get(witness.number)!
    return new Set([view.cluster.controller, ...view.byName(topic)!.partitions.map(({ leader }) => leader)])
  }

  terms (witness: SimBroker): number[] {
    return this.views.get(witness.number)!.byName(topic)!.partitions.map(({ term }) => term)
  }
}

export async function onStage (
  play: (stage: Stage, ...brokers: SimBroker[]) => void,
  { replicas = 3, brokers = 3, names }: { replicas?: number, brokers?: number, names?: Names } = {}
): Promise<void> {
  await fromLoop(() => {
    const stage = new Stage(Number(process.env.TEST_SEED ?? 1), brokers)
    stage.peers.names = names
    const { replace } = MetadataCache.prototype
    MetadataCache.prototype.replace = function (...images) {
      stage.views.set(stage.world.incarnation!.broker, this)
      return replace.apply(this, images)
    }
    try {
      play(stage, ...stage.start(replicas))
    } finally {
      MetadataCache.prototype.replace = replace
    }
  })
}
