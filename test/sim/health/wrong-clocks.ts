/**
 * Sets the wall clocks of a minority of the brokers, or of all at once, wrong by a month, while {@link Keepsakes}
 * judges what they delete and deliver.
 *
 * ClockAlerts: a broker whose clock the majority contradicts raises an alert within a minute.
 */
import { faultKindOf } from '../nemesis.ts'
import type { SimBroker } from '../sim-broker.ts'
import { Keepsakes } from './keepsakes.ts'
import { type Siege, type Sideline, sleep } from './siege.ts'

export interface WrongClocksShape {
  /** By how much each of the wrong clocks is ahead. */
  readonly errorsMs: readonly number[]
  /** Whether they are wrong when the cluster is founded, from a restart on, or by a jump while the broker runs. */
  readonly begins: 'founding' | 'restart' | 'jump'
  /** How long they stay wrong after the ordinary faults. */
  readonly lastsMs: number
  /** The brief faults, of any broker, that begin with the wrong clocks. */
  readonly faults: readonly string[]
}

export const monthMs = 30 * 86_400_000
/** The brokers believe a jump that all of them have seen after this time, for deliveries. */
const jumpWaitMs = 60_000
const alertMsMax = 60_000
/** Longer than the wait after a jump, and than the interval at which coordinators expire offsets. */
const watchMs = 70_000
const stepMs = 1000
const clientsMs = 8000

export class WrongClocks implements Sideline {
  readonly #siege: Siege
  readonly #shape: WrongClocksShape
  readonly #keepsakes: Keepsakes
  #wrong: readonly SimBroker[] = []

  /** Call it before the brokers start. */
  constructor (siege: Siege, shape: WrongClocksShape) {
    this.#siege = siege
    this.#shape = shape
    this.#keepsakes = new Keepsakes(siege)
    if (shape.begins === 'founding') this.#begin()
  }

  async prepare (): Promise<void> {
    await this.#keepsakes.prepare()
    await this.#keepsakes.add()
  }

  async run (): Promise<void> {
    const siege = this.#siege
    const { world } = siege
    const keepsakes = this.#keepsakes
    const { errorsMs, begins, lastsMs, faults } = this.#shape
    const isShared = errorsMs.length === siege.brokers.length
    // The other clients stop first, because the brokers would refuse timestamps that are a month ahead of them.
    if (isShared) await sleep(siege, clientsMs)
    await keepsakes.add()
    if (begins !== 'founding') this.#begin()
    const beganMs = world.nowMs
    if (lastsMs < Infinity) world.plan(lastsMs, 'clocks-corrected', undefined, () => this.#jump(-1))
    const kinds = faults.map(faultKindOf)
    siege.nemesis.unleash({
      ...siege,
      kinds,
      count: kinds.length,
      withinMs: 8000,
      faultMsMax: 4000,
      lossesMax: Infinity
    })
    if (isShared) {
      keepsakes.excuseLateness()
      // A broker that restarts cannot tell the jump from a long downtime, after which deliveries do not wait.
      const waitMs = faults.length > 0 ? 0 : jumpWaitMs - 2 * stepMs
      if (errorsMs[0]! > 0 && lastsMs > waitMs) {
        world.plan(waitMs, 'jump-believed', undefined, () => (keepsakes.believedMs = errorsMs[0]!))
      }
    } else if (lastsMs >= alertMsMax) world.plan(alertMsMax, 'alerts-checked', undefined, () => this.#checkAlerts())
    const endMs = beganMs + Math.max(watchMs, lastsMs < Infinity ? lastsMs + 15_000 : 0)
    for (let step = 0; world.nowMs < endMs; step++, await sleep(siege, stepMs)) {
      keepsakes.checkReplicas()
      // If all clocks are wrong, nothing can know the true time of what is stored meanwhile.
      if (!isShared && (step < 4 || step % 10 === 0)) await keepsakes.add()
      await keepsakes.collect()
    }
    await keepsakes.checkAll()
  }

  #begin (): void {
    const siege = this.#siege
    const { errorsMs, begins } = this.#shape
    const left = [...siege.brokers]
    this.#wrong = errorsMs.map(() => left.splice(Math.floor(siege.random.next() * left.length), 1)[0]!)
    const down = begins === 'restart' ? this.#wrong : []
    const restarts = down.map(broker => siege.nemesis.strike(siege, faultKindOf('kill'), broker, 1))
    this.#jump(1)
    for (const restart of restarts) restart()
  }

  #jump (sign: number): void {
    for (const [index, { clock, number }] of this.#wrong.entries()) {
      const ms = sign * this.#shape.errorsMs[index]!
      this.#siege.world.note('clock-jump', number, () => `by ${ms / 86_400_000} days`)
      clock.jump(ms)
    }
  }

  #checkAlerts (): void {
    for (const { number } of this.#wrong) {
      if (this.#siege.world.noted('clock-alert', number) > 0) continue
      this.#siege.violate('ClockAlerts', `broker ${number} has raised no alert about its clock`)
    }
  }
}
