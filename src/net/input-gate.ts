/**
 * The last defence of a thread against its clients of all protocols. Their input waits once a turn has lasted long, and
 * only trickles in while the broker is overloaded or another thread lags. In each turn, one small request of each
 * connection passes anyway.
 */
import type { Scheduler } from '../runtime/actors/scheduler.ts'
import type { MemoryBudget } from '../runtime/memory-budget.ts'

export const gateLimits = {
  turnMs: 200,
  /** Requests that time out return their credit, so nothing else keeps work from piling up for a slow thread. */
  lagMsMax: 500,
  smallBytes: 2048,
  /** A larger request has to allocate its memory, and soon begins or is refused. Here it would only hold its buffer. */
  allocationBytes: 8 * 2 ** 20,
  /** The gate looks at the clock after this much input, in which each request counts `smallBytes` more. */
  lookBytes: 64 * 1024,
  /** A look costs a few microseconds, so they are this far apart while more than a GiB is free. */
  lookBytesMax: 256 * 1024,
  /** Near the limit, a busy thread measures the process this often. */
  measureMs: 10,
  /** The trickle never stops, because only clients can drain a broker. */
  bytesPerSecondMin: 128 * 1024,
  pauseMsMax: 2000,
  /** While memory is short, input waits this long for a slow thread, before which even a trickle piles up. */
  holdMsMax: 3000,
  /** This much passes between two such waits. */
  unheldBytes: 128 * 1024
} as const
const calmTurns = { min: 4, max: 16 }

/** One connection's place at the gate. */
export class GatedInput {
  readonly connection: { resume(): void }
  /** The size of the input that waits, or 0. */
  waitingBytes = 0
  turn = -1
  /** It rises with each turn that has input, and is halved by each wait. */
  calmTurns = 0

  constructor (connection: GatedInput['connection']) {
    this.connection = connection
  }
}

export class InputGate {
  readonly #memory: MemoryBudget
  readonly #scheduler: Scheduler
  readonly #lagMs: (nowMs: number) => number
  /** Connections that seldom wait alternate with the others, so that they need not queue behind a flood. */
  readonly #calm = new Set<GatedInput>()
  readonly #others = new Set<GatedInput>()
  #served = 0
  #turn = 0
  #turnBeganMs: number | undefined
  #lookBytes: number = gateLimits.lookBytes
  #unseenBytes = 0
  #unmeasuredBytes = 0
  #measuredMs = -Infinity
  #pausedUntilMs = -Infinity
  /** 0 unless the next input waits for another thread. */
  #heldUntilMs = 0
  #unheldBytes = 0
  #isLagging = false
  #isWary = false
  #willServe = false

  constructor (memory: MemoryBudget, scheduler: Scheduler, lagMs: (nowMs: number) => number) {
    this.#lagMs = lagMs
    this.#memory = memory
    this.#scheduler = scheduler
  }

