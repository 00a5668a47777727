/**
 * What the partitions of one thread share in order to linger: the speed of each broker, by which they all
 * choose the same followers, and the timer that releases all their held batches together.
 */
import type { Clock } from '../../../base/clock.ts'
import type { MemberId } from '../../../base/ids.ts'
import { nextTick } from '../../../runtime/actors/timers.ts'
import type { LinkCreditOptions } from '../catch-up/link-credit.ts'
import { BrokerSpeed, lingerTuning } from './broker-speed.ts'

/** A partition that holds batches back. */
export interface Holder {
  /** When its oldest open commit is late; Infinity if it has none. */
  readonly lateAt: number
  /** When its batches must leave at the latest, if that is sooner than usual; otherwise Infinity. */
  readonly dueAt: number
  release(): void
}

export class ThreadLinger {
  readonly clock: Clock
  readonly #every: LinkCreditOptions['every']
  readonly #speeds = new Map<MemberId, BrokerSpeed>()
  #holders = new Set<Holder>()
  #releaseAt = Infinity
  #armedFor = Infinity
  #disarm: (() => void) | undefined

  constructor (clock: Clock, every: LinkCreditOptions['every']) {
    this.clock = clock
    this.#every = every
  }

  /** At first each broker prefers the one with the next higher id, which spreads the work evenly. */
  speedOf (member: MemberId, self: MemberId): BrokerSpeed {
    let speed = this.#speeds.get(member)
    if (speed === undefined) this.#speeds.set(member, speed = new BrokerSpeed((member - self) >>> 0))
    return speed
  }

  /** Has the holder released within {@link lingerTuning.waitMsMax}, or when any holder's commit is late. */
  hold (holder: Holder, now: number): void {
    if (this.#holders.size === 0) {
      // Leaders tick at multiples of their period. They then have the acknowledgements already, and can sleep.
      const leadMs = lingerTuning.waitMsMax / 10
      this.#releaseAt = nextTick(now + leadMs, lingerTuning.waitMsMax) - leadMs
    }
    this.#holders.add(holder)
    this.#arm(Math.min(holder.lateAt, holder.dueAt, this.#releaseAt), now)
  }

  readonly releaseAll = (): void => {
    if (this.#holders.size === 0) return
    const holders = this.#holders
    this.#holders = new Set()
    this.#stopTimer()
    for (const holder of holders) holder.release()
  }

  /** The timer is not cancelled at each commit, so it usually finds nothing late. */
  readonly #check = (): void => {
    const now = this.clock.monotonicMs()
    let dueAt = this.#releaseAt
    for (const holder of this.#holders) dueAt = Math.min(dueAt, holder.lateAt, holder.dueAt)
    this.#stopTimer()
    if (dueAt <= now) this.releaseAll()
    else this.#arm(dueAt, now)
  }

  #arm (at: number, now: number): void {
    if (at >= this.#armedFor) return
    this.#stopTimer()
    this.#armedFor = at
    this.#disarm = this.#every(Math.max(1, Math.ceil(at - now)), this.#check)
  }

  #stopTimer (): void {
    this.#disarm?.()
    this.#disarm = undefined
    this.#armedFor = Infinity
  }
}
