/**
 * Operators move, plan, drain, cancel and undo during the endless faults. The errands use the partitions that they
 * move, so CoreServes requires that no move stops a working partition.
 *
 * MovesEnd: when the operators have stopped, every move ends whose target has only working brokers.
 * CancelsEnd: the others end when they are cancelled.
 */
import { groupsTopic, jobsTopic, transactionsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import type { AnyApi, RequestToWrite } from '../../../src/protocol/api.ts'
import { alterPartitionReassignments } from '../../../src/protocol/apis/alter-partition-reassignments.ts'
import { drainBroker } from '../../../src/protocol/apis/drain-broker.ts'
import { metadata } from '../../../src/protocol/apis/metadata.ts'
import { rebalance } from '../../../src/protocol/apis/rebalance.ts'
import type { Caller } from '../clients/caller.ts'
import { connect } from './cluster.ts'
import { noticedMsOf } from './endless-faults.ts'
import { askCore, demand, describe, type Placed, type Siege, type Sideline, sleep, survey } from './siege.ts'

type Subject = Pick<Placed, 'topic' | 'index'>

const subjects: readonly Subject[] = [
  ...[0, 1, 2].map(index => ({ topic: 'errands', index })),
  ...['t1', groupsTopic.name, transactionsTopic.name, jobsTopic.name].map(topic => ({ topic, index: 0 }))
]
const workMs = 12_000
const pauseMs = 400
/** A move waits for a broker that is unfit, which it stays for a minute after an earlier fault has passed. */
const endMsMax = 90_000

export class Operators implements Sideline {
  readonly #siege: Siege
  readonly #caller: Caller
  #noticedMs = Infinity
  /** Only one broker is drained at a time. */
  #drained: number | undefined

  constructor (siege: Siege) {
    this.#siege = siege
    this.#caller = connect(siege, 'operators', '')
  }

  async run (): Promise<void> {
    const siege = this.#siege
    const caller = this.#caller
    const { world, victims } = siege
    const noticeMs = Math.max(0, ...victims.values().map(noticedMsOf))
    this.#noticedMs = world.nowMs + noticeMs
    // Early moves take most replicas off the faulty broker, which leaves few that could come to depend on it.
    if (noticeMs < Infinity && caller.client.pick(true, true, false)) await sleep(siege, noticeMs)
    for (const endMs = world.nowMs + workMs; world.nowMs < endMs; await caller.pause(pauseMs)) await this.#act()
    await this.#undoDrain()
    const moving = async (): Promise<Placed[]> => (await survey(siege, caller)).filter(({ isMoving }) => isMoving)
    const needsVictim = ({ target }: Placed): boolean => target.some(id => this.#faulty.includes(id))
    await demand(siege, 'MovesEnd', endMsMax, async () => describe((await moving()).filter(one => !needsVictim(one))))
    await askCore(siege, caller, rebalance, 0, { cancels: true })
    for (const subject of await moving()) await this.#reassign(subject, null)
    await demand(siege, 'CancelsEnd', endMsMax, async () => {
      const left = await moving()
      const areLate = await Promise.all(left.map(one => this.#hasDroppedVictim(one)))
      return describe(left.filter((_, index) => !areLate[index]))
    })
  }

  /** The brokers to which a move need not end. */
  get #faulty (): number[] {
    return [...this.#siege.victims].filter(([, fault]) => fault !== 'far').map(([{ number }]) => number)
  }

  async #act (): Promise<void> {
    const { client } = this.#caller
    const subject = client.pick(...subjects)
    switch (client.pick('move', 'move', 'move', 'move', 'cancel', 'cancel', 'plan', 'plan', 'unplan', 'drain')) {
      case 'move':
        return await this.#reassign(subject, this.#drawTarget())
      case 'cancel':
        return await this.#reassign(subject, null)
      case 'plan': {
        const moves = [{ topic: subject.topic, partition: subject.index, replicas: this.#drawTarget() }]
        return await this.#send(rebalance, 0, { moves })
      }
      case 'unplan':
        return await this.#send(rebalance, 0, { cancels: true })
      case 'drain':
        if (this.#drained !== undefined) return await this.#undoDrain()
        this.#drained = client.pick(...this.#siege.brokers).number
        return await this.#send(drainBroker, 0, { brokerId: this.#drained, drain: true })
    }
  }

  /**
   * A target may depend on a faulty broker only once the cluster can know of the fault. A move to a broker that works
   * now and then may end while it does, and the partition then rightly fails with it.
   */
  #drawTarget (): number[] {
    const { brokers, core, world } = this.#siege
    const { client } = this.#caller
    const count = world.nowMs < this.#noticedMs ? 3 : client.pick(1, 2, 2, 3)
    const draws = brokers.map(broker => ({
      id: broker.number,
      at: client.random.next() * (core.has(broker) ? 1 : 0.6)
    }))
    return draws.sort((a, b) => a.at - b.at).slice(0, count).map(({ id }) => id)
  }

  async #undoDrain (): Promise<void> {
    if (this.#drained === undefined) return
    await askCore(this.#siege, this.#caller, drainBroker, 0, { brokerId: this.#drained, drain: false })
    this.#siege.world.note('undrained', this.#drained, () => '')
    this.#drained = undefined
  }

  /** A cancellation that comes after the group has dropped a faulty broker becomes a move to that broker. */
  async #hasDroppedVictim ({ topic, index, target }: Placed): Promise<boolean> {
    const { topics } = await askCore(this.#siege, this.#caller, metadata, 12, { topics: [{ name: topic }] })
    const group = this.#siege.watch.groupIn(`${topics[0]!.topicId}-${index}`)!
    const voters: readonly number[] = group.newestConfiguration()!.configuration.voters
    return target.some(id => (this.#faulty.includes(id) || this.#siege.farEnds.has(id)) && !voters.includes(id))
  }

  async #reassign ({ topic, index }: Subject, replicas: number[] | null): Promise<void> {
    const topics = [{ name: topic, partitions: [{ index, replicas }] }]
    await this.#send(alterPartitionReassignments, 1, { timeoutMs: 2000, topics })
  }

  /** The controller may refuse a request, for example a drain that leaves too few brokers. */
  async #send<A extends AnyApi> (api: A, version: number, request: RequestToWrite<A>): Promise<void> {
    const response = await askCore(this.#siege, this.#caller, api, version, request, true)
    this.#siege.world.note('operator', 0, () => `${api.name} ${JSON.stringify(request)}: ${JSON.stringify(response)}`)
  }
}
