/**
 * The shared memory through which threads coordinate moving actors from busy threads to idle ones.
 *
 * ```
 *  for each thread   load, and the time of its measurement    written by that thread
 *  for each thread   samples until that load is valid again   set by a thread that moves actors, counted down
 *  for each actor    how often it was given away              written by the thread that runs it
 * ```
 * A move shows in the measured load only a second or two later. Without the countdown, all overloaded threads would
 * choose the same idle one, and each would move more actors there before it saw the effect of the first move.
 */
import type { ActorId } from '../../base/ids.ts'
import { actorsMax } from '../actors/placement.ts'

/** Threads report their load every second. A report older than this means that the thread is blocked or dead. */
const loadAgeMsMax = 2500
/** A thread is locked while actors move to or from it. An unreleased lock expires after this many load samples. */
const claimSamples = 30
/** How many load measurements to await after moving an actor. The first one still includes time before the move. */
const settleSamples = 2

export function createLoadBoard (threads: number): SharedArrayBuffer {
  return new SharedArrayBuffer(20 * threads + actorsMax)
}

export class LoadBoard {
  readonly #loads: Float64Array
  readonly #measuredAt: Float64Array
  readonly #countdowns: Int32Array
  readonly #timesGiven: Uint8ClampedArray

  constructor (shared: SharedArrayBuffer, threads: number) {
    this.#loads = new Float64Array(shared, 0, threads)
    this.#measuredAt = new Float64Array(shared, 8 * threads, threads)
    this.#countdowns = new Int32Array(shared, 16 * threads, threads)
    this.#timesGiven = new Uint8ClampedArray(shared, 20 * threads)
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

  /** Locks a thread for moving actors to or from it. It fails until the last move shows in the measured load. */
  claim (thread: number): boolean {
    return Atomics.compareExchange(this.#countdowns, thread, 0, claimSamples) === 0
  }

  release (thread: number, hasChanged: boolean): void {
    Atomics.store(this.#countdowns, thread, hasChanged ? settleSamples : 0)
  }

  /** Returns how often an actor was moved to balance load. Moving it to its clients' thread resets the count. */
  timesGiven (actor: ActorId): number {
    return this.#timesGiven[actor]!
  }

  setTimesGiven (actor: ActorId, times: number): void {
    this.#timesGiven[actor] = times
  }
}
