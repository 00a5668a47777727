/**
 * The shared memory through which threads coordinate moving actors between them.
 *
 * ```
 *  for each thread   load, and the time of its measurement    written by that thread
 *  for each thread   its partitions' work and size            written by that thread
 *  for each thread   its busy connections                     written by that thread
 *  for each thread   samples until that load is valid again   set by a thread that moves actors, counted down
 *  for each actor    how often it was given away              written by the thread that runs it
 *  for each actor    whether it has followed its clients      written by the thread that runs it
 *  once              the backoff of packing                   written by any thread; a race loses one step of it
 *  once              the pause of spreading                   likewise
 *  once              the last long turn during a move         written by any thread; the latest report counts
 * ```
 * A move shows in the measured load only a second or two later. Without the countdown, all overloaded threads would
 * choose the same idle one, and each would move more actors there before it saw the effect of the first move.
 */
import type { ActorId } from '../../base/ids.ts'
import { actorsMax } from '../actors/placement.ts'

/** Threads report their load every second. A report older than this means that the thread is blocked or dead. */
const loadAgeMsMax = 2500
/** A thread is locked while actors move to or from it. The lock expires after this many samples without a renewal. */
const lockSamples = 30
/** How many load measurements to await after moving an actor. The first one still includes time before the move. */
const settleSamples = 2
/** A long turn during a move is reported for this long. A thread that stays busy renews the report sooner. */
const longTurnAgeMsMax = 500

/** What a thread reports of its partitions; `MovablePartition` has the units. */
export interface Holdings {
  readonly work: number
  readonly size: number
  /** Whether one of the partitions has had work lately. */
  readonly isActive: boolean
}

export interface ThreadFigures extends Holdings {
  readonly load: number
}

/** The wait before packing, when it was last raised, and when partitions were last packed. */
export interface Backoff {
  readonly calmMs: number
  readonly raisedAt: number
  readonly packedAt: number
}

/** Until when the load of a lone connection is not spread, and for how long in all. */
export interface SpreadPause {
  readonly untilMs: number
  readonly lengthMs: number
}

const [backoffWords, heldMoveWords, pauseWords] = [3, 2, 2]
const commonWords = backoffWords + heldMoveWords + pauseWords

export function createLoadBoard (threads: number): SharedArrayBuffer {
  const shared = new SharedArrayBuffer(8 * commonWords + 38 * threads + 2 * actorsMax)
  new Float64Array(shared, 8 * (commonWords + threads), threads).fill(-Infinity)
  new LoadBoard(shared, threads).backoff = { calmMs: 0, raisedAt: 0, packedAt: -Infinity }
  return shared
}

export class LoadBoard {
  readonly #backoff: Float64Array
  /** The time that the move had lost to long turns, and when that was reported. */
  readonly #heldMove: Float64Array
  readonly #pause: Float64Array
  readonly #loads: Float64Array
  readonly #measuredAt: Float64Array
  readonly #works: Float64Array
  readonly #sizes: Float64Array
  readonly #countdowns: Int32Array
  readonly #isActive: Uint8Array
  readonly #busyConnections: Uint8ClampedArray
  readonly #timesGiven: Uint8ClampedArray
  readonly #hasFollowed: Uint8Array

  constructor (shared: SharedArrayBuffer, threads: number) {
    const start = 8 * commonWords
    this.#backoff = new Float64Array(shared, 0, backoffWords)
    this.#heldMove = new Float64Array(shared, 8 * backoffWords, heldMoveWords)
    this.#pause = new Float64Array(shared, 8 * (backoffWords + heldMoveWords), pauseWords)
    this.#loads = new Float64Array(shared, start, threads)
    this.#measuredAt = new Float64Array(shared, start + 8 * threads, threads)
    this.#works = new Float64Array(shared, start + 16 * threads, threads)
    this.#sizes = new Float64Array(shared, start + 24 * threads, threads)
    this.#countdowns = new Int32Array(shared, start + 32 * threads, threads)
    this.#isActive = new Uint8Array(shared, start + 36 * threads, threads)
    this.#busyConnections = new Uint8ClampedArray(shared, start + 37 * threads, threads)
    this.#timesGiven = new Uint8ClampedArray(shared, start + 38 * threads, actorsMax)
    this.#hasFollowed = new Uint8Array(shared, start + 38 * threads + actorsMax, actorsMax)
  }

