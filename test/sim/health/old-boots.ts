/**
 * Boots one, two or all machines with an old date, and sets their clocks one by one, while {@link Keepsakes} judges
 * what they delete and deliver. If all boot, the power was off for longer than any retention or delay.
 */
import { beginningMs } from '../broker-clock.ts'
import { faultKindOf } from '../nemesis.ts'
import type { SimBroker } from '../sim-broker.ts'
import { Keepsakes } from './keepsakes.ts'
import { type Siege, type Sideline, sleep } from './siege.ts'
import { monthMs } from './wrong-clocks.ts'

const stepMs = 2000
/** The other clients have stopped after this time. */
const clientsMs = 8000
const unsetMs = 20_000
/** Longer than the wait of deliveries and the interval at which coordinators expire offsets together. */
const watchMs = 130_000

export class OldBoots implements Sideline {
  readonly #siege: Siege
  readonly #keepsakes: Keepsakes

  constructor (siege: Siege) {
    this.#siege = siege
    this.#keepsakes = new Keepsakes(siege)
  }

  async prepare (): Promise<void> {
    // The clients keep the true date. A broker that believes the old one must take their delays, to end them early.
    await this.#keepsakes.prepare({ 'message.timestamp.after.max.ms': 2 * beginningMs })
  }

  async run (): Promise<void> {
    const { world, brokers } = this.#siege
    const random = world.random('old-boots')
    const pick = <T>(...items: T[]): T => items[Math.floor(random.next() * items.length)]!
    const left = [...brokers]
    const booting = Array.from({ length: pick(1, 2, 3, 3, 3) }, () => left.splice(pick(...left.keys()), 1)[0]!)
    const behindMs = pick(beginningMs, 3 * monthMs)
    // The world's time does not pass in the power cut, so the machines learn of it only with the true date.
    const cutMs = left.length === 0 ? pick(0, monthMs, monthMs) : 0
    await sleep(this.#siege, clientsMs)
    if (cutMs === 0) await this.#keepsakes.add()
    this.#boot(booting, -behindMs)
    await this.#watch(unsetMs / 2)
    this.#boot(booting.slice(0, pick(0, 1, 3)), 0)
    await this.#watch(unsetMs / 2)
    for (const { clock, number } of booting) {
      world.note('clock-set', number, () => `after a power cut of ${cutMs} ms`)
      clock.jump(behindMs + cutMs)
      await this.#watch(pick(0, stepMs))
    }
    await this.#watch(watchMs)
    await this.#keepsakes.checkAll()
  }

  #boot (brokers: readonly SimBroker[], jumpMs: number): void {
    const siege = this.#siege
    const restarts = brokers.map(broker => siege.nemesis.strike(siege, faultKindOf('kill'), broker, 1))
    for (const { clock } of brokers) clock.jump(jumpMs)
    for (const restart of restarts) restart()
  }

  async #watch (ms: number): Promise<void> {
    const { world } = this.#siege
    if (ms > 0) await this.#keepsakes.add()
    for (const endMs = world.nowMs + ms; world.nowMs < endMs; await sleep(this.#siege, stepMs)) {
      this.#keepsakes.checkReplicas()
      await this.#keepsakes.collect()
    }
  }
}
