/** Real brokers in the simulator's world, without faults. A start and a restore cost milliseconds there. */
import type { Store } from '../../../src/storage/objects/store.ts'
import type { BrokerConfig } from '../../../src/config/config.ts'
import { ClientNetwork } from '../../sim/client-network.ts'
import { Caller } from '../../sim/clients/caller.ts'
import { SimClient } from '../../sim/clients/sim-client.ts'
import { PeerNetwork } from '../../sim/peer-network.ts'
import { SimBroker } from '../../sim/sim-broker.ts'
import type { World } from '../../sim/world.ts'

const stepMsMax = 60_000

export class Cluster {
  readonly world: World
  readonly brokers: readonly SimBroker[]
  readonly #clients: ClientNetwork
  readonly #callers = new Map<string, Caller>()

  constructor (world: World, size: number, config: Partial<BrokerConfig>, store: Store) {
    this.world = world
    const clients = this.#clients = new ClientNetwork(world, 0.1)
    const peers = new PeerNetwork(world, { latencyMs: 0.1, loses: 0, doubles: 0, delays: 0 })
    const numbers = Array.from({ length: size }, (_, index) => index + 1)
    this.brokers = numbers.map(number => new SimBroker({
      number,
      world,
      clients,
      peers,
      founders: size === 1 ? [] : numbers,
      config: { performanceWriteCacheBytes: 1 << 20, performanceReadCacheBytes: 1 << 20, ...config },
      diskMs: 0.1,
      hasDate: true,
      openStore: () => store
    }))
  }

  start (brokers = this.brokers): void {
    for (const broker of brokers) broker.start()
    this.world.await('the brokers serve', stepMsMax, () => brokers.every(({ accept }) => accept !== undefined))
  }

  /** @param name  also names the caller's group and transactional id */
  caller (topic: string, name = topic): Caller {
    if (!this.#callers.has(name)) {
      const client = new SimClient({ name, world: this.world, net: this.#clients, servers: this.brokers, topic })
      this.#callers.set(name, new Caller(client, name))
    }
    return this.#callers.get(name)!
  }

  /** Lets time pass until the work is done. */
  complete<Result> (what: string, work: () => Promise<Result>): Result {
    let result!: Result
    this.world.complete(what, stepMsMax, async () => {
      result = await work()
    })
    return result
  }

  pass (ms: number): void {
    this.world.run(this.world.nowMs + ms)
  }
}