  get backoff (): Backoff {
    return { calmMs: this.#backoff[0]!, raisedAt: this.#backoff[1]!, packedAt: this.#backoff[2]! }
  }

  set backoff ({ calmMs, raisedAt, packedAt }: Backoff) {
    this.#backoff.set([calmMs, raisedAt, packedAt])
  }

  get spreadPause (): SpreadPause {
    return { untilMs: this.#pause[0]!, lengthMs: this.#pause[1]! }
  }

  set spreadPause ({ untilMs, lengthMs }: SpreadPause) {
    this.#pause.set([untilMs, lengthMs])
  }

  get totals (): { readonly work: number, readonly busyConnections: number } {
    const add = (sum: number, one: number): number => sum + one
    return { work: this.#works.reduce(add), busyConnections: this.#busyConnections.reduce(add) }
  }

  publishBusyConnections (thread: number, count: number): void {
    this.#busyConnections[thread] = count
  }

  /** Reports that a long turn holds up a move, which needs about twenty turns of its thread to close the log. */
  reportHeldMove (heldMs: number, now: number): void {
    this.#heldMove.set([heldMs, now])
  }

  /** Returns the time that a move has lost to long turns, or 0 if none is being held up now. */
  moveLagMs (now: number): number {
    return now - this.#heldMove[1]! > longTurnAgeMsMax ? 0 : this.#heldMove[0]!
  }

  /** The threads up to the highest one that has ever published its load. */
  get knownThreads (): number {
    return this.#measuredAt.findLastIndex(at => at !== -Infinity) + 1
  }

  /** The number of threads whose partitions have had work lately, and at least one. */
  get activeThreads (): number {
    return Math.max(1, this.#isActive.reduce((sum, one) => sum + one, 0))
  }

  publishHoldings (thread: number, { work, size, isActive }: Holdings): void {
    this.#works[thread] = work
    this.#sizes[thread] = size
    this.#isActive[thread] = Number(isActive)
  }

  publish (thread: number, load: number, now: number): void {
    this.#loads[thread] = load
    this.#measuredAt[thread] = now
    const left = Atomics.load(this.#countdowns, thread)
    if (left > 0) Atomics.compareExchange(this.#countdowns, thread, left, left - 1)
  }

  /** Returns the share of its time in which a thread is busy. */
  loadOf (thread: number, now: number): number {
    return now - this.#measuredAt[thread]! > loadAgeMsMax ? 1 : this.#loads[thread]!
  }

  figuresOf (thread: number, now: number): ThreadFigures {
    const isActive = this.#isActive[thread] === 1
    return { load: this.loadOf(thread, now), work: this.#works[thread]!, size: this.#sizes[thread]!, isActive }
  }

  /** Locks a thread for moving actors to or from it. It fails until the last move shows in the measured load. */
  tryLock (thread: number): boolean {
    return Atomics.compareExchange(this.#countdowns, thread, 0, lockSamples) === 0
  }

  renew (thread: number): void {
    Atomics.store(this.#countdowns, thread, lockSamples)
  }

  release (thread: number, hasChanged: boolean): void {
    Atomics.store(this.#countdowns, thread, hasChanged ? settleSamples : 0)
  }

  /** Returns how often an actor was moved to balance load. Packing it, or a move to its clients, resets the count. */
  timesGiven (actor: ActorId): number {
    return this.#timesGiven[actor]!
  }

  setTimesGiven (actor: ActorId, times: number): void {
    this.#timesGiven[actor] = times
  }

  /** Returns whether an actor's last move was to its clients' thread. */
  hasFollowed (actor: ActorId): boolean {
    return this.#hasFollowed[actor] === 1
  }

  setHasFollowed (actor: ActorId, hasFollowed: boolean): void {
    this.#hasFollowed[actor] = Number(hasFollowed)
  }
}
