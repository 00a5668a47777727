/**
 * Collects the garbage left from startup. V8 keeps that memory until it has a reason to collect, which an idle thread
 * may never give it. One full collection returns about 5 MiB per thread to the system. It takes up to a tenth of a
 * second, so it is not run on a busy thread.
 */
// Every command loads this file, and Deno's `node:module` lacks the named export.
import module from 'node:module'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

export function collectStartGarbage (): void {
  // Node keeps the cached code of every module that it has loaded, 6 MiB per worker thread, until this flush.
  module.flushCompileCache()
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as (options: { type: 'major', flavor: 'last-resort' }) => void
  collect({ type: 'major', flavor: 'last-resort' })
}

/** A thread counts as idle below this utilization, which allows for heartbeats and timers. */
const busyShare = 0.05
const restMs = 5000

/** Detects the first time that a thread has been idle for a while. */
export class FirstRest {
  readonly #begins: () => void
  #restedMs = 0

  constructor (begins: () => void) {
    this.#begins = begins
  }

  /** @param utilization  the share of the elapsed time in which the thread was busy, from 0 to 1 */
  passed (ms: number, utilization: number): void {
    if (this.#restedMs >= restMs) return
    this.#restedMs = utilization < busyShare ? this.#restedMs + ms : 0
    if (this.#restedMs >= restMs) this.#begins()
  }
}
