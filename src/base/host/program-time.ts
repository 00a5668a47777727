/**
 * Time as the user's program sees it, for the waits that it asks for, such as a job's delay or a handler's timeout. It
 * is real time, except in a test with fake timers, which can then skip these waits.
 */
import { performance as realPerformance } from 'node:perf_hooks'
import { type Clock, systemClock } from '../clock.ts'
import { sharedByCopies } from './copies.ts'
import { isNodeTestFake, realTimers } from './real-timers.ts'

const isFake = (timer: { readonly name: string }): boolean =>
  'clock' in timer || '_isMockFunction' in timer || isNodeTestFake(timer)

export const hasFakeTimers = (): boolean => setTimeout !== realTimers.setTimeout && isFake(setTimeout)
export const hasFakeDate = (): boolean => 'clock' in Date || 'isMock' in Date

/**
 * Calls `fire` after `ms` of fake or of real time, whichever passes first. A fake timer alone would never fire once the
 * test has returned to real timers.
 *
 * @param hasRef  whether the timer keeps the process alive
 * @returns a function that cancels the timer
 */
export function programTimeout (fire: () => void, ms: number, hasRef = true): () => void {
  if (hasFakeTimers()) return fakeOrRealTimeout(fire, ms, hasRef)
  const timer = realTimers.setTimeout(fire, ms)
  if (!hasRef) timer.unref()
  return () => realTimers.clearTimeout(timer)
}

function fakeOrRealTimeout (fire: () => void, ms: number, hasRef: boolean): () => void {
  const [clear, date] = [clearTimeout, Date]
  let isPending = true
  const end = (clearsFake: boolean): boolean => {
    if (!isPending) return false
    isPending = false
    realTimers.clearTimeout(real)
    if (clearsFake && clear === clearTimeout && date === Date) clear(fake)
    return true
  }
  const fake = setTimeout(() => end(false) && fire(), ms)
  // This may fire during a later test. Given a timer of an earlier test, node:test would clear an unrelated one.
  const real = realTimers.setTimeout(() => end(!isNodeTestFake(clear)) && fire(), ms)
  if (!hasRef) real.unref()
  return () => end(true)
}

/** Calls `fire` in the next turn of the event loop, or when a test advances its fake timers before that. */
export function programImmediate (fire: () => void): void {
  if (hasFakeTimers()) programTimeout(fire, 0)
  else realTimers.setImmediate(fire)
}

/** Its monotonic time continues where it was whenever a test turns fake timers on or off. */
class ProgramClock implements Clock {
  /** The source of fake time at the last reading, if there was one. */
  #fake: { now(): number } | undefined
  #offsetMs = 0
  #lastMs = 0

  wallMs (): number {
    return systemClock.wallMs()
  }

  monotonicMs (): number {
    // node:test fakes `Date`, but not `performance`.
    const fake = performance !== realPerformance ? performance : hasFakeTimers() && hasFakeDate() ? Date : undefined
    const readMs = fake?.now() ?? systemClock.monotonicMs()
    if (fake !== this.#fake) {
      if (this.#fake === undefined) this.#lastMs = systemClock.monotonicMs() + this.#offsetMs
      // A fake `performance` starts at 0, so its reading is the time by which the test has advanced it already.
      this.#offsetMs = Math.ceil(this.#lastMs) - (fake === performance ? 0 : readMs)
      this.#fake = fake
    }
    if (readMs + this.#offsetMs < this.#lastMs) this.#offsetMs = Math.ceil(this.#lastMs - readMs)
    return (this.#lastMs = readMs + this.#offsetMs)
  }
}

export const programClock: Clock = sharedByCopies('programClock', new ProgramClock())
