/**
 * The shared memory through which threads agree on moves for load.
 *
 * ```
 *  for each thread   load, and the time of its measurement    written by that thread
 *  for each thread   samples until that load is valid again   set by a thread that moves actors, counted down
 *  for each actor    how often it was given away              written by the thread that runs it
 * ```
 * A load shows a move only a second or two later. Without the countdown, all overloaded threads would choose the same
 * idle one, and each would give again before it saw the effect.
 */
import type { ActorId } from '../../base/ids.ts'
import { actorsMax } from '../actors/placement.ts'

/** Threads measure once a second. One that has missed a sample is blocked or dead, whatever it last reported. */
const loadAgeMsMax = 2500
/** A claim ends after this many samples, even if the thread that holds it has died. */
const claimSamples = 30
/** The first sample after a move began before it. */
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

  /** Takes the sole right to change a thread's load. Fails until its load shows the last change. */
  claim (thread: number): boolean {
    return Atomics.compareExchange(this.#countdowns, thread, 0, claimSamples) === 0
  }

  release (thread: number, hasChanged: boolean): void {
    Atomics.store(this.#countdowns, thread, hasChanged ? settleSamples : 0)
  }

  /** Returns how often an actor was given away since it last followed its clients. */
  timesGiven (actor: ActorId): number {
    return this.#timesGiven[actor]!
  }

  setTimesGiven (actor: ActorId, times: number): void {
    this.#timesGiven[actor] = times
  }
}
