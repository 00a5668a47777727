/** Finds what a worker leaves behind: timers, listeners that outlive their attempt, and finished handlers in memory. */
import { AsyncLocalStorage, createHook } from 'node:async_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

/** Node.js has no public way to read a timer's state. */
interface Timer extends NodeJS.Timeout {
  readonly _destroyed: boolean
  readonly _idleTimeout: number
  readonly _repeat: number | null
}

const timersOfCaller = new AsyncLocalStorage<Array<WeakRef<Timer>>>()
const hook = {
  trackPromises: false,
  init (_id: number, type: string, _trigger: number, timer: object): void {
    if (type === 'Timeout') timersOfCaller.getStore()?.push(new WeakRef(timer as Timer))
  }
}
createHook(hook).enable()

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

let collection: Promise<void> | undefined

/** A collection is dear, so callers share one. */
async function collectSoon (): Promise<void> {
  await (collection ??= sleep(300).then(() => {
    collection = undefined
    collect()
  }))
}

/** A worker may keep a handler until it has stored the outcome, so one collection is not always enough. */
const collectionsMax = 30
/** A pause between two requests may run out after the close. */
const pauseMsMax = 1000

export class Leftovers {
  /** The names of the finished attempts whose listeners were called. */
  readonly lateAborts = new Set<string>()
  readonly #timers: Array<WeakRef<Timer>> = []
  readonly #finished: Array<WeakRef<{ name: string }>> = []

  /** Records the timers that `call` starts, now or later. */
  watch<T> (call: () => T): T {
    return timersOfCaller.run(this.#timers, call)
  }

  /** Listens to an attempt's signal, and never removes the listener. @returns a function to call at its end */
  listen (name: string, signal: AbortSignal): () => void {
    const attempt = { name, hasEnded: false }
    signal.addEventListener('abort', () => attempt.hasEnded && this.lateAborts.add(attempt.name))
    return () => {
      attempt.hasEnded = true
      this.#finished.push(new WeakRef(attempt))
    }
  }

  /** Returns the names of the attempts that have finished by now, and that stay in memory. */
  async keptHandlers (except: string): Promise<string[]> {
    const finished = this.#finished.filter(attempt => attempt.deref()?.name !== except)
    const kept = (): string[] => finished.flatMap(attempt => attempt.deref()?.name ?? [])
    for (let count = 0; count < collectionsMax && kept().length > 0; count++) await collectSoon()
    return [...new Set(kept())]
  }

  /** The durations of the pending timers that repeat, or that keep the process alive. */
  get timers (): number[] {
    return this.#timers.flatMap(timer => timer.deref() ?? [])
      .filter(timer => !timer._destroyed)
      .filter(timer => timer._repeat !== null || (timer.hasRef() && timer._idleTimeout > pauseMsMax))
      .map(timer => timer._idleTimeout)
  }
}