  /** Sets `input.waitingBytes` if the input must wait. Its connection is then resumed when the wait is over. */
  announce (input: GatedInput, bytes: number): void {
    const costBytes = bytes + gateLimits.smallBytes
    if (input.turn !== this.#turn) input.calmTurns = Math.min(input.calmTurns + 1, calmTurns.max)
    const isFree = (input.turn !== this.#turn && bytes <= gateLimits.smallBytes) || bytes > gateLimits.allocationBytes
    input.turn = this.#turn
    if ((this.#unseenBytes += costBytes) < this.#lookBytes && !this.#isWary) return
    const isOpen = this.#look()
    if (isFree) return
    if (isOpen && !this.#isAwaited) return this.#throttle(costBytes)
    const queue = input.calmTurns >= calmTurns.min ? this.#calm : this.#others
    queue.add(input)
    input.calmTurns >>= 1
    input.waitingBytes = costBytes
  }

  /** Counts input that has passed, but has waited elsewhere since, and is now decoded again. */
  repeat (bytes: number): void {
    if ((this.#unseenBytes += bytes) >= this.#lookBytes) this.#look()
  }

  leave (input: GatedInput): void {
    if (!this.#calm.delete(input)) this.#others.delete(input)
    input.waitingBytes = 0
  }

  /** A large write may wait for a busy thread, and must still find the memory for its copies then. */
  get #leftBytes (): number {
    return Math.max(0, this.#memory.leftBytes - 4 * this.#memory.writingBytes)
  }

  get #isOverloaded (): boolean {
    return this.#memory.isOverloaded || this.#leftBytes < this.#memory.brinkBytes
  }

  get #isAwaited (): boolean {
    return this.#calm.size + this.#others.size > 0
  }

  /** Returns whether the thread has the time and the memory for more input. */
  #look (): boolean {
    const memory = this.#memory
    const nowMs = this.#scheduler.clock.monotonicMs()
    if (this.#turnBeganMs === undefined) this.#scheduler.afterTurn(this.#endTurn)
    this.#turnBeganMs ??= nowMs
    this.#unmeasuredBytes += this.#unseenBytes
    this.#unseenBytes = 0
    // A request can take dozens of times its size, and the main thread's measurement may be waiting for a core.
    const isStale = memory.isShort && nowMs - this.#measuredMs >= gateLimits.measureMs
    if (isStale || 64 * this.#unmeasuredBytes > memory.leftBytes) {
      memory.measure()
      this.#unmeasuredBytes = 0
      this.#measuredMs = nowMs
    }
    this.#lookBytes = memory.leftBytes > 2 ** 30 ? gateLimits.lookBytesMax : gateLimits.lookBytes
    const isLate = nowMs - this.#turnBeganMs >= gateLimits.turnMs
    const lagMs = this.#lagMs(nowMs)
    this.#isLagging = lagMs > gateLimits.lagMsMax
    const isThrottled = this.#isLagging || this.#isOverloaded
    this.#isWary = isLate || isThrottled || this.#isAwaited
    this.#heldUntilMs = lagMs > 0 && isThrottled && memory.isShort
      ? this.#heldUntilMs || nowMs + gateLimits.holdMsMax
      : 0
    if (nowMs < this.#heldUntilMs) this.#pausedUntilMs = Math.max(this.#pausedUntilMs, nowMs + gateLimits.measureMs)
    return !isLate && (!isThrottled || nowMs >= this.#pausedUntilMs)
  }

  /** The less is left, the longer the pause in which this input's garbage can go, and its state can be judged. */
  #throttle (bytes: number): void {
    if ((this.#unheldBytes += bytes) >= gateLimits.unheldBytes) this.#heldUntilMs = this.#unheldBytes = 0
    const { brinkBytes, threads } = this.#memory
    const leftBytes = this.#isLagging ? 0 : this.#leftBytes
    if (!this.#isLagging && !this.#isOverloaded) return
    const bytesPerSecond = Math.max(gateLimits.bytesPerSecondMin, (leftBytes - brinkBytes / 2) / 4 / threads)
    const fromMs = Math.max(this.#pausedUntilMs, this.#scheduler.clock.monotonicMs() - gateLimits.measureMs)
    this.#pausedUntilMs = fromMs + Math.min(gateLimits.pauseMsMax, 1000 * bytes / bytesPerSecond)
  }

  readonly #endTurn = (): void => {
    this.#turn++
    this.#turnBeganMs = undefined
    if (!this.#isAwaited || this.#willServe) return
    this.#willServe = true
    const isPaused = this.#scheduler.clock.monotonicMs() < this.#pausedUntilMs
    this.#scheduler.later(isPaused ? gateLimits.measureMs : 0, () => this.#serve())
  }

  #serve (): void {
    this.#willServe = false
    while (this.#isAwaited && this.#look()) {
      const isCalmNext = this.#others.size === 0 || (this.#calm.size > 0 && this.#served++ % 2 === 0)
      const input = (isCalmNext ? this.#calm : this.#others).values().next().value!
      this.#unseenBytes += input.waitingBytes
      this.#throttle(input.waitingBytes)
      this.leave(input)
      input.turn = this.#turn
      input.connection.resume()
    }
  }
}
