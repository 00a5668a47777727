/** Brokers that consist only of their guarded clocks, in virtual time. */
import { ClockExchange, type ClockMessage } from '../../../src/actors/controller/clock-exchange.ts'
import type { MetadataState } from '../../../src/actors/controller/metadata/state.ts'
import type { MemberId } from '../../../src/base/ids.ts'
import type { LastRun } from '../../../src/broker/clock/clock-file.ts'
import { ClockKeeper } from '../../../src/broker/clock/clock-keeper.ts'
import { earliestDateMs } from '../../../src/base/timing/dates.ts'
import { createClockWords, GuardedClock } from '../../../src/broker/clock/guarded-clock.ts'
import { deletionWaitMs } from './kit.ts'

const beginningMs = 1_700_000_000_000
const stepMs = 50

export class Machine {
  /** How far its wall clock is ahead of the true date. */
  aheadMs = 0
  /** How long its monotonic clock has stood still. */
  sleptMs = 0
  isRunning = false
  isPaused = false
  isCut = false
  lastRun: LastRun | undefined
  clock!: GuardedClock
  keeper!: ClockKeeper
  exchange!: ClockExchange
  /** The largest error of each date so far. */
  readonly worst = { earlyDeliveryMs: 0, earlyDeletionMs: 0, oldTimestampMs: 0 }
  hasAlerted = false
  readonly member: MemberId
  readonly #all: Machines

  constructor (all: Machines, member: number) {
    this.#all = all
    this.member = member as MemberId
  }

  monotonicMs (): number {
    return 1000 * this.member + this.#all.nowMs - this.sleptMs
  }

  wallMs (): number {
    return this.#all.trueMs + this.aheadMs
  }

  /** How far its three dates are ahead of the true one, in whole seconds. */
  get errors (): [wall: number, due: number, expiry: number] {
    const of = (ms: number): number => Math.round((ms - this.#all.trueMs) / 1000) + 0
    return [of(this.clock.wallMs()), of(this.clock.dueMs()), of(this.clock.expiryMs())]
  }

  start (waitMs = deletionWaitMs): void {
    const all = this.#all
    const [words, isClustered] = [createClockWords(), all.list.length > 1]
    const known = { lastRun: this.lastRun, earliestMs: earliestDateMs }
    this.keeper = new ClockKeeper({ machine: this, words, deletionWaitMs: waitMs, isClustered, ...known })
    this.clock = new GuardedClock(this, words)
    const others = (): MemberId[] => all.list.filter(other => other !== this).map(({ member }) => member)
    const send = (to: MemberId, message: ClockMessage): void => all.send(this, all.list[to - 1]!, message)
    this.exchange = new ClockExchange({ clock: this.keeper, state: all.state, others, send })
    this.isRunning = true
    this.exchange.follow(this.monotonicMs())
    for (const other of all.list) if (other.isRunning) other.exchange.ask(this.member, other.monotonicMs())
  }

  stop (): void {
    this.lastRun = this.keeper.lastRun
    this.isRunning = false
  }

  step (): void {
    if (!this.isRunning || this.isPaused) return
    const phase = (this.#all.nowMs + 150 * this.member) % 1000
    if (phase === 0) this.keeper.tick()
    if (phase === 500) this.exchange.tick(this.monotonicMs())
    this.keeper.checkInvariants()
    const [{ worst, clock }, { trueMs }] = [this, this.#all]
    worst.earlyDeliveryMs = Math.max(worst.earlyDeliveryMs, clock.dueMs() - trueMs)
    worst.earlyDeletionMs = Math.max(worst.earlyDeletionMs, clock.expiryMs() - trueMs)
    worst.oldTimestampMs = Math.max(worst.oldTimestampMs, trueMs - clock.wallMs())
    this.hasAlerted ||= this.keeper.differenceMs !== 0
  }
}

export class Machines {
  nowMs = 0
  delayMs = () => 0
  copies = 1
  sent = 0
  /** Brokers of version 0.7.0 respond without their dates until they have replayed their logs. */
  tellsDates: boolean
  readonly list: Machine[]
  readonly state: MetadataState
  #inFlight: Array<{ atMs: number, from: Machine, to: Machine, message: ClockMessage }> = []

  constructor (count: number, tellsDates = true) {
    this.tellsDates = tellsDates
    this.list = Array.from({ length: count }, (_, index) => new Machine(this, index + 1))
    this.state = { brokers: { size: count }, topics: { size: 1 } } as MetadataState
  }

  /** Returns machines that have run for ten seconds with right clocks. */
  static started (count: number, tellsDates?: boolean): Machines {
    const all = new Machines(count, tellsDates)
    for (const machine of all.list) machine.start()
    all.run(10_000)
    return all
  }

  get trueMs (): number {
    return beginningMs + this.nowMs
  }

  send (from: Machine, to: Machine, message: ClockMessage): void {
    this.sent++
    if (message.kind === 'clock-response' && !this.tellsDates) {
      const { kind, askedAt, wallMs, isConfirmed } = message
      message = { kind, askedAt, wallMs, isConfirmed }
    }
    for (let copy = 0; copy < this.copies; copy++) {
      this.#inFlight.push({ atMs: this.nowMs + this.delayMs(), from, to, message })
    }
  }

  run (ms: number): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) {
      this.nowMs += stepMs
      const due = this.#inFlight.filter(({ atMs, to }) => atMs <= this.nowMs && !to.isPaused)
      this.#inFlight = this.#inFlight.filter(one => !due.includes(one))
      for (const { from, to, message } of due) {
        if (to.isRunning && !to.isCut && !from.isCut) to.exchange.receive(from.member, message)
      }
      for (const machine of this.list) machine.step()
    }
  }

  /** Lets time pass while no broker runs. */
  skip (ms: number): void {
    this.nowMs += ms
  }
}
