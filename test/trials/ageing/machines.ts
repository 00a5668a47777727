/**
 * The brokers of the ageing test, in the simulator's virtual time and without faults. Each method returns when it is
 * done.
 */
import type { BrokerConfig } from '../../../src/config/config.ts'
import { ClientNetwork } from '../../sim/client-network.ts'
import { PeerNetwork } from '../../sim/peer-network.ts'
import { SimBroker } from '../../sim/sim-broker.ts'
import { World } from '../../sim/world.ts'

const waitMsMax = 120_000
/** Enough for a broker to accept a new date, which takes a minute here, and then to apply retention and expiry. */
const settleMs = 130_000

export interface StartCost {
  /** Virtual time until the broker listens. */
  readonly ms: number
  /** Disk work of the start and of the quiet seconds after it, in which partitions load their state. */
  readonly operations: number
  readonly bytesRead: number
}

export class Machines {
  readonly world: World
  readonly network: ClientNetwork
  readonly peers: PeerNetwork
  readonly brokers: readonly SimBroker[]

  constructor (count: number, config: Partial<BrokerConfig>, diskMs = 0.1) {
    const world = this.world = new World(1)
    const clients = this.network = new ClientNetwork(world, 0.2)
    const peers = this.peers = new PeerNetwork(world, { latencyMs: 0.2, loses: 0, doubles: 0, delays: 0 })
    const numbers = Array.from({ length: count }, (_, i) => i + 1)
    const founders = count === 1 ? [] : numbers
    this.brokers = numbers.map(number => {
      return new SimBroker({
        number,
        world,
        clients,
        peers,
        founders,
        config: { logClockJumpWaitMs: 0, ...config },
        diskMs,
        hasDate: true
      })
    })
    for (const broker of this.brokers) broker.start()
    this.until('the brokers listen', () => this.brokers.every(({ accept }) => accept !== undefined))
    this.run(10_000)
  }

  get wallMs (): number {
    return this.brokers[0]!.clock.wallMs()
  }

  run (ms: number): void {
    this.world.run(this.world.nowMs + ms)
  }

  until (what: string, isTrue: () => boolean): void {
    if (!isTrue()) this.world.run(this.world.nowMs + waitMsMax, isTrue)
    if (!isTrue()) throw new Error(`waited in vain until ${what}`)
  }

  /** Moves the date of all machines ahead, and runs the brokers until they have acted on it. */
  skip (ms: number): void {
    for (const { clock } of this.brokers) clock.jump(ms - settleMs)
    this.run(settleMs)
  }

  /** Restarts the brokers one after the other. Returns the highest costs. */
  restart (signal: 'SIGTERM' | 'SIGKILL'): StartCost {
    const costs = this.brokers.map(broker => {
      if (signal === 'SIGKILL') broker.kill()
      else broker.stop(() => {})
      this.until('the broker has stopped', () => !broker.runs)
      const startMs = this.world.nowMs
      broker.start()
      this.until('the broker listens', () => broker.accept !== undefined)
      const ms = this.world.nowMs - startMs
      this.run(5000)
      const { counts, bytesRead } = broker.disk
      return { ms, bytesRead, operations: counts.values().reduce((sum, count) => sum + count, 0) }
    })
    const highest = (name: keyof StartCost): number => Math.max(...costs.map(cost => cost[name]))
    return { ms: highest('ms'), operations: highest('operations'), bytesRead: highest('bytesRead') }
  }
}
