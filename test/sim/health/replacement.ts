/**
 * Two brokers join three founders, and a rebalance moves partitions to the faulty one. Then a
 * founder loses its disk, and another may be drained.
 *
 * RepairsEnd: the partitions that do not wait for the faulty broker become whole, and leave the drained one. So do
 * those of the rebalance, once it is cancelled.
 *
 * The invariants know a member by its broker's number, so a further simulated broker, with the founder's name and an
 * empty disk, takes the founder's place.
 */
import { clusterStatus } from '../../../src/protocol/apis/cluster-status.ts'
import { drainBroker } from '../../../src/protocol/apis/drain-broker.ts'
import { rebalance } from '../../../src/protocol/apis/rebalance.ts'
import type { Caller } from '../clients/caller.ts'
import { faultKindOf } from '../nemesis.ts'
import { connect, createTopic } from './cluster.ts'
import { askCore, demand, describe, isWhole, type Siege, type Sideline, sleep, survey } from './siege.ts'

export interface ReplacementShape {
  /** The number of moves in the rebalance. */
  readonly moves: number
  /** With a drain, the cluster has six simulated brokers instead of five. */
  readonly drains: boolean
}

export const founderCount = 3
/** More than may run at once. */
export const manyMoves = 101
const topic = 'ballast'
const repairMsMax = 45_000

export class Replacement implements Sideline {
  readonly #siege: Siege
  readonly #shape: ReplacementShape
  readonly #caller: Caller

  constructor (siege: Siege, shape: ReplacementShape) {
    this.#siege = siege
    this.#shape = shape
    this.#caller = connect(siege, 'replacement', topic)
  }

  async prepare (): Promise<void> {
    const siege = this.#siege
    await createTopic(siege, this.#caller, this.#shape.moves)
    for (const broker of siege.brokers.slice(founderCount, -1)) {
      broker.start()
      await demand(siege, 'Liveness', repairMsMax, async () => {
        const { brokers } = await askCore(siege, this.#caller, clusterStatus, 0, {})
        return brokers[broker.number - 1]?.fenced === false ? undefined : `broker ${broker.number} has not joined`
      })
      siege.core.add(broker)
    }
  }

  async run (): Promise<void> {
    const siege = this.#siege
    const caller = this.#caller
    const { moves: length, drains } = this.#shape
    const faulty = founderCount + 1
    const founders = [1, 2, 3]
    const moves = Array.from({ length }, (_, partition) => {
      return { topic, partition, replicas: founders.with(caller.client.below(founderCount), faulty) }
    })
    await askCore(siege, caller, rebalance, 0, { moves }, true)
    await sleep(siege, 1500 + caller.client.below(3000))
    const lost = caller.client.pick(...founders)
    this.#replace(lost)
    const drained = drains ? caller.client.pick(...founders.filter(number => number !== lost)) : undefined
    await demand(siege, 'Liveness', repairMsMax, async () => {
      const { brokers } = await askCore(siege, caller, clusterStatus, 0, {})
      const { memberId, fenced } = brokers.find(({ nodeId }) => nodeId === lost)!
      return memberId === lost || fenced ? `broker ${lost} has not returned` : undefined
    })
    if (drained !== undefined) await askCore(siege, caller, drainBroker, 0, { brokerId: drained, drain: true })
    const awaitRepair = (isJudged: (name: string) => boolean) =>
      demand(siege, 'RepairsEnd', repairMsMax, async () => {
        const judged = (await survey(siege, caller)).filter(one => isJudged(one.topic) && !one.target.includes(faulty))
        return describe(judged.filter(one => !isWhole(one) || one.target.includes(drained ?? 0)))
      })
    await awaitRepair(name => name !== topic)
    await askCore(siege, caller, rebalance, 0, { cancels: true })
    await awaitRepair(() => true)
  }

  #replace (number: number): void {
    const siege = this.#siege
    const [lost, successor] = [siege.brokers[number - 1]!, siege.brokers.at(-1)!]
    siege.nemesis.strike(siege, faultKindOf('crash'), lost, 1)
    siege.core.delete(lost)
    successor.configure({ nodeId: `b${number}` })
    successor.start()
  }
}
