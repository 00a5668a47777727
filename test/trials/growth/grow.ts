/** Grows a load until the broker delays or refuses it, and then asks for ten times as much. */
import { setTimeout as sleep } from 'node:timers/promises'
import { type Refusal, type Stage, times } from './stage.ts'

/** Asks for one more step of a load. Steps are numbered from 0. */
export type Ask = (step: number) => Promise<Refusal>

export interface Load {
  readonly unit: string
  /** The units in one step, and the steps that are asked for at once. */
  readonly size?: number
  readonly width: number
  /** Bounds a load that holds sockets, whose number and buffers the kernel limits for the whole machine. */
  readonly stepsMax?: number
  readonly isSecured?: boolean
  readonly prepare: (stage: Stage) => Promise<Ask>
}

export interface Bounds {
  /** The CPU time for the load. At least a quarter as much is allowed after the first refusal. */
  readonly seconds: number
  /** The part of `width` and `stepsMax` that the load may use. */
  readonly share?: number
  /** Lets the load exceed `seconds` until it is refused. */
  readonly fills?: boolean
}

/** A load counts as delayed if none of its steps ends for so long. */
const patienceMs = 5000
/** Some refusals change after ten seconds. */
const excessMsMax = 15_000
const growthMsMax = 1_800_000
const waitingWavesMax = 30

export class Growth {
  readonly load: Load
  /** These count steps. */
  asked = 0
  refused = 0
  readonly acceptedSteps: number[] = []
  /** The first refusal of the latest run, and the steps that were accepted before it. */
  limit: { readonly refusal: string, readonly accepted: number } | undefined
  readonly #stage: Stage
  readonly #ask: Ask
  #width = 0
  #wasDelayed = false
  #end = ''

  constructor (stage: Stage, load: Load, ask: Ask) {
    this.#stage = stage
    this.load = load
    this.#ask = ask
  }

  get accepted (): number {
    return this.acceptedSteps.length
  }

  get waiting (): number {
    return this.asked - this.accepted - this.refused
  }

  async step (): Promise<Refusal> {
    const step = this.asked++
    const refusal = await this.#ask(step).catch((error: Error) => error.message)
    if (refusal === undefined) this.acceptedSteps.push(step)
    else {
      this.refused++
      this.limit ??= { refusal, accepted: this.accepted }
    }
    return refusal
  }

  async run ({ seconds, share = 1, fills = false }: Bounds): Promise<void> {
    const stepsMax = Math.ceil(share * (this.load.stepsMax ?? Infinity))
    const endSeconds = this.#stage.cpuSeconds + seconds
    this.#width = Math.ceil(share * this.load.width)
    this.limit = undefined
    this.#end = await this.#askUntil(stepsMax, fills ? Infinity : seconds, growthMsMax, true)
    if (this.#end === 'pressure') {
      const tenfold = 10 * this.asked
      const left = Math.max(seconds / 4, endSeconds - this.#stage.cpuSeconds)
      this.#end = await this.#askUntil(Math.min(tenfold, stepsMax), left, excessMsMax, false)
      if (this.asked === tenfold) this.#end = 'ten times as much'
    }
    // The broker may not yet have read what the sockets have taken.
    if (this.load.stepsMax !== undefined) await sleep(2000)
  }

  /** Returns what has ended it. */
  async #askUntil (steps: number, seconds: number, withinMs: number, isPatient: boolean): Promise<string> {
    const [stage, width] = [this.#stage, this.#width]
    const [endSeconds, endMs] = [stage.cpuSeconds + seconds, performance.now() + withinMs]
    while (stage.isAlive) {
      if (this.asked >= steps) return "the trial's bound on the count"
      if (stage.cpuSeconds > endSeconds || performance.now() > endMs) return "the trial's bound on the time"
      const count = Math.min(width, steps - this.asked, waitingWavesMax * width - this.waiting)
      const wave = count === 0 ? sleep(100) : Promise.all(times(count, async () => await this.step()))
      for (let before = Infinity; this.waiting > 0 && this.waiting < before;) {
        before = isPatient ? this.waiting : 0
        // The first step may have to start the console.
        const waitMs = this.waiting === this.asked ? 12 * patienceMs : patienceMs
        await Promise.race([wave, sleep(isPatient ? waitMs : 200, undefined, { ref: false })])
      }
      if (!isPatient) continue
      this.#wasDelayed = this.waiting > 0
      // A load of state goes on after a delay, which may be due to a busy machine.
      if (this.limit !== undefined || (this.#wasDelayed && this.load.stepsMax !== undefined)) return 'pressure'
    }
    return "the broker's death"
  }

  #units (steps: number): string {
    return (steps * (this.load.size ?? 1)).toLocaleString('en')
  }

  get capacity (): string {
    return `${this.limit === undefined ? 'at least ' : ''}${
      this.#units(this.limit?.accepted ?? this.accepted)
    } ${this.load.unit}`
  }

  toString (): string {
    const pressure = this.limit === undefined
      ? `it was ${this.#wasDelayed ? 'delayed' : 'neither delayed nor refused'}`
      : `the first refusal came after ${this.#units(this.limit.accepted)}: ${this.limit.refusal.slice(0, 150)}`
    return `asked for ${this.#units(this.asked)} ${this.load.unit}, until ${this.#end}; ` +
      `${this.#units(this.accepted)} accepted, ${this.#units(this.refused)} refused, ` +
      `${this.#units(this.waiting)} waiting; ${pressure}`
  }
}
